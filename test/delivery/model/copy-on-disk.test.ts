import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { Copy } from '../../../clients/node/src/copy.ts'
import { CopyFile } from '../../../clients/node/src/disk/copy-file.ts'
import { Trial } from '../../../clients/node/src/trial.ts'
import { Update } from '../../../clients/node/src/update.ts'
import { loadPlanted, plant, type Mutant } from '../../simulation/mutants/mutant.ts'
import { Random } from '../../support/random.ts'
import { seeds } from '../../support/seed.ts'
import { tempDir } from '../../support/temp-dir.ts'

const library = { Copy, CopyFile, Trial, Update }
const modules = ['copy', 'disk/copy-file', 'trial', 'update'].map((name) => `clients/node/src/${name}.ts`)
const [copySource, fileSource] = modules as [string, string]
const tenant = { clusterId: 'c1', id: '1', name: 'acme' }
const directory = tempDir(t)

const mutants: Array<Pick<Mutant, 'name' | 'edits' | 'seed'>> = [
  {
    name: 'a new file has the values of the trial',
    edits: [{ file: fileSource, find: 'this.#copy.committedEntries(name)', replace: 'this.#copy.table(name).entries.values()' }],
    seed: 1,
  },
  {
    name: 'a new file has a collection that only the trial has',
    edits: [{ file: fileSource, find: 'this.#copy.isCommitted(name)', replace: 'this.#copy.table(name).exists' }],
    seed: 1,
  },
  {
    name: 'an appended update has the values of the trial',
    edits: [{ file: copySource, find: 'new Map(update.collections)', replace: 'update.collections' }],
    seed: 1,
  },
]

interface Line {
  type: string
  collection: string
  key?: string
  text?: string
}

function fill<Target extends Update | Trial> (target: Target, lines: Line[], revision: number): Target {
  for (const { text = 'null', ...head } of lines) {
    target.add({ revision, timestamp: '2026-01-01T00:00:00.000Z', ...head }, { bytes: Buffer.from(text), start: 0, end: text.length })
  }
  return target
}

/** Returns the first revision after which a process without a network would not start with the committed data. */
async function findWrongStart (code: typeof library, seed: number, folder: string): Promise<number | null> {
  const { Copy, CopyFile, Trial, Update } = code
  const random = new Random(seed)
  const committed = new Map<string, string>()
  const load = async (): Promise<[Copy, CopyFile]> => {
    const copy = new Copy()
    const file = new CopyFile(folder, tenant.name, copy, () => {})
    await file.load()
    return [copy, file]
  }
  const linesFor = (collection: string, text: string): Line[] => ['a', 'b', 'c'].filter(() => random.chance(0.5)).map((key) => (
    committed.has(`${collection}/${key}`) && random.chance(0.3) ? { type: 'delete', collection, key } : { type: 'put', collection, key, text }))
  let [copy, file] = await load()
  let trial: Trial | null = null
  try {
    for (let revision = 1; revision <= 12; revision++) {
      const lines = linesFor('env', String(revision))
      for (const { key, text } of lines) {
        if (text === undefined) committed.delete(`env/${key}`)
        else committed.set(`env/${key}`, text)
      }
      if (revision === 1) lines.unshift({ type: 'collection-create', collection: 'env' })
      const tried = ['env', 'new'].flatMap((collection) => linesFor(collection, '"tried"'))
      if (random.chance(0.6)) trial = random.chance(0.8) ? fill(new Trial(String(revision)), tried, 999) : null
      const update = fill(new Update(revision === 1 ? tenant : null), lines, revision)
      copy.apply(update, revision, trial)
      file.save(update)
      await file.flush()
      const [stored, other] = await load()
      const collections = stored.sortedCollections()
      const values = new Map(Array.from(collections.get('env')?.values() ?? [], ({ key, text }) => [`env/${key}`, text]))
      // After a restart, the next step writes a new file.
      const restarts = random.chance(0.3)
      await (restarts ? file : other).close()
      if (restarts) [copy, file] = [stored, other]
      if (collections.size !== 1 || !isDeepStrictEqual(values, committed)) return revision
    }
    return null
  } finally {
    await file.close()
  }
}

t.test('keeps only committed data on disk, after each step of random trials', async (t) => {
  for (const seed of seeds(10)) t.equal(await findWrongStart(library, seed, join(directory, `copy-${seed}`)), null, `seed ${seed}`)
})

for (const [at, { name, edits, seed }] of mutants.entries()) {
  t.test(`detects that ${name}`, async (t) => {
    const folder = join(directory, `mutant-${at}`)
    await plant(edits, folder, modules)
    t.not(await findWrongStart(await loadPlanted(folder), seed, join(folder, 'copy')), null)
  })
}
