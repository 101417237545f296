import { describeDifference } from './difference.ts'
import { playFile } from './runner.ts'
import { downloadCommands, folder, transcripts } from './transcripts.ts'

/** Runs all transcripts and prints the differences. The exit code is 1 if a transcript differs. */

const files = transcripts()
if (files === null) {
  console.error(`The transcripts of etcd are not in ${folder}. To get them:\n\n${downloadCommands.join('\n')}`)
  process.exit(1)
}

const results = files.map(playFile)
const width = Math.max(...files.map((file) => file.length))
console.log(`${'file'.padEnd(width)}  commands  matched  differing`)
const total = { commands: 0, differing: 0 }
for (const { file, commands, differences } of results) {
  printRow(file, commands, differences.length)
  total.commands += commands
  total.differing += differences.length
}
printRow(`${files.length} files`, total.commands, total.differing)

for (const { file, differences } of results) {
  for (const difference of differences) console.log(`\n${file}, ${describeDifference(difference)}`)
}
process.exitCode = total.differing > 0 ? 1 : 0

function printRow (name: string, commands: number, differing: number): void {
  const matched = String(commands - differing).padStart(7)
  console.log(`${name.padEnd(width)}  ${String(commands).padStart(8)}  ${matched}  ${String(differing).padStart(9)}`)
}
