import { stderr, stdin } from 'node:process'
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { escapeControls } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { control } from './guard.ts'

/**
 * Asks a question on the terminal, and returns the answer without the line break.
 *
 * @throws ExplainedError after Ctrl-C or Ctrl-D
 */
export async function ask (question: string): Promise<string> {
  // The question goes to standard error, because standard output can be a file.
  const output = new Writable({
    write (chunk: Buffer, _encoding, done) {
      // The line editor moves the cursor with control sequences.
      stderr.write(stderr.isTTY ? control(chunk.toString()) : chunk)
      done()
    },
  })
  Object.assign(output, { columns: stderr.columns })
  const terminal = createInterface({ input: stdin, output, terminal: stderr.isTTY })
  const answer = await new Promise<string | null>((resolve) => {
    terminal.question(escapeControls(question), resolve)
    // Ctrl-C and Ctrl-D close the interface without an answer.
    terminal.once('close', () => resolve(null))
  })
  terminal.close()
  if (answer === null) stderr.write('\n')
  if (answer === null) throw new ExplainedError('canceled, nothing was changed')
  return answer
}
