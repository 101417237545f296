import { join } from 'node:path'
import t from 'tap'
import { tempDir } from '../support/temp-dir.ts'
import { compileCode, loadCode } from './environment/code-under-test.ts'
import { usesExpiry, usesRollouts } from './environment/plan.ts'
import { plant } from './mutants/mutant.ts'
import { mutants } from './mutants/mutants.ts'
import { detectsMutant, simulate } from './simulation.ts'

/**
 * Number of additional seeds to try for a mutant. After a code change, the seed of a mutant may no longer detect the
 * mutant.
 */
const additionalSeeds = 2000

const directory = tempDir(t)

for (const [at, mutant] of mutants.entries()) {
  t.test(`detects mistake ${mutant.mistake}: ${mutant.name}`, async (t) => {
    const codeDir = join(directory, String(at))
    await plant(mutant, codeDir)
    await compileCode(codeDir)
    const code = await loadCode(codeDir)
    const seeds = [mutant.seed, ...Array.from({ length: additionalSeeds }, (_, more) => more + 1)]
      .filter((seed) => [usesExpiry, usesRollouts].every((uses) => uses(seed) || !uses(mutant.seed)))
    for (const seed of seeds) {
      const result = await simulate(seed, { code })
      if (!detectsMutant(result)) continue
      if (mutant.invariant !== undefined && mutant.invariant !== result.violation!.invariant) continue
      t.pass(`seed ${seed}: ${result.violation!.invariant}`)
      return
    }
    t.fail('no seed detects the mutant; to try more seeds, run npm run simulate -- --mutants --seeds 10000')
  })
}

t.test('rejects a mutant whose text no longer occurs in the code', async (t) => {
  const [mutant] = mutants
  const edits = [{ ...mutant!.edits[0]!, find: 'text that does not occur' }]
  await t.rejects(plant({ ...mutant!, edits }, join(directory, 'missing')), /found it 0 times/)
})
