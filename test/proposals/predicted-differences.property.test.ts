import assert from 'node:assert/strict'
import { test } from 'tap'
import { planChanges } from '../../cli/tree/plan.ts'
import { reachOf } from '../../cli/tree/reach.ts'
import { Tree } from '../../cli/tree/tree.ts'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import { parentOf } from '../../model/names.ts'
import type { CommandDraft, Command, Operation } from '../../model/types.ts'
import { Database } from '../../storage/database/database.ts'
import { readReach } from '../../storage/plan/key-reach.ts'
import { PendingWrite, readDifferences } from '../../storage/plan/pending-write.ts'
import { planProposalContent } from '../../storage/plan/proposal-content.ts'
import { readProposalReach } from '../../storage/plan/proposal-reach.ts'
import { effectiveValues, readNewestEffectiveValue } from '../../storage/read/inheritance.ts'
import { currentValues } from '../../storage/read/values.ts'
import { idsOf } from '../../storage/rows/catalog.ts'
import { effectiveCollections, sourcesOf } from '../../storage/rows/sources.ts'
import { version4 } from '../support/database/arbitrary-proposals.ts'
import fc, { holds } from '../support/fast-check.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const wish = fc.record({
  type: fc.constantFrom(
    'put', 'put', 'put', 'put', 'delete', 'delete', 'share', 'share', 'share', 'tenant-create', 'tenant-create', 'tenant-delete',
    'collection-create', 'collection-delete'),
  tenant: fc.constantFrom('a', 'a', 'a', 'a/b', 'a/b', 'a/c', 'a/b/d', 'a/b/d/e'),
  collection: fc.constantFrom('env', 'env', 'env', 'flags'),
  key: fc.constantFrom('x', 'y'),
  value: fc.constantFrom('1', '2', '3'),
  isOn: fc.boolean(),
})
type Wish = typeof wish extends fc.Arbitrary<infer Value> ? Value : never

const writes = [fc.array(wish, { minLength: 10, maxLength: 30 }), fc.array(wish, { minLength: 1, maxLength: 20, size: 'max' })] as const

/** The effective values by tenant, collection and key. */
type Values = Map<string, { data: string, from: string }>

const placeOf = (...names: Array<string | undefined>): string => names.join(' ')

class Cluster {
  database!: Database
  #index = 0

  static async start (operations: Operation[]): Promise<Cluster> {
    const cluster = Object.assign(new Cluster(), { database: await Database.open(new MemoryStore()) })
    for (const draft of [{ kind: 'bootstrap', clusterId: 'a' } as const, version4]) await cluster.#apply(draft)
    for (const operation of operations) assert.equal(await cluster.write([operation]), 'ok')
    return cluster
  }

  write (then: Operation[]): Promise<string> {
    return this.#apply({ kind: 'write', compare: [], then })
  }

  /** Makes one write for each wish that is possible, and returns their operations. */
  async grant (wishes: Wish[]): Promise<Operation[]> {
    const made: Operation[] = []
    for (const each of wishes) {
      for (const operation of await this.#operationsOf(each)) if (await this.write([operation]) === 'ok') made.push(operation)
    }
    return made
  }

  async values (): Promise<Values> {
    const { catalog, store } = this.database
    const values: Values = new Map()
    for (const tenant of catalog.tenants()) {
      for (const { collection: { name } } of effectiveCollections(catalog, tenant)) {
        for await (const { key, data, from } of effectiveValues(store, sourcesOf(catalog, tenant, name))) {
          values.set(placeOf(tenant.name, name, key), { data: data.toString(), from })
        }
      }
    }
    return values
  }

  /** Returns the data as `apply` reads it. */
  async tree (): Promise<Tree> {
    const tree = new Tree()
    for (const { name, ring, collections } of this.database.catalog.tenants()) {
      tree.set(name, new Map())
      if (ring) tree.rings.add(name)
      for (const row of collections.values()) {
        const values = new Map()
        for await (const value of currentValues(this.database.store, idsOf(row))) values.set(value.key, value)
        tree.get(name)!.set(row.name, { values, shared: row.shared === true, schemas: new Map() })
      }
    }
    return tree
  }

  async #operationsOf ({ type, tenant, collection, key, value, isOn }: Wish): Promise<Operation[]> {
    const place = { tenant, collection }
    if (type === 'put') return [{ type, ...place, key, data: Buffer.from(value) }]
    if (type === 'delete') return [{ type, ...place, key }]
    if (type === 'collection-create') return [{ type, ...place }]
    if (type === 'tenant-create') return [{ type, tenant, ...isOn && parentOf(tenant) !== '' && { ring: true } }]
    if (type === 'share') {
      const data = encodeCollectionUpdate({ shared: isOn })
      return [{ type: 'collection-create', ...place }, { type: 'collection-update', ...place, data }]
    }
    if (tenant === 'a' && type === 'tenant-delete') return []
    const deletion = { type, tenant, ...type === 'collection-delete' && { collection }, recursive: true }
    const { changes } = await planProposalContent(this.database, { then: [deletion] })
    return changes.map(({ before, inherited, inheritedFrom, data, ...operation }) => operation)
  }

