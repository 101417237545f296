import { readFile } from 'node:fs/promises'
import { test } from 'tap'
import { fileOf, records, transcribe } from './records.ts'

const advice = 'equals the record. After an intended change, run: npm run test:record-rollouts'

for (const [name, runs] of Object.entries(records)) {
  test(`takes the steps in records/${name}.txt`, async (t) => {
    t.equal(await transcribe(runs), await readFile(fileOf(name), 'utf8'), advice)
  })
}
