import assert from 'node:assert/strict'
import t from 'tap'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { Database } from '../../storage/database/database.ts'
import { readExpiringKeys } from '../../storage/read/expiry.ts'
import { metaKeys } from '../../storage/rows/keys.ts'
import type { Store } from '../../storage/rows/store.ts'
import type { Command, WriteCommand } from '../../model/types.ts'
import { answersOf, historyOf } from '../support/backup/answers.ts'
import { comparableRows, convert, same } from '../support/backup/comparison.ts'
import { createPart } from '../support/backup/create-part.ts'
import { beginning, housekeeping, rejection, schemaWrite, tokenCommand, version3, write } from '../support/database/arbitrary-commands.ts'
import { proposalSteps } from '../support/database/arbitrary-proposals.ts'
import { applyAll, streamed } from '../support/database/filled-database.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryRows, MemoryStore } from '../support/store/memory-store.ts'

const now = 1_800_000_000_000

const idempotentWrite = fc.record({ write, key: fc.constantFrom('r', 's', 'ключ'), keptMs: fc.nat({ max: 500_000 }) })
  .map(({ write, key, keptMs }): Command => (
    { ...write, idempotency: { key, fingerprint: Buffer.alloc(16, key), expiresAt: write.timestamp + keptMs } }))

/** A command that depends on the data. */
type Step = Command | ((database: Database) => Promise<Command>)

/** Removes the oldest changes of the cluster, or of a tenant and its descendants, as the leader does. */
const trim: fc.Arbitrary<Step> = fc.record({ percent: fc.nat({ max: 100 }), which: fc.option(fc.nat(), { freq: 3 }) })
  .map(({ percent, which }) => async (database) => {
    const history = await historyOf(database)
    const old = history.slice(0, Math.round(history.length * percent / 100))
    if (which === null) return { kind: 'trim', timestamp: 1, firstRevision: (old.at(-1)?.revision ?? 0) + 1 }
    const tenant = old[which % old.length]?.scope.tenants.at(-1) ?? 0
    const revisions = old.filter(({ scope }) => scope.tenants.includes(tenant)).map(({ revision }) => revision)
    return { kind: 'trim-tenants', timestamp: 1, revisions }
  })

/** Most random writes are rejected. These writes mostly succeed, so keys get several versions. */
const simpleWrite = fc.record({
  type: fc.constantFrom('put', 'put', 'put', 'delete'), tenant: fc.constantFrom('a', 'a/x', 'b'), key: fc.constantFrom('k', 'l'), data: fc.nat(),
}).map(({ type, tenant, key, data }): WriteCommand => ({
  kind: 'write',
  timestamp: 1_000_000,
  compare: [],
  then: [{ type, tenant, collection: 'c', key, ...(type === 'put' ? { data: Buffer.from(String(data)) } : {}) }],
}))

/** A put after which the permanent value returns. */
const temporaryWrite = simpleWrite.map((command): Command => (
  { ...command, expiryClock: 1, then: [{ ...command.then[0]!, ttlSeconds: 60, keepPrevious: true }] }))

const expiry: fc.Arbitrary<Step> = fc.constant(async ({ store, applied: { term } }: Database): Promise<Command> => (
  { kind: 'expiry', timestamp: 1, term, clock: 1, keys: await readExpiringKeys(store, 0, 100), ended: [], renewed: [] }))

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: write },
  { weight: 6, arbitrary: simpleWrite },
  { weight: 4, arbitrary: temporaryWrite },
  { weight: 1, arbitrary: expiry },
  { weight: 2, arbitrary: idempotentWrite },
  { weight: 2, arbitrary: trim },
  { weight: 1, arbitrary: rejection },
  { weight: 1, arbitrary: housekeeping }
)

const ringWrite = fc.constantFrom('a/y', 'a/x/z', 'b/x').map((tenant): Command => (
  { kind: 'write', timestamp: 1_000_000, compare: [], then: [{ type: 'tenant-create', tenant, ring: true }] }))

const recipientCommand = fc.record({ action: fc.constantFrom('recipient-add', 'recipient-delete'), name: fc.constantFrom('web', 'offline') })
  .map(({ action, name }): Command => {
    const recipient = { name, tenantId: 1, keyId: name, publicKey: { kty: 'EC', crv: 'P-256', x: 'x', y: 'y' } } as const
    return { kind: 'access', timestamp: 1, epoch: 1000, change: { action, tenant: 'a', recipient } }
  })

