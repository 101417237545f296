/* Shows that the model test can fail. Run it with: node test/run.js test/delivery/model/release-0.2.0.ts */
import { test } from 'tap'
import { version2Build } from '../../prepare/releases.ts'
import { programIn } from '../../support/release.ts'
import { runModel } from './model.ts'

test('the model finds the false claims of 0.2.0', { skip: version2Build.missing }, async (t) => {
  const program = programIn(version2Build.folder)
  const { violations } = await runModel(t, { seed: 1, extraRounds: 0, program, canBake: false })
  for (const text of ['exit code 0, but', 'the cluster has', 'a good write was blamed', 'old values in']) {
    t.ok(violations.some((violation) => violation.includes(text)), text, { violations })
  }
})
