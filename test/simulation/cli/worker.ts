import { currentCode, type CodeUnderTest } from '../environment/code-under-test.ts'
import { loadPlanted } from '../mutants/mutant.ts'
import { simulate } from '../simulation.ts'

/** A worker process. It runs the seed of each task and sends back the result. */

export interface Task {
  seed: number
  /** Directory of a compiled mutant, or null for the project's own code. */
  codeDir: string | null
}

process.on('message', async ({ seed, codeDir }: Task) => {
  const result = await simulate(seed, { code: await codeOf(codeDir) })
  process.send!(result)
})

async function codeOf (codeDir: string | null): Promise<CodeUnderTest> {
  return codeDir === null ? currentCode : (await loadPlanted<{ currentCode: CodeUnderTest }>(codeDir)).currentCode
}
