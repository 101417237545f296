/*
 * Makes random writes of all kinds, and undoes random earlier ones. The model sees the data as facts: a tenant, a
 * collection, a value, a schema or sharing. A write is the difference between the facts before and after it.
 */
import assert from 'node:assert/strict'
import { test } from 'tap'
import { parentOf } from '../../model/names.ts'
import type { NewState } from '../../model/plan-note.ts'
import { currentValues } from '../../storage/read/values.ts'
import { startNode, type ApiResponse, type TestNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'

const steps = 150

/** The name of a fact starts with the name of its tenant or collection. Their own facts end with a slash. */
type Facts = Map<string, string>

interface Write {
  previous: number
  revision: number
  before: Facts
  after: Facts
  /** The facts that the write has changed. */
  changed: string[]
}

const isPlace = (fact: string): boolean => fact.endsWith('/')

async function readFacts ({ app: { database } }: TestNode): Promise<Facts> {
  const facts: Facts = new Map()
  for (const tenant of [...database.catalog.tenants()]) {
    facts.set(`${tenant.name}/`, tenant.ring === true ? 'ring' : '')
    for (const { id, name, shared, schemas = [] } of tenant.collections.values()) {
      const place = `${tenant.name}/:${name}/`
      facts.set(place, '')
      if (shared) facts.set(`${place}shared`, '')
      for (const { pattern, text } of schemas) facts.set(`${place}schema ${pattern}`, text)
      const values = currentValues(database.store, { tenant: tenant.id, collection: id })
      for await (const { key, data, ttlSeconds, previousJson } of values) {
        facts.set(`${place}key ${key}`, `${data} ${ttlSeconds} ${previousJson}`)
      }
    }
  }
  return facts
}

/** Returns the changes of an import that empties and deletes a tenant, or only its collections with one name. */
async function deletionsOf ({ app: { database } }: TestNode, top: string, only?: string): Promise<object[]> {
  const changes: object[] = []
  const { catalog } = database
  for (const { id, name: tenant, collections } of [...catalog.tenants(catalog.tenant(top) ?? undefined)]) {
    const own: object[] = []
    for (const { id: collectionId, name: collection } of collections.values()) {
      if (only !== undefined && collection !== only) continue
      const values = currentValues(database.store, { tenant: id, collection: collectionId })
      for await (const { key } of values) own.push({ type: 'delete', tenant, collection, key })
      own.push({ type: 'collection-delete', tenant, collection })
    }
    changes.unshift(...own, ...only === undefined ? [{ type: 'tenant-delete', tenant }] : [])
  }
  return changes
}

function writeAtRandom (node: TestNode, random: Random): Promise<ApiResponse> {
  const { catalog, revision } = node.app.database
  const anyTenant = (): string => random.pick([...catalog.tenants()])?.name ?? 'a'
  const anyPut = (tenant = anyTenant()): object => (
    { tenant, collection: random.pick(['c', 'd']), key: random.pick(['k', 'l', 'm']), data: random.below(1e9) })
  const tenant = anyTenant()
  const child = tenant.length > 3 || random.chance(0.2) ? random.pick(['a', 'b']) : `${tenant}/${random.pick(['a', 'b'])}`
  const path = `/tenants/${encodeURIComponent(tenant)}`
  const collection = `${path}/collections/${random.pick(['c', 'd'])}`
  const created = [{ type: 'tenant-create', tenant: child }, ...['c', 'd'].map((name) => ({ type: 'collection-create', tenant: child, collection: name }))]
  const anyUpdates = (name = tenant): object[] => [
    { shared: random.chance(0.7) },
    { pattern: random.pick(['k', '*']), schema: random.chance(0.1) ? null : { title: `${random.below(1e9)}` } },
  ].map((update) => ({ type: 'collection-update', tenant: name, collection: random.pick(['c', 'd']), ...update }))
  return random.weighted<() => Promise<ApiResponse>>([
    [2, () => node.post('/tenants', { name: child, ...child.includes('/') && { ring: true } })],
    [3, () => node.post('/imports', { changes: [...created, anyPut(child), anyPut(child)] })],
    [2, () => node.post(`${path}/collections`, { name: random.pick(['c', 'd']) })],
    [5, () => node.post('/changes', { ...anyPut(), ...random.chance(0.2) && { ttlSeconds: 3600 } })],
    [3, () => node.post('/changes', { ...anyPut(), ttlSeconds: 3600, keepPrevious: true })],
    [4, () => node.post('/changes', { changes: [anyPut(), anyPut(), anyPut()] })],
    [2, () => node.delete(`${collection}/keys/k`)],
    [2, () => node.request(random.chance(0.7) ? 'PUT' : 'DELETE', `${collection}/sharing`)],
    [2, () => node.put(`${collection}/schemas/${random.pick(['k', '*'])}`, { schema: { title: `${random.below(1e9)}` } })],
    [1, () => node.delete(`${collection}/schemas/k`)],
    [1, () => node.delete(`${collection}?recursive=true`)],
    [1, () => node.delete(`${path}?recursive=true`)],
    [1, () => node.post(`${path}/revert`, { revision: revision - random.below(Math.min(revision + 1, 20)) })],
    [5, () => node.post('/imports', { changes: [anyPut(tenant), ...anyUpdates(), ...created, ...anyUpdates(child)] })],
    [3, () => node.post('/imports', { changes: [...anyUpdates(), anyPut(tenant)] })],
    [2, async () => node.post('/imports', { changes: await deletionsOf(node, tenant, random.pick(['c', undefined])) })],
    [2, () => node.post('/promotions', { from: anyTenant(), to: tenant })],
    [6, () => rollOut(node, (parent) => [anyPut(parent), anyPut(), ...random.chance(0.5) ? anyUpdates(parent) : []])],
  ])()
}

/** The ring has no consumer, so only the last write of the rollout changes data. */
async function rollOut (node: TestNode, changesFor: (parent: string) => object[]): Promise<ApiResponse> {
  const { catalog } = node.app.database
  const ring = [...catalog.tenants()].find((tenant) => tenant.ring)
  if (ring === undefined) {
    const parent = [{ type: 'tenant-create' }, ...['c', 'd'].map((collection) => ({ type: 'collection-create', collection }))]
    const missing = catalog.tenant('a') === null ? parent.map((change) => ({ ...change, tenant: 'a' })) : []
    return node.post('/imports', { changes: [...missing, { type: 'tenant-create', tenant: 'a/r', ring: true }] })
  }
  const changes = changesFor(catalog.tenantById(ring.path.at(-2)!)!.name)
  const started = await node.post('/imports', { changes, stages: [{ ring: ring.segment, seconds: 0 }] })
  if (started.status !== 202) return started
  const finished = await node.post(`/rollouts/${started.body.id}/finish`, {})
  assert.equal(finished.status, 200, finished.text)
  return finished
}

/** @param later the facts that later writes have changed */
function checkUndo (write: Write, later: Set<string>, before: Facts, after: Facts, response: ApiResponse): void {
  const { status, text } = response
  const isReplaced = (fact: string): boolean => (
    later.has(fact) && ![write.before, write.after].some((facts) => facts.get(fact) === before.get(fact)))
  const isUntouched = !write.changed.some((own) => (
    isReplaced(own) || [...later].some((fact) => isPlace(fact) && own.startsWith(fact))))
  if (status !== 200) {
    assert.equal(status, 409, text)
    assert.ok(!isUntouched, `a conflict without a later change: ${text}`)
    return assert.deepEqual(after, before)
  }
  const hasWritten = JSON.parse(text).changes.length > 0
  const wanted = new Map(before)
  // A later write can have created another place with the same name, and facts in it.
  const isInLaterPlace = (fact: string): boolean => [...later].some((place) => isPlace(place) && fact.startsWith(place))
  // Later writes can have created a deleted place and deleted it again. Its restoration then replaces nothing.
  const stillDeleted = write.changed.filter((fact) => isPlace(fact) && write.before.has(fact) && !before.has(fact))
  for (const fact of write.changed) {
    const earlier = write.before.get(fact)
    const canConflict = !isPlace(fact) && !stillDeleted.some((place) => fact.startsWith(place))
    if (hasWritten && canConflict) assert.ok(!isReplaced(fact) || isInLaterPlace(fact), `the undo ignores a later change of ${fact}`)
    if (earlier !== undefined) wanted.set(fact, earlier)
    else if (!isPlace(fact) && !isInLaterPlace(fact)) wanted.delete(fact)
  }
  const created = write.changed.filter((fact) => isPlace(fact) && !write.before.has(fact) && !later.has(fact))
  for (const place of created.sort().reverse()) {
    if (![...wanted.keys()].some((fact) => fact !== place && fact.startsWith(place))) wanted.delete(place)
  }
  assert.deepEqual(after, wanted, text)
}

/** Returns the value that a tenant gets. The segment `new` stands for a child that does not exist yet. */
function effectiveValue (
  facts: Facts, isRing: (tenant: string) => boolean, reader: string, collection: string, key: string
): string | undefined {
  let seesAll = true
  for (let tenant = reader; tenant !== ''; tenant = parentOf(tenant)) {
    const place = `${tenant}/:${collection}/`
    const value = facts.get(`${place}key ${key}`)
    if (value !== undefined && (seesAll || facts.has(`${place}shared`))) return value.split(' ')[0]
    seesAll &&= isRing(tenant)
  }
  return undefined
}

/** Compares `newState` of a dry run with the values that the undo has really changed. Returns true if it could. */
function checkNewState (write: Write, later: Set<string>, before: Facts, after: Facts, newState?: NewState): boolean {
  const isTenant = (fact: string): boolean => isPlace(fact) && !fact.includes(':')
  // The facts do not tell a tenant from a later one with its name.
  if ([...later].some((fact) => isTenant(fact) && (write.before.has(fact) || write.after.has(fact)))) return false
  const isRing = (tenant: string): boolean => (after.get(`${tenant}/`) ?? before.get(`${tenant}/`)) === 'ring'
  const readers = [...before.keys(), ...after.keys()].filter(isTenant).flatMap((fact) => [fact.slice(0, -1), `${fact}new`])
  const hasNewValue = readers.some((reader) => ['c', 'd'].some((collection) => ['k', 'l', 'm'].some((key) => {
    const [past, now, next] = [write.before, before, after].map((facts) => (
      effectiveValue(facts, isRing, reader, collection, key)))
    return next !== now && next !== past
  })))
  if (newState?.type !== 'redo') assert.equal(newState?.type === 'value', hasNewValue, JSON.stringify(newState))
  return true
}

for (const seed of seeds(3)) {
  test(`an undo takes back one write and nothing else, seed ${seed}`, async (t) => {
    const node = await startNode(t)
    const random = new Random(seed)
    const writes: Write[] = []
    const counts = { undone: 0, refused: 0, compared: 0 }
    let facts: Facts = new Map()
    for (let step = 0; step < steps; step++) {
      const previous = node.app.database.revision
      const at = writes.length - 1 - random.below(random.pick([2, 10]))
      const undone = random.chance(0.3) ? writes[at] : undefined
      const path = undone && `/changes/${undone.revision - random.below(undone.revision - undone.previous)}/undo`
      const preview = path === undefined ? undefined : await node.post(path, { dryRun: true })
      const response = await (path === undefined ? writeAtRandom(node, random) : node.post(path, {}))
      const after = await readFacts(node)
      const { revision } = node.app.database
      if (undone !== undefined) {
        const later = new Set(writes.slice(at + 1).flatMap(({ changed }) => changed))
        checkUndo(undone, later, facts, after, response)
        if (checkNewState(undone, later, facts, after, preview!.body.newState)) counts.compared++
        counts[response.status === 200 ? 'undone' : 'refused']++
        const retry = await node.post(path!, {})
        assert.deepEqual([retry.status, node.app.database.revision], [response.status, revision], `retry: ${retry.text}`)
      }
      const names = new Set([...facts.keys(), ...after.keys()])
      const changed = [...names].filter((fact) => facts.get(fact) !== after.get(fact))
      if (revision > previous) writes.push({ previous, revision, before: facts, after, changed })
      facts = after
    }
    t.ok(counts.undone > 10 && counts.refused > 0 && counts.compared > 10, JSON.stringify(counts))
    t.ok(node.app.database.proposals.byId.size > 0, 'some writes were rollouts')
  })
}
