import { test } from 'tap'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { checksumOf } from '../../storage/rows/checksum.ts'
import { Database, type CommittedEntry, type AppliedConfiguration } from '../../storage/database/database.ts'
import { decodeCommand, encodeCommand } from '../../model/command.ts'
import { readKeys } from '../../storage/read/values.ts'
import { allChanges, matches, readHistory, readTenantFeed, type Filter } from '../../storage/read/history.ts'
import { createImage, installImage } from '../../storage/snapshots/image.ts'
import { allKeys } from '../../storage/rows/keys.ts'
import type { Problem } from '../../model/problem.ts'
import type { DecodedReceipt } from '../../model/receipt.ts'
import { readReceipt } from '../../storage/read/receipts.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { families, type Store } from '../../storage/rows/store.ts'
import type { Command, NodeCommand, NodeRemoveCommand, Outcome, RejectCommand, WriteCommand, WritesCommand } from '../../model/types.ts'
import {
  beginning, combinedWrites, configuration, housekeeping, nodeCommand, rejection, schemaWrite, tenantTrim, tokenCommand,
  version3, write,
} from '../support/database/arbitrary-commands.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryRows, MemoryStore } from '../support/store/memory-store.ts'
import { tempDir } from '../support/temp-dir.ts'
import { Model, type ModelOutcome } from '../support/database/model.ts'
import { NodeModel } from '../support/database/node-model.ts'
import { TokenModel } from '../support/database/token-model.ts'
import { assertUsage } from '../support/database/usage.ts'

type ClusterStep = { node: NodeCommand | NodeRemoveCommand } | { configuration: AppliedConfiguration }
type Step = { writes: (WriteCommand | RejectCommand)[] } | { combined: WritesCommand } | ClusterStep | 'restart' | 'image'

const clusterStep: fc.Arbitrary<ClusterStep> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ node: nodeCommand }) },
  { weight: 1, arbitrary: fc.record({ configuration }) }
)

const writeOrRejection = fc.oneof({ weight: 9, arbitrary: write }, { weight: 1, arbitrary: rejection })

const steps: fc.Arbitrary<Step[]> = fc.array(fc.oneof(
  { weight: 4, arbitrary: fc.record({ writes: fc.array(writeOrRejection, { minLength: 1, maxLength: 5 }) }) },
  { weight: 2, arbitrary: fc.record({ combined: combinedWrites }) },
  { weight: 2, arbitrary: clusterStep },
  { weight: 1, arbitrary: fc.constantFrom('restart' as const, 'image' as const) }
), { maxLength: 25 })

test('matches a simple model after any writes, restarts and restores', async (t) => {
  let run = 0
  const root = tempDir(t)
  await holds(t, fc.asyncProperty(steps, async (list) => {
    const directory = `${root}/${run++}`
    const model = new Model()
    const nodes = new NodeModel()
    const given = new Map<string, DecodedReceipt>()
    let database = await Database.open(await openRocksStore(directory))
    try {
      await applyBoth(database, model, [beginning])
      for (const step of list) {
        if (step === 'restart') {
          const { checksum } = database
          await database.close()
          database = await Database.open(await openRocksStore(directory))
          same(database.checksum, checksum)
        } else if (step === 'image') {
          await installImage(database, (await createImage(await database.store.view())).chunks)
        } else if ('writes' in step || 'combined' in step) {
          for (const { receipt } of 'combined' in step ? step.combined.writes : step.writes) {
            if (receipt === undefined || given.has(receipt.id.toString('hex'))) continue
            given.set(receipt.id.toString('hex'), { ...receipt, clusterId: '', after: database.applied.index })
          }
          if ('writes' in step) await applyBoth(database, model, step.writes)
          else {
            const expected = step.combined.writes.map((command) => model.write(command))
            const index = database.applied.index + 1
            const [outcome] = await database.apply([fromLog({ index, term: 1, command: step.combined })])
            same(toModel(outcome!), { parts: expected })
          }
          await assertReceipts(database, model, given.values())
        } else {
          // Node commands also advance the database clock.
          if ('node' in step) model.clock = Math.max(model.clock, step.node.timestamp)
          await stepBoth(database, nodes, step)
        }
        await assertSame(database, model)
        await assertUsage(database.store, database.usage)
        same([...database.nodes.values()], nodes.records)
        same(database.configuration, nodes.configuration)
      }
    } finally {
      await database.close()
    }
  }), { numRuns: 60 })
})

test('matches a simple model of the node list after any commands', async (t) => {
  await holds(t, fc.asyncProperty(fc.array(clusterStep, { maxLength: 30 }), async (list) => {
    const database = await Database.open(new MemoryStore())
    const nodes = new NodeModel()
    for (const step of list) {
      await stepBoth(database, nodes, step)
      same([...database.nodes.values()], nodes.records)
    }
  }), { numRuns: 300 })
})

