import { statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { tempDir } from '../../support/temp-dir.ts'
import { plant, type Mutant } from '../mutants/mutant.ts'
import { mutants } from '../mutants/mutants.ts'
import { runMutants } from './run-mutants.ts'
import { Workers } from './workers.ts'

const known = mutants[0]!

/** Runs the command with a mutant that executes this statement for each new Raft core. */
async function runWith (statement: string): Promise<{ status: number, output: string }> {
  const find = 'export class Core {'
  const edits = [{ file: 'plugins/raft/core/core.ts', find, replace: `${find} planted = (() => { ${statement} })();` }]
  return await run({ ...known, name: 'broken', edits })
}

async function run (...all: Mutant[]): Promise<{ status: number, output: string }> {
  const lines: string[] = []
  const status = await runMutants(all, { from: known.seed, seeds: 1, jobs: 1 }, (line) => lines.push(line))
  return { status, output: lines.slice(1).join('\n') }
}

test('counts a mutant that violates an invariant', async (t) => {
  const { status, output } = await run(known)
  t.match(output, /^a longer log wins .* 1 {2}leader completeness\n\n1 of 1 mutants detected$/)
  t.equal(status, 0)
})

test('names a new seed and fails if the stored seed does not detect a mutant', async (t) => {
  // Seed 1 uses no leases.
  const mutant = mutants.find(({ invariant }) => invariant === 'no endless life')!
  const lines: string[] = []
  const options = { from: mutant.seed, seeds: 1, jobs: 1 }
  t.equal(await runMutants([{ ...mutant, seed: 1 }], options, (line) => lines.push(line)), 1)
  t.equal(lines.at(-1), `store seed ${mutant.seed} for "${mutant.name}" in test/simulation/mutants`)
})

test('does not count a mutant that violates another invariant than its own', async (t) => {
  const { status, output } = await run({ ...known, invariant: 'no early expiry' })
  t.match(output, /NOT DETECTED\n\n0 of 1 mutants detected$/)
  t.equal(status, 1)
})

test('continues after a mutant that does not fit the code', async (t) => {
  const { status, output } = await run({ ...known, edits: [{ ...known.edits[0]!, find: 'missing text' }] }, known)
  t.match(output, /found it 0 times\n.*leader completeness\n\n1 of 2 mutants detected$/)
  t.equal(status, 1)
})

const broken: Array<[name: string, statement: string, reason: RegExp]> = [
  ['does not compile', 'const = 1', /Build failed with 1 error/],
  ['uses a name that does not exist', 'renamed()', /seed \d+ crashed: ReferenceError: renamed is not defined/],
  ['uses a field that does not exist', 'this.renamed.length', /seed \d+ crashed: TypeError: Cannot read properties/],
  ['ends its worker', "process.kill(process.pid, 'SIGKILL')", /a worker process exited during seed \d+/],
]

for (const [name, statement, reason] of broken) {
  test(`does not count a mutant that ${name}`, async (t) => {
    const { status, output } = await runWith(statement)
    t.match(output, new RegExp(`^\ncannot test the mutant "broken": ${reason.source}.*\n\n0 of 1 mutants detected$`, 's'))
    t.equal(status, 1)
  })
}

test('workers only read the compiled files that they share', async (t) => {
  const codeDir = tempDir(t)
  await plant(known.edits, codeDir)
  const modifiedAt = (): number => statSync(join(codeDir, 'code.mjs')).mtimeMs
  const compiledAt = modifiedAt()
  const workers = new Workers(2)
  t.teardown(() => workers.stop())
  const failed = await workers.run({ from: known.seed, count: 2, codeDir }, ({ violation }) => violation !== null)
  t.equal(failed?.violation?.invariant, 'leader completeness')
  t.equal(modifiedAt(), compiledAt)
})
