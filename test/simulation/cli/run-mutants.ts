import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { usesExpiry, usesRollouts, usesTrials } from '../environment/plan.ts'
import { plant, type Mutant } from '../mutants/mutant.ts'
import { detectsMutant, type Result } from '../simulation.ts'
import type { SeedsOptions } from './options.ts'
import { Workers } from './workers.ts'

/**
 * Runs each mutant with its stored seed, and searches for another seed if that one does not detect it. Returns the exit
 * code, which is 1 if a mutant needs a new seed, is not detected, does not compile or crashes.
 */
export async function runMutants (
  mutants: readonly Mutant[], options: SeedsOptions, print: (line: string) => void
): Promise<number> {
  const nameWidth = Math.max(...mutants.map(({ name }) => name.length))
  const directory = await mkdtemp(join(tmpdir(), 'changewell-mutants-'))
  let workers = new Workers(options.jobs)
  let detected = 0
  const newSeeds: string[] = []
  try {
    print(`${'mutant'.padEnd(nameWidth)}  mistake   seed  violated invariant`)
    for (const [at, mutant] of mutants.entries()) {
      const { name, mistake } = mutant
      try {
        const result = await detect(mutant, join(directory, String(at)), workers, options)
        const seed = String(result?.seed ?? '')
        const invariant = result?.violation?.invariant ?? 'NOT DETECTED'
        print(`${name.padEnd(nameWidth)}  ${String(mistake).padStart(7)}  ${seed.padStart(5)}  ${invariant}`)
        if (result === null) continue
        detected++
        if (result.seed !== mutant.seed) newSeeds.push(`store seed ${seed} for "${name}" in test/simulation/mutants`)
      } catch (error) {
        print(`\ncannot test the mutant "${name}": ${(error as Error).message}`)
        // A worker may have exited, or may still run a seed of this mutant.
        workers.stop()
        workers = new Workers(options.jobs)
      }
    }
    print(`\n${detected} of ${mutants.length} mutants detected`)
    for (const line of newSeeds) print(line)
    return detected === mutants.length && newSeeds.length === 0 ? 0 : 1
  } finally {
    workers.stop()
    await rm(directory, { recursive: true, force: true })
  }
}

/** Returns the first run that detects the mutant, or null. */
async function detect (
  mutant: Mutant, codeDir: string, workers: Workers, { from, seeds }: SeedsOptions
): Promise<Result | null> {
  await plant(mutant.edits, codeDir)
  const detects = (result: Result): boolean => detectsMutant(result, mutant)
  // Few seeds use expiry, rollouts or trials, and the others cannot detect a bug there.
  const features = [usesExpiry, usesRollouts, usesTrials].filter((uses) => uses(mutant.seed))
  const includes = (seed: number): boolean => features.every((uses) => uses(seed))
  return await workers.run({ from: mutant.seed, count: 1, codeDir }, detects) ??
    await workers.run({ from, count: seeds, codeDir, includes }, detects)
}
