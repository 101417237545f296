import t from 'tap'
import { describeDifference } from './difference.ts'
import { playFile } from './runner.ts'
import { downloadCommands, transcripts } from './transcripts.ts'

const files = transcripts()

if (files === null) {
  t.test('matches the transcripts', { skip: `requires etcd's transcripts (${downloadCommands.join(' && ')})` }, () => {})
} else {
  for (const file of files) {
    t.test(`matches the transcript ${file}`, async (t) => {
      const { commands, differences } = playFile(file)
      t.ok(commands > 0, 'the transcript contains commands')
      t.strictSame(differences.map(describeDifference), [], 'there are no differences')
    })
  }
}