  async #apply (draft: CommandDraft): Promise<string> {
    const command = { ...draft, timestamp: 1000 + this.#index } as Command
    const [outcome] = await this.database.apply([{ index: ++this.#index, term: 1, command }])
    return outcome!.ok ? 'ok' : outcome!.code
  }
}

/** Returns a cluster with a random tree, a write that fits it, and a second cluster that has made this write. */
async function prepare (history: Wish[], wishes: Wish[], ...last: Operation[]) {
  const start: Operation[] = [
    ...['a', 'a/b'].map((tenant) => ({ type: 'tenant-create' as const, tenant })), { type: 'collection-create', tenant: 'a', collection: 'env' },
    { type: 'put', tenant: 'a', collection: 'env', key: 'y', data: Buffer.from('1') },
  ]
  const scratch = await Cluster.start(start)
  const past = [...start, ...await scratch.grant(history)]
  const then = [...await scratch.grant(wishes), ...last]
  const [now, later] = [await Cluster.start(past), await Cluster.start(past)]
  fc.pre(then.length > 0 && await later.write(then) === 'ok')
  const content = await planProposalContent(now.database, { then })
  return { now, later, content, before: await now.values(), after: await later.values() }
}

test('reviews and trials predict the effective values after a write', async (t) => {
  await holds(t, fc.asyncProperty(...writes, async (history, wishes) => {
    const { now: { database }, content, before, after } = await prepare(history, wishes)
    const actual = new Map([...new Set([...before.keys(), ...after.keys()])].flatMap((place) => {
      const [old, next] = [before.get(place), after.get(place)]
      return old?.data === next?.data ? [] : [[place, [old?.data, next?.data, next?.from]] as const]
    }))

    const reach = await readProposalReach(database, content, () => true)
    const { differences, hasMoreDifferences, reaches, overriddenBy } = reach
    const predicted = differences.flatMap(({ collection, tenants, keys }) => tenants.flatMap((tenant) => (
      keys.map(({ key, beforeJson, afterJson, from }) => (
        [placeOf(tenant, collection, key), [beforeJson, afterJson, from]] as const)))))
    assert.deepEqual(new Map(predicted), actual)
    assert.deepEqual([predicted.length, hasMoreDifferences], [actual.size, false])

    const changed = new Set(content.changes.map(({ tenant }) => tenant))
    for (const place of actual.keys()) assert.ok([reaches, changed].some((set) => set.has(place.split(' ')[0]!)), place)
    for (const tenant of overriddenBy) {
      const isHidden = content.changes.some(({ tenant: above, collection, key }) => ['x', 'y'].some((each) => (
        (key ?? each) === each && after.get(placeOf(tenant, collection, each))?.from.startsWith(`${above}/`))))
      assert.ok(isHidden || changed.has(tenant), `${tenant} overrides nothing`)
    }

    const tried = new Map([...before].map(([place, { data }]) => [place, data]))
    for (const reader of database.catalog.tenants()) {
      const trial = await readDifferences(database, [new PendingWrite(content)], reader, true, Infinity)
      for (const { collection, key, data } of trial!) {
        if (data !== undefined) tried.set(placeOf(reader.name, collection, key), data)
        else for (const each of key ?? ['x', 'y']) tried.delete(placeOf(reader.name, collection, each))
      }
    }
    const existing = [...after].filter(([place]) => database.catalog.tenantByName(place.split(' ')[0]!) !== null)
    assert.deepEqual(tried, new Map(existing.map(([place, { data }]) => [place, data])))
  }), { numRuns: 200, unbiased: true })
})

test('dry runs and the plans of apply predict the tenants that get a key', async (t) => {
  await holds(t, fc.asyncProperty(...writes, async (history, wishes) => {
    const put: Operation = { type: 'put', tenant: 'a', collection: 'env', key: 'x', data: Buffer.from('"new"') }
    const { now, later, content, after } = await prepare(history, wishes, put)
    const { catalog } = later.database
    const wasShared = now.database.catalog.tenantByName('a')!.collections.get('env')?.shared
    // Both list the tenants that lose the key when the sharing ends.
    fc.pre(wasShared !== true || catalog.tenantByName('a')!.collections.get('env')!.shared === true)
    const descendants = [...catalog.tenants()].slice(1)
    const reaches = descendants.map(({ name }) => name).filter((name) => after.get(placeOf(name, 'env', 'x'))?.from === 'a')
    const overriddenBy: string[] = []
    for (const tenant of descendants) {
      const { from, overrides } = await readNewestEffectiveValue(later.database, sourcesOf(catalog, tenant, 'env'), 'x') ?? {}
      if (from === tenant.name && overrides === 'a') overriddenBy.push(from)
    }

    const top = now.database.catalog.tenantByName('a')!
    const { keys: [listed] } = await readReach(now.database, top, 'env', ['x'], new PendingWrite(content))
    assert.deepEqual([listed!.reaches.sort(), listed!.overriddenBy.sort()], [reaches.sort(), overriddenBy.sort()])

    const [current, wanted] = [await now.tree(), await later.tree()]
    // `apply` refuses to turn a tenant into a ring.
    const common = [...wanted.keys()].filter((name) => current.has(name))
    if (common.some((name) => current.rings.has(name) !== wanted.rings.has(name))) return
    const { changes } = planChanges(wanted, current, { deletes: true, parents: [] })
    const planned = reachOf(changes, current).keys.find(({ tenant, collection, key }) => placeOf(tenant, collection, key) === 'a env x')
    assert.deepEqual([planned?.reaches ?? [], planned?.overriddenBy ?? []], [reaches, overriddenBy])
  }), { numRuns: 100, unbiased: true })
})

test('marks a result that exceeds a limit, and omits the tenants that the caller cannot read', async (t) => {
  const place = { tenant: 'a', collection: 'env' }
  const { database } = await Cluster.start([
    { type: 'tenant-create', tenant: 'a' }, { type: 'collection-create', ...place },
    ...['x', 'y'].map((key) => ({ type: 'put' as const, ...place, key, data: Buffer.from('1') })),
  ])
  const content = await planProposalContent(database, { then: [{ type: 'tenant-create', tenant: 'a/ring', ring: true }] })
  const ample = { visits: 100, reads: 100, readBytes: 100, listedBytes: 1000 }
  const read = async (limits: object, canRead = (_: string) => true) => {
    const reach = await readProposalReach(database, content, canRead, { ...ample, ...limits })
    return [reach.differences[0]?.keys.length, reach.isTruncated, reach.hasMoreDifferences]
  }
  t.strictSame(await read({}), [2, false, false])
  t.strictSame(await read({ listedBytes: 300 }), [1, false, true])
  t.strictSame(await read({ reads: 0 }), [1, true, true])
  t.strictSame(await read({ readBytes: 0 }), [1, true, true])
  t.strictSame(await read({ visits: -1 }), [undefined, true, true])
  t.strictSame(await read({}, (tenant) => tenant === 'a/ring'), [undefined, false, false], 'a new ring reveals nothing of its parent')
})
