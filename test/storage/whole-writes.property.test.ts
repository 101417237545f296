import assert from 'node:assert/strict'
import { test } from 'tap'
import { Problem } from '../../model/problem.ts'
import type { Command, Operation } from '../../model/types.ts'
import { assertReadable, pastRevisionOf } from '../../plugins/api/past-revision.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { oldestStateOf } from '../../storage/read/history-gaps.ts'
import { allChanges, readChanges } from '../../storage/read/history.ts'
import { readPastValue } from '../../storage/read/past-values.ts'
import { revisionBeforeWrite } from '../../storage/read/place-history.ts'
import { isWholeWrite, writeEndOf, writeStartOf } from '../../storage/read/write-bounds.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import { decodePosition, encodePosition } from '../../storage/rows/meta.ts'
import { applyAll, streamed } from '../support/database/filled-database.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const tenants = ['top', 'top/a', 'top/b', 'other']
const keys = ['host', 'password']

const put = fc.record({ tenant: fc.constantFrom(...tenants), key: fc.constantFrom(...keys) })
const write = fc.record({ puts: fc.array(put, { minLength: 1, maxLength: 4 }) })
const count = fc.integer({ min: 1, max: 5 })
const steps = fc.array(fc.oneof(
  { weight: 4, arbitrary: write },
  { weight: 1, arbitrary: fc.record({ trim: count }) },
  { weight: 3, arbitrary: fc.record({ trim: count, tenant: fc.constantFrom(...tenants) }) },
  { weight: 1, arbitrary: fc.constant('backup' as const) }
), { maxLength: 20, size: 'max' })

type Step = (typeof steps extends fc.Arbitrary<infer Steps> ? Steps : never)[number]

/** A database, and the writes and states that it has had. */
class History {
  readonly store = new MemoryStore()
  readonly writes: Array<{ start: number, end: number, timestamp: number }> = []
  /** The values after each write, by its last revision. */
  readonly states = new Map<number, Map<string, string>>()
  /** The parts of a backup file. */
  parts: Buffer[] = []
  database!: Database
  #backedUp = 0

  static async of (version: number, all: Step[]): Promise<History> {
    const history = new History()
    history.database = await Database.open(history.store)
    await history.#apply({ kind: 'cluster-version', timestamp: 1, version })
    await history.#write(tenants.flatMap((tenant): Operation[] => [
      { type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'db' },
    ]))
    for (const step of [...all, 'backup' as const]) await history.#run(step)
    return history
  }

  async #run (step: Step): Promise<void> {
    const { revision, firstRevision, timestamp, catalog, store } = this.database
    if (step === 'backup') return this.#backUp()
    if ('puts' in step) {
      const data = Buffer.from(String(revision))
      return this.#write(step.puts.map((place) => ({ type: 'put', collection: 'db', ...place, data })))
    }
    if (!('tenant' in step)) return this.#apply({ kind: 'trim', timestamp, firstRevision: firstRevision + 2 * step.trim - 1 })
    const { id } = catalog.tenant(step.tenant)!
    const changes = await readChanges(store, firstRevision, revision)
    const limited = changes.filter(({ scope }) => scope.tenants.includes(id))
    return this.#apply({ kind: 'trim-tenants', timestamp, revisions: limited.slice(0, step.trim).map((one) => one.revision) })
  }

  async #write (then: Operation[]): Promise<void> {
    const { revision, timestamp } = this.database
    await this.#apply({ kind: 'write', timestamp: timestamp + 1, compare: [], then })
    const state = new Map(this.states.get(revision))
    for (const { tenant, key, data } of then) if (key !== undefined) state.set(`${tenant} ${key}`, String(data))
    this.states.set(this.database.revision, state)
    this.writes.push({ start: revision + 1, end: this.database.revision, timestamp: timestamp + 1 })
  }

  /** Appends a part, or starts a new file if the history no longer reaches back to the last part. */
  async #backUp (): Promise<void> {
    const { store, clusterId, firstRevision, gaps } = this.database
    const lastTrimmed = Math.max(firstRevision - 1, ...[...gaps.values()].map(({ until }) => until))
    if (lastTrimmed > this.#backedUp) this.parts = []
    const continued = this.parts.length === 0 ? null : { clusterId, revision: this.#backedUp }
    const { chunks, revision } = await createBackup(await store.view(), { release: '1.2.3', continued })
    for await (const chunk of chunks) this.parts.push(chunk)
    this.#backedUp = revision
  }

  #apply (command: Command): Promise<void> {
    return applyAll(this.database, [command])
  }
}

/** Reads a tenant and its descendants as the routes do. A refusal returns the offered revision, or NaN. */
async function read (
  database: Database, top: string, query: { revision?: number, at?: string }
): Promise<string | number> {
  const { catalog, store } = database
  try {
    const revision = (await pastRevisionOf(database, query, top))!
    const values: string[] = []
    for (const { id, collections } of catalog.tenants(catalog.tenant(top)!)) {
      const ids = { tenant: id, collection: collections.get('db')!.id }
      for (const key of keys) values.push(String((await readPastValue(store, ids, key, revision))?.data))
    }
    assertReadable(database, revision, catalog.tenant(top)!.id)
    return values.join()
  } catch (error) {
    if (error instanceof Problem && error.code === 'TIME_TRIMMED') return NaN
    if (!(error instanceof Problem) || error.code !== 'REVISION_TRIMMED') throw error
    return (error as Problem<'REVISION_TRIMMED'>).params.oldest
  }
}

