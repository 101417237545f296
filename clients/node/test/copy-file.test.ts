import { existsSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Random } from '../../../test/support/random.ts'
import { seed } from '../../../test/support/seed.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { Copy } from '../src/copy.ts'
import { CopyFile, fileNameOf } from '../src/disk/copy-file.ts'
import { Update } from '../src/update.ts'

const tenant = { clusterId: 'c1', id: '1', name: 'acme' }
const fileName = fileNameOf(tenant.name)
const timestamp = '2026-12-22T17:00:00.000Z'

/** A copy with its file, as in a replica. */
class Saved {
  readonly copy = new Copy()
  readonly file: CopyFile

  constructor (folder: string) {
    this.file = new CopyFile(folder, tenant.name, this.copy, () => {})
  }

  apply (update: Update): void {
    this.copy.apply(update, this.copy.revision + 1)
    this.file.save(update)
  }

  change (type: string, collection: string, key?: string, data: unknown = null): void {
    const update = new Update()
    const revision = this.copy.revision + 1
    const bytes = Buffer.from(JSON.stringify(data))
    const text = { bytes, start: 0, end: bytes.length }
    update.add({ revision, timestamp, type, collection, ...key === undefined ? {} : { key } }, text)
    this.apply(update)
  }

  put (key: string, data: unknown): void {
    this.change('put', 'settings', key, data)
  }
}

/** Creates a copy with an empty collection. */
function create (folder: string): Saved {
  const saved = new Saved(folder)
  saved.apply(new Update(tenant))
  saved.change('collection-create', 'settings')
  return saved
}

const sizes = new Map<string, number>()

/** Waits until the size of the file is different from the last call. */
async function waitForWrite (path: string): Promise<void> {
  const sizeOf = (): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0
  await waitFor(() => sizeOf() !== (sizes.get(path) ?? 0), `a write to ${path}`)
  sizes.set(path, sizeOf())
}

async function load (t: Test, folder: string): Promise<Copy> {
  const { file, copy } = new Saved(folder)
  await file.load()
  t.equal(file.problem, null)
  await file.close()
  return copy
}

function contentOf ({ revision, tenant, tables }: Copy): object {
  const collections = [...tables].filter(([, { exists }]) => exists).map(([name, { entries }]) => [
    name, [...entries.values()].map(({ key, text, revision, timestamp }) => [key, text, revision, timestamp]).sort(),
  ])
  return { revision, tenant, collections }
}

t.test('opens an older complete copy if the file is damaged', async (t) => {
  const folder = tempDir(t)
  const saved = create(folder)
  const path = join(folder, fileName)
  const states = [contentOf(new Copy()), contentOf(saved.copy)]
  await waitForWrite(path)
  for (let count = 0; count < 20; count++) {
    saved.put(`key-${count % 7}`, { count, text: 'ä'.repeat(count) })
    states.push(contentOf(saved.copy))
    // Without this wait, several changes could be one step.
    await waitForWrite(path)
  }
  await saved.file.close()
  const whole = readFileSync(path)
  t.strictSame(contentOf(await load(t, folder)), states.at(-1))

  const known = new Set(states.map((state) => JSON.stringify(state)))
  const damages: Array<[what: string, file: Buffer]> = []
  const random = new Random(seed)
  for (let position = 0; position < whole.length; position += 1 + random.below(9)) {
    const flipped = Buffer.from(whole)
    flipped[position]! ^= 1 << random.below(8)
    damages.push([`cut at ${position}`, whole.subarray(0, position)], [`changed byte ${position}`, flipped])
    damages.push([`zeros after ${position}`, Buffer.concat([whole.subarray(0, position), Buffer.alloc(100)])])
  }
  const wrong: string[] = []
  for (const [what, file] of damages) {
    writeFileSync(path, file)
    const { file: damaged, copy } = new Saved(folder)
    await damaged.load()
    await damaged.close()
    // The header has no checksum, because any id is valid.
    if (damaged.problem !== null || !known.has(JSON.stringify(contentOf(copy)))) wrong.push(what)
  }
  t.strictSame(wrong, [])
})

t.test('includes changes that arrive while a large copy is written', async (t) => {
  const folder = tempDir(t)
  const saved = create(folder)
  saved.change('collection-create', 'limits')
  saved.change('put', 'limits', 'old', 1)
  for (let count = 0; count < 3000; count++) saved.put(`key-${count}`, 'x'.repeat(300))
  for (let round = 0; round < 50; round++) {
    await new Promise(setImmediate)
    saved.put(`key-${round}`, round)
    saved.change('delete', 'settings', `key-${2999 - round}`)
  }
  saved.change('collection-delete', 'limits')
  saved.change('collection-create', 'limits')
  saved.change('put', 'limits', 'new', 1)
  await saved.file.close()
  t.strictSame(contentOf(await load(t, folder)), contentOf(saved.copy))
})

t.test('lets the event loop run while it loads a large file', async (t) => {
  const folder = tempDir(t)
  const saved = create(folder)
  const count = 50_000
  for (let at = 0; at < count; at++) saved.put(`key-${at}`, at)
  await saved.file.close()
  const { file, copy } = new Saved(folder)
  const sizes: number[] = []
  const timer = setInterval(() => sizes.push(copy.table('settings').entries.size), 1)
  await file.load()
  clearInterval(timer)
  await file.close()
  t.ok(sizes.some((size) => size > 0 && size < count))
  t.equal(copy.table('settings').entries.size, count)
})

t.test('rewrites the file when most of it is out of date', async (t) => {
  const folder = tempDir(t)
  const saved = create(folder)
  for (let count = 0; count < 40; count++) {
    saved.put('key', `${count}`.repeat(100_000))
    await waitForWrite(join(folder, fileName))
  }
  await saved.file.close()
  t.ok(statSync(join(folder, fileName)).size < 2_500_000)
  t.strictSame(contentOf(await load(t, folder)), contentOf(saved.copy))
})

t.test('deletes the unfinished files of old processes', async (t) => {
  const folder = tempDir(t)
  const [old, recent] = [join(folder, 'replica.00000000.new'), join(folder, 'replica.11111111.new')]
  for (const path of [old, recent]) writeFileSync(path, 'unfinished')
  utimesSync(old, 0, 0)
  await create(folder).file.close()
  t.notOk(existsSync(old))
  t.strictSame(readdirSync(folder).sort(), [fileName, 'replica.11111111.new'].sort())
})

t.test('reports a folder that is not writable', async (t) => {
  const folder = join(tempDir(t), 'file')
  writeFileSync(folder, '')
  const saved = create(folder)
  await saved.file.close()
  t.match(saved.file.problem, /The copy in .*file is out of date: .*EEXIST|ENOTDIR/)
})
