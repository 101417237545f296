import assert from 'node:assert/strict'
import { test } from 'tap'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import type { Command, Operation } from '../../model/types.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database, type CommittedEntry } from '../../storage/database/database.ts'
import { readExpiringKeys, readLeases } from '../../storage/read/expiry.ts'
import { checksumOf } from '../../storage/rows/checksum.ts'
import type { Leases } from '../../storage/rows/leases.ts'
import type { Store } from '../../storage/rows/store.ts'
import { rebuild } from '../../storage/salvage/rebuild.ts'
import { createPart } from '../support/backup/create-part.ts'
import { assertExpiryIndex } from '../support/database/expiry-index.ts'
import { allRows, streamed } from '../support/database/filled-database.ts'
import { assertUsage } from '../support/database/usage.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const ids = ['a', 'b', 'c'].map((digit) => digit.repeat(16))

function randomOperation (random: Random): Operation {
  const tenant = random.pick(['a', 'a/x'])
  const place = { tenant, collection: random.pick(['c', 'd']) }
  const key = random.pick(['k', 'l', 'ключ'])
  const lease = random.pick(ids)
  const put: Operation = { type: 'put', ...place, key, data: Buffer.from(String(random.below(1000))) }
  return random.weighted<Operation>([
    [6, { ...put, ttlSeconds: 1 + random.below(3) }],
    [8, { ...put, ttlSeconds: 1 + random.below(3), keepPrevious: true }],
    [8, { ...put, lease }],
    [4, { ...put, key: `lock/${lease}`, lease }],
    [3, { ...put, keepsExpiry: true }],
    [6, { ...put, data: Buffer.from(`{"é":${random.below(1000)}.0,"data":1}`) }],
    [2, { type: 'delete', ...place, key }],
    [6, { type: 'collection-create', ...place }],
    [1, { type: 'collection-delete', ...place, recursive: true }],
    [2, { type: 'tenant-create', tenant: 'a/x' }],
    [0.5, { type: 'tenant-delete', tenant: 'a/x', recursive: true }],
    [0.5, { type: 'tenant-rename', tenant: 'a/x', name: 'a/y' }],
  ])
}

/** The keys of an expiry command come from an earlier state, like those of a leader. */
async function randomCommand (
  random: Random, { store, revision }: Database, index: number, term: number
): Promise<Command> {
  const [timestamp, clock, id] = [1000 + index, 100 * index, random.pick(ids)]
  const then = Array.from({ length: 1 + random.below(2) }, () => randomOperation(random))
  const keys = await readExpiringKeys(store, 0, 3)
  return random.weighted<Command>([
    [20, { kind: 'write', timestamp, expiryClock: clock, compare: [], then }],
    [4, { kind: 'lease-grant', timestamp, lease: { id, ttlSeconds: 5, description: 'd' } }],
    [1, { kind: 'lease-revoke', timestamp, id, author: 'ann', attribution: { actor: 'bob' } }],
    [3, { kind: 'expiry', timestamp, term: term - random.below(2), clock, keys, ended: [id], renewed: [random.pick(ids)] }],
    [index > 100 ? 0 : 1, { kind: 'trim', timestamp, firstRevision: Math.max(1, revision - 10) }],
  ])
}

function described (leases: Leases, withTerms: boolean): unknown {
  const all = [...leases.byId.keys()].sort().map((id) => {
    const { term, ...lease } = leases.byId.get(id)!
    return { ...lease, ...(withTerms && { term }), keys: leases.keysOf(id) }
  })
  return { all, keyCount: leases.keyCount, ...(withTerms && { termStarts: leases.termStarts }) }
}

async function assertCopy (copy: Store, original: Database, families: RegExp): Promise<void> {
  const rowsOf = async (store: Store): Promise<string[]> => (await allRows(store)).filter((row) => families.test(row))
  assert.deepEqual(await rowsOf(copy), await rowsOf(original.store))
  await assertExpiryIndex(copy)
  const { leases, expiryClock } = await Database.open(copy)
  assert.deepEqual([described(leases, false), expiryClock], [described(original.leases, false), original.expiryClock])
}

async function run (seed: number): Promise<void> {
  const random = new Random(seed)
  const [store, otherStore] = [new MemoryStore(), new MemoryStore()]
  const database = await Database.open(store)
  let other = await Database.open(otherStore, { pendingValuesMax: 1000 })
  const first: Command[] = [
    { kind: 'cluster-version', timestamp: 1, version: 2 + seed % 2 },
    { kind: 'write', timestamp: 1, compare: [], then: [{ type: 'tenant-create', tenant: 'a' }] },
  ]
  let [index, term, part, revision] = [0, 1, Buffer.alloc(0) as Buffer, 0]
  while (index < 200) {
    const batch: CommittedEntry[] = []
    for (let left = 1 + random.below(6); left > 0; left--) {
      if (random.chance(0.05)) term++
      const command = first.shift() ?? await randomCommand(random, database, index, term)
      batch.push({ index: ++index, term, command })
    }
    for (const entry of batch) await database.apply([entry])
    await other.apply(batch.map((entry) => ({ ...entry, command: decodeCommand(encodeCommand(entry.command!)) })))
    await Promise.all([database.waitForWrites(), other.waitForWrites()])
    if (random.chance(0.2)) other = await Database.open(otherStore, { pendingValuesMax: 1000 })
    assert.deepEqual(other.checksum, database.checksum)
    assert.deepEqual(described(other.leases, true), described(await readLeases(store), true))
    await assertExpiryIndex(store)
    if (index > 110 && part.length === 0) [part, revision] = [await createPart(database), database.revision]
  }
  assert.deepEqual(await checksumOf(await other.store.view()), await checksumOf(await database.store.view()))
  await assertUsage(store)
  const later = await createPart(database, { continued: { clusterId: null, revision } })
  for (const parts of [[await createPart(database)], [part, later]]) {
    const restored = new MemoryStore()
    await restoreBackup(restored, readBackup(streamed(parts)))
    await assertCopy(restored, database, /^(changes|entries|tenant_changes) /)
  }
  const salvaged = new MemoryStore()
  await rebuild(store, salvaged, () => {})
  await assertCopy(salvaged, database, /^entries /)
}

test('batches, crashes, backups and salvage keep the same deadlines and leases', async (t) => {
  for (const seed of seeds(6)) await t.resolves(run(seed), `seed ${seed}`)
})
