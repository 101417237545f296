import { test } from 'tap'
import { program } from '../../support/build.ts'
import { containing, matches } from '../../support/matches.ts'
import { seed } from '../../support/seed.ts'
import { runModel } from './model.ts'

/** For a longer search: MODEL_ROUNDS=20 node test/run.js --seed 7 test/delivery/model */
const extraRounds = Number(process.env.MODEL_ROUNDS ?? 2)

test(`each exit code and each sentence of success is true (seed ${seed})`, async (t) => {
  const { violations, outcomes } = await runModel(t, { seed, extraRounds, program: program(), canBake: true })
  t.strictSame(violations, [])
  const output = outcomes.map(({ stderr }) => stderr).join('')
  for (const text of ['consumers have applied', 'rejected revision', 'sh failed (exit code 1)', 'The write was undone', 'instances run with it']) {
    matches(t, output, containing(text))
  }
})