test('matches a simple model of tokens and their leases after any commands, restarts and restores', async (t) => {
  const step = fc.oneof({ weight: 9, arbitrary: tokenCommand }, { weight: 1, arbitrary: fc.constantFrom('restart' as const, 'image' as const) })
  await holds(t, fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), async (list) => {
    const rows = new MemoryRows()
    let database = await Database.open(new MemoryStore(rows))
    const model = new TokenModel()
    const apply = (command: Command) => (
      database.apply([fromLog({ index: database.applied.index + 1, term: 1, command })]))
    await apply(beginning)
    await apply(version3)
    for (const step of list) {
      if (step === 'restart') {
        await database.close()
        database = await Database.open(new MemoryStore(rows))
      } else if (step === 'image') {
        await installImage(database, (await createImage(await database.store.view())).chunks)
      } else {
        const [outcome] = await apply(step)
        same(outcome!.ok ? null : outcome!.code, model.execute(step))
      }
      const { access, leases } = database
      same(access.tokenNames, [...model.tokens.keys()].sort())
      same([...leases.byId.keys()].sort(), [...model.leases.keys()].sort())
      same(access.epoch, model.epoch)
      same([access.places.total, leases.keyCount], [model.tokens.size, model.leasedKeys.size])
    }
  }), { numRuns: 100 })
})

test('stores the same bytes if the same entries are applied in different batches', async (t) => {
  let run = 0
  const root = tempDir(t)
  const entry = fc.oneof(
    { weight: 3, arbitrary: fc.record({ command: writeOrRejection }) },
    { weight: 1, arbitrary: fc.record({ command: combinedWrites }) },
    { weight: 1, arbitrary: fc.record({ command: fc.oneof(housekeeping, tenantTrim) }) },
    { weight: 1, arbitrary: clusterStep }
  )
  const laterEntry = fc.oneof(entry, fc.record({ command: fc.oneof(tokenCommand, tokenCommand, schemaWrite) }))
  const log = fc.oneof(
    fc.array(entry, { minLength: 1, maxLength: 30 }),
    fc.array(laterEntry, { maxLength: 20, size: 'max' }).map((entries) => [{ command: version3 }, ...entries])
  )
  await holds(t, fc.asyncProperty(log, fc.integer({ min: 1, max: 30 }), async (entries, size) => {
    const logged = [{ command: beginning }, ...entries].map((one, at) => ({ index: at + 1, term: 1, ...one }))
    const found: string[] = []
    for (const batch of [1, size, logged.length]) {
      const directory = `${root}/${run++}`
      let database = await Database.open(await openRocksStore(directory))
      for (let at = 0; at < logged.length; at += batch) {
        await database.apply(logged.slice(at, at + batch).map(fromLog))
        // One of the databases is reopened after each batch.
        if (batch !== size) continue
        await database.close()
        database = await Database.open(await openRocksStore(directory))
      }
      await assertUsage(database.store, database.usage)
      const view = await database.store.view()
      found.push(JSON.stringify([await dump(database.store), database.checksum, await checksumOf(view)]))
      await view.release()
      await database.close()
    }
    if (found[0] !== found[1] || found[0] !== found[2]) throw new Error('the databases differ')
  }), { numRuns: 40 })
})

type Logged = { index: number, term: number } & ({ command: Command } | ClusterStep)

/** Returns the entry that a follower would decode from the Raft log. */
function fromLog ({ index, term, ...entry }: Logged): CommittedEntry {
  if ('configuration' in entry) return { index, term, command: null, configuration: entry.configuration }
  const command = 'node' in entry ? entry.node : entry.command
  return { index, term, command: decodeCommand(encodeCommand(command)) }
}

async function stepBoth (database: Database, nodes: NodeModel, step: ClusterStep): Promise<void> {
  const { revision, timestamp } = database
  const [outcome] = await database.apply([fromLog({ index: database.applied.index + 1, term: 1, ...step })])
  if ('configuration' in step) return nodes.configure(step.configuration, revision, timestamp)
  const refusal = nodes.execute(step.node, revision, Math.max(timestamp, step.node.timestamp))
  same(outcome!.ok ? null : outcome!.code, refusal)
}

async function applyBoth (database: Database, model: Model, writes: (WriteCommand | RejectCommand)[]): Promise<void> {
  const first = database.applied.index + 1
  const batch: CommittedEntry[] = writes.map((command, at) => ({ index: first + at, term: 1, command }))
  const expected = writes.map((command) => model.write(command))
  const outcomes = await database.apply(batch)
  for (const [at, outcome] of outcomes.entries()) same(toModel(outcome!), expected[at])
}

function toModel (outcome: Outcome): ModelOutcome {
  if (!outcome.ok) return { code: outcome.code }
  const { branch, written, parts } = outcome
  if (parts !== undefined) return { parts: parts.map(toModel) }
  return { revisions: written.map(({ revision }) => revision), branch }
}