async function checkStates (database: Database, { states, writes }: History): Promise<void> {
  const newest = writes.at(-1)!.end
  for (const top of tenants) {
    const selected = tenants.filter((name) => name === top || name.startsWith(`${top}/`))
    const stateAt = (end: number): string => (
      selected.flatMap((name) => keys.map((key) => String(states.get(end)?.get(`${name} ${key}`)))).join())
    const tenant = database.catalog.tenant(top)!.id
    const oldest = oldestStateOf(database, { ...allChanges, tenant, descendants: true })
    const checkOffer = async (revision: number): Promise<void> => {
      assert.equal(typeof await read(database, top, { revision }), 'string', `${top} offers ${revision}`)
      if (database.gaps.size === 0) assert(states.has(revision), `${top} offers ${revision}, which is inside a write`)
    }
    for (const { start, end, timestamp } of writes) {
      for (let revision = start; revision <= end; revision++) {
        const found = await read(database, top, { revision })
        if (typeof found === 'number') await checkOffer(found)
        else assert.equal(found, stateAt(end), `${top} at ${revision}`)
      }
      const hasStateBefore = start > Math.max(1, oldest)
      for (const change of hasStateBefore ? await readChanges(database.store, start, end) : []) {
        const before = await read(database, top, { revision: await revisionBeforeWrite(database, change) })
        assert.equal(before, stateAt(start - 1), `${top} before ${change.revision}`)
        assert.equal(await read(database, top, { revision: change.revision }), stateAt(end))
      }
      const atTime = await read(database, top, { at: new Date(timestamp).toISOString() })
      assert(typeof atTime === 'number' || atTime === stateAt(end), `${top} has ${atTime} at the time of ${end}`)
    }
    assert.equal(await read(database, top, { revision: newest }), stateAt(newest))
  }
}

/** Returns the writes that still have a change, and whether `isWholeWrite` accepts them. */
async function judgeWrites (
  database: Database, { writes }: History
): Promise<Array<{ isWhole: boolean, isAccepted: boolean }>> {
  const { store } = database
  const judged = []
  for (const { start, end } of writes) {
    const changes = await readChanges(store, start, end)
    for (const { revision } of changes) {
      const bounds = [await writeStartOf(store, revision), await writeEndOf(store, revision)] as const
      const isAccepted = await isWholeWrite(database, ...bounds)
      if (isAccepted) assert.deepEqual([bounds, changes.length], [[start, end], end - start + 1])
      judged.push({ isWhole: changes.length === end - start + 1, isAccepted })
    }
  }
  return judged
}

async function restored ({ parts }: Pick<History, 'parts'>): Promise<Database> {
  const store = new MemoryStore()
  await restoreBackup(store, readBackup(streamed(parts)))
  return Database.open(store)
}

/** Removes what release 0.2.0 does not store about a trim. */
async function forgetWriteEnd ({ store }: History): Promise<void> {
  const position = decodePosition(await store.get('meta', metaKeys.applied))
  const batch = store.batch()
  batch.put('meta', metaKeys.applied, encodePosition({ ...position, indexedSince: 0 }))
  await batch.write()
}

for (const version of [2, 3]) {
  test(`offers only states after whole writes in cluster version ${version}`, async (t) => {
    await holds(t, fc.asyncProperty(steps, async (all) => {
      const history = await History.of(version, all)
      const databases = [history.database, await Database.open(history.store), await restored(history)]
      await forgetWriteEnd(history)
      for (const database of [...databases, await Database.open(history.store)]) {
        await checkStates(database, history)
        await judgeWrites(database, history)
      }
    }), { numRuns: 50 })
  })
}

test('never shows a wrong state, wherever the limit of a tenant cuts a write', async (t) => {
  const writeTo = (...names: string[]): Step => ({ puts: names.map((tenant) => ({ tenant, key: 'host' })) })
  const [busy, quiet] = ['top/a', 'top/b']
  for (let pattern = 1; pattern < 7; pattern++) {
    const mixed = writeTo(...[1, 2, 4].map((bit) => (pattern & bit) === 0 ? busy : quiet))
    for (let trim = 3; trim <= 8; trim++) {
      const history = await History.of(3, [writeTo(busy), mixed, mixed, writeTo(busy), { trim, tenant: busy }])
      await t.resolves(checkStates(history.database, history))
      await judgeWrites(history.database, history)
    }
  }
})

test('keeps each whole write, and the state before it, if writes stay in one tenant', async (t) => {
  await holds(t, fc.asyncProperty(steps, async (all) => {
    const inOneTenant = all.map((step) => typeof step === 'object' && 'puts' in step
      ? { puts: step.puts.map(({ key }) => ({ key, tenant: step.puts[0]!.tenant })) }
      : step)
    // The first write creates all tenants.
    const history = await History.of(3, [{ trim: 4 }, { trim: 1 }, ...inOneTenant])
    for (const database of [await Database.open(history.store), await restored(history)]) {
      for (const { isWhole, isAccepted } of await judgeWrites(database, history)) assert.equal(isAccepted, isWhole)
      const { id } = database.catalog.tenant('other')!
      const trimmed = Math.max(database.firstRevision - 1, database.gaps.get(id)?.until ?? 0)
      for (const revision of history.states.keys()) {
        if (revision >= trimmed) assert.equal(typeof await read(database, 'other', { revision }), 'string')
      }
    }
  }), { numRuns: 50 })
})