const laterStep = fc.oneof(step, step, tokenCommand, tokenCommand, schemaWrite, ringWrite, recipientCommand)

const commands = fc.array(step, { maxLength: 16, size: 'max' })
const laterCommands = fc.array(fc.oneof({ weight: 4, arbitrary: laterStep }, proposalSteps), { maxLength: 24, size: 'max' })
  .map((list) => [version3, ...list.flat()])

/** Commands to apply before each part of the backup, and commands to apply after the restore. */
const runs = fc.oneof(...[commands, laterCommands].map((list) => (
  fc.record({ before: fc.array(list, { minLength: 1, maxLength: 4 }), after: list }))))

async function applySteps (database: Database, steps: Step[]): Promise<void> {
  for (const step of steps) await applyAll(database, [typeof step === 'function' ? await step(database) : step])
}

async function withTenants (store: Store): Promise<Database> {
  const database = await Database.open(store)
  const then = ['a/x', 'b'].flatMap((tenant) => [
    { type: 'tenant-create' as const, tenant }, { type: 'collection-create' as const, tenant, collection: 'c' },
  ])
  await applyAll(database, [{ kind: 'bootstrap', timestamp: 1, clusterId: 'a' }, beginning, { ...beginning, then }])
  return database
}

t.test('a restored database answers like the original, also after the same writes', async (t) => {
  await holds(t, fc.asyncProperty(runs, async ({ before, after }) => {
    const rows = new MemoryRows()
    let original = await withTenants(new MemoryStore(rows))
    let parts: Buffer[] = []
    let continued: { revision: number, clusterId: string } | null = null
    for (const list of before) {
      await applySteps(original, list)
      const removed = Math.max(original.firstRevision - 1, ...[...original.gaps.values()].map(({ until }) => until))
      if (continued !== null && removed > continued.revision) {
        parts = []
        continued = null
      }
      parts.push(await createPart(original, { continued }))
      continued = { revision: original.revision, clusterId: 'a' }
    }
    const copy = new MemoryRows()
    const { clusterId } = await restoreBackup(new MemoryStore(copy), readBackup(streamed(parts)), { now })
    await original.close()
    await convert(new MemoryStore(rows), clusterId, now)

    original = await Database.open(new MemoryStore(rows))
    const restored = await Database.open(new MemoryStore(copy))
    // The original database can still contain expired idempotency keys and outcomes. The `forget` command removes them.
    for (const list of [[{ kind: 'forget', timestamp: 1 } as const], after]) {
      for (const database of [original, restored]) await applySteps(database, list)
      same(await answersOf(restored), await answersOf(original))
      same(await comparableRows(restored.store), await comparableRows(original.store))
    }
  }), { numRuns: 60 })
})

t.test('a backup of one tenant has the earlier states of this tenant, and nothing of others', async (t) => {
  await holds(t, fc.asyncProperty(fc.tuple(commands, commands), fc.nat(), async (lists, which) => {
    const original = await withTenants(new MemoryStore())
    await applySteps(original, lists.flat())
    const tenants = [...original.catalog.tenants()]
    fc.pre(tenants.length > 0)
    const { id, path } = tenants[which % tenants.length]!
    const store = new MemoryStore()
    await restoreBackup(store, readBackup(streamed([await createPart(original, { tenant: String(id) })])), { now })
    // A restore of one tenant marks all earlier revisions as lost, for readers of the whole feed.
    const batch = store.batch()
    batch.delete('meta', metaKeys.lostRanges)
    await batch.write()
    const restored = await Database.open(store)
    const revisions = Array.from({ length: original.revision + 1 }, (_, revision) => revision)
    const answers = await answersOf(restored, revisions)
    const isInside = (answer: string): boolean => answer.startsWith(`/${path.join('/')}/`)
    same(answers.filter(isInside), (await answersOf(original, revisions)).filter(isInside))
    const isParent = (answer: string): boolean => `/${path.join('/')}/`.startsWith(answer.split(' ')[0]!)
    assert.deepEqual(answers.filter((answer) => !isInside(answer) && (!isParent(answer) || answer.includes(' collection '))), [])
  }), { numRuns: 25 })
})