/** Verifies that each receipt reports the outcome of its write. */
async function assertReceipts (database: Database, model: Model, given: Iterable<DecodedReceipt>): Promise<void> {
  for (const receipt of given) {
    const known = model.outcomes.get(receipt.id.toString('hex'))
    const found = await readReceipt(database, receipt).catch((error: Problem) => ({ state: error.code }))
    const rejected = (code: string): void => same({ ...found, params: null }, { state: 'rejected', code, params: null })
    if (known !== undefined && 'code' in known.outcome) rejected(known.outcome.code)
    else if (known !== undefined) same(found, { state: 'committed', revision: known.revision })
    else if (model.clock > receipt.keptUntil) same(found, { state: 'RECEIPT_GONE' })
    else if (model.clock > receipt.deadline) rejected('WRITE_EXPIRED')
    else same(found, null)
    if (known !== undefined && 'parts' in known.outcome && receipt.isDeduplicated) {
      await assertPartReceipts(database, receipt, known.outcome.parts)
    }
  }
}

async function assertPartReceipts (database: Database, receipt: DecodedReceipt, parts: ModelOutcome[]): Promise<void> {
  for (const [part, outcome] of parts.entries()) {
    const found = await readReceipt(database, { ...receipt, part })
    if ('code' in outcome) same(found, { ...found, state: 'rejected', code: outcome.code })
    else if ('revisions' in outcome) same(found, { state: 'committed', revision: outcome.revisions.at(-1) })
  }
}

async function assertSame (database: Database, model: Model): Promise<void> {
  const { store, catalog, revision } = database
  same(revision, model.revision)
  const expectedTenants = [...model.tenants].map(([name, { id }]) => [name, id]).sort()
  same([...catalog.tenants()].map(({ name, id }) => [name, id]).sort(), expectedTenants)
  for (const [name, tenant] of model.tenants) {
    const node = catalog.tenant(name)!
    same([...catalog.collections(node)].map((row) => row.name), [...tenant.collections.keys()].sort())
    for (const [collectionName, { id, keys }] of tenant.collections) {
      same(catalog.collection(node, collectionName)!.id, id)
      const { values } = await readKeys(store, node.id, id, { prefix: '', after: null, limit: 100, bytesMax: 1e6, scanMax: 1e6 })
      same(values.map(({ key, revision, data, previousJson }) => [key, revision, data.toString(), previousJson]),
        [...keys].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
          .map(([key, value]) => [key, value.revision, JSON.stringify(value.data), value.previousJson]))
    }
    const whole = { since: 0, until: revision, limit: 1e6, bytesMax: 1e9, scanMax: 1e9 }
    const feed = await readTenantFeed(database, node.id, whole)
    same(feed.changes.map((change) => change.revision), model.tenantFeed(node.id))
  }
  const history = await pages(store, allChanges, revision)
  same(history.map(shown), model.changes.map(({ tenantIds, collectionId, ...change }) => change))
  for (const filter of filtersOf(catalog)) {
    const expected = model.changes.filter(({ revision, type, tags, key, tenantIds, collectionId }) => {
      const scope = { type: type as 'put', tags, key: key ?? null, tenants: tenantIds, collection: collectionId }
      return matches(filter, { revision, scope, text: Buffer.alloc(0), bytes: 0 })
    })
    const found = await pages(store, filter, revision)
    same(found.map((change) => change.revision), expected.map((change) => change.revision))
  }
}

function filtersOf (catalog: Catalog): Filter[] {
  const filters: Filter[] = [{ ...allChanges, tags: ['red'] }, { ...allChanges, tags: ['blue', 'redder'] }]
  for (const node of catalog.tenants()) {
    filters.push({ ...allChanges, tenant: node.id }, { ...allChanges, tenant: node.id, descendants: true, tags: ['red'] })
    for (const { id } of catalog.collections(node)) filters.push({ ...allChanges, tenant: node.id, collection: id, key: 'k' })
  }
  return filters
}

/** Reads all changes that match a filter, in small pages. */
async function pages (store: Store, filter: Filter, until: number): Promise<Array<{ revision: number, text: Buffer }>> {
  const found = []
  for (let since = 0; since < until;) {
    const page = await readHistory(store, { since, until, filter, limit: 3, bytesMax: 1e6, scanMax: 7 })
    if (page.lastRevision <= since) throw new Error('a page made no progress')
    found.push(...page.changes)
    since = page.lastRevision
  }
  return found
}

function shown ({ text }: { text: Buffer }): object {
  const { timestamp, tags = [], ...change } = JSON.parse(text.toString())
  return { ...change, tags }
}

async function dump (store: Store): Promise<string> {
  const rows: string[] = []
  for (const family of families) {
    for await (const { key, value } of store.scan(family, allKeys)) rows.push(`${family} ${key.toString('hex')} ${value.toString('hex')}`)
  }
  return rows.join('\n')
}

function same (found: unknown, expected: unknown): void {
  const [a, b] = [JSON.stringify(sortedMembers(found)), JSON.stringify(sortedMembers(expected))]
  if (a !== b) throw new Error(`found ${a}, expected ${b}`)
}

function sortedMembers (value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortedMembers)
  if (typeof value !== 'object' || value === null) return value
  const members = Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1)
  return Object.fromEntries(members.map(([name, member]) => [name, sortedMembers(member)]))
}
