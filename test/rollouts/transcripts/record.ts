/* Rewrites the records after an intended change of the rules. Review the result with `git diff`. */
import { writeFile } from 'node:fs/promises'
import { fileOf, records, transcribe } from './records.ts'

for (const [name, runs] of Object.entries(records)) {
  await writeFile(fileOf(name), await transcribe(runs))
}
