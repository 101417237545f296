import { join } from 'node:path'
import t from 'tap'
import { tempDir } from '../support/temp-dir.ts'
import type { CodeUnderTest } from './environment/code-under-test.ts'
import { loadPlanted, plant } from './mutants/mutant.ts'
import { mutants } from './mutants/mutants.ts'
import { detectsMutant, simulate } from './simulation.ts'

const directory = tempDir(t)

for (const [at, mutant] of mutants.entries()) {
  t.test(`detects mistake ${mutant.mistake}: ${mutant.name}`, async (t) => {
    const codeDir = join(directory, String(at))
    await plant(mutant.edits, codeDir)
    const { currentCode: code } = await loadPlanted<{ currentCode: CodeUnderTest }>(codeDir)
    const result = await simulate(mutant.seed, { code })
    if (detectsMutant(result, mutant)) t.pass(`seed ${mutant.seed}: ${result.violation!.invariant}`)
    else t.fail(`seed ${mutant.seed} no longer detects the mutant; to find a new seed: npm run simulate -- --mutants`)
  })
}

t.test('rejects a mutant whose text no longer occurs in the code', async (t) => {
  const [mutant] = mutants
  const edits = [{ ...mutant!.edits[0]!, find: 'text that does not occur' }]
  await t.rejects(plant(edits, join(directory, 'missing')), /found it 0 times/)
})
