import type { FastifyInstance } from 'fastify'
import t, { type Test } from 'tap'
import { startNode } from '../support/node.ts'
import { seed } from '../support/seed.ts'
import { waitFor } from '../support/wait-for.ts'
import { Random } from '../support/random.ts'
import type { HistoryChange } from '../support/database/replay.ts'
import { StreamReader } from './stream-reader.ts'
import { collections, prepare, tenants, writeMany } from './random-writes.ts'

const settings = { feedTailBytesMax: 64 * 1024, streamHeartbeatSeconds: 1 }
const writers = 4
const writesEach = 100

t.test('builds the current state of a tenant from its feed, during and after the writes', async (t) => {
  const random = new Random(seed)
  const { app, url } = await startNode(t, settings)
  await prepare(app)
  const copies = tenants.flatMap((tenant) => {
    const path = `${url}/tenants/${encodeURIComponent(tenant)}/changes`
    return [
      { what: 'pages', tenant, path, copy: new Copy(), follow: pollInto },
      { what: 'a stream', tenant, path, copy: new Copy(), follow: streamInto.bind(null, t) }
    ]
  })
  const writing = write(app, random)
  const end = writing.then(() => app.database.revision)
  const early = copies.map(({ copy, path, follow }) => follow(path, copy, end))
  await Promise.all([...early, writing])
  const late = copies.map(({ tenant, path }) => ({ what: 'pages from the end', tenant, path, copy: new Copy() }))
  await Promise.all(late.map(({ path, copy }) => pollInto(path, copy, end)))

  for (const { what, tenant, copy } of [...copies, ...late]) {
    t.strictSame(copy.held(tenant), await heldBy(app, tenant), `${tenant}: ${what}, ${copy.seen} changes`)
  }
})

t.test('builds the current state from pages with distinct=key', async (t) => {
  const random = new Random(seed)
  const { app, url } = await startNode(t, settings)
  await prepare(app)
  const writing = write(app, random)
  const copy = new Copy()
  await pollInto(`${url}/changes?distinct=key`, copy, writing.then(() => app.database.revision))
  for (const tenant of tenants) t.strictSame(copy.held(tenant), await heldBy(app, tenant), tenant)
  t.ok(copy.seen < app.database.revision, `received ${copy.seen} of ${app.database.revision} changes`)
})

/** Keys and values, built from the changes of a feed. */
class Copy {
  seen = 0
  #revision = 0
  /** Values by tenant, collection and key. */
  readonly #held = new Map<string, Map<string, Map<string, unknown>>>()

  apply ({ revision, type, tenant = '', collection = '', key, data }: HistoryChange): void {
    if (revision <= this.#revision) throw new Error(`found revision ${revision} after ${this.#revision}`)
    this.#revision = revision
    this.seen++
    if (type === 'collection-delete') this.#held.get(tenant)?.delete(collection)
    if (type === 'tenant-delete') this.#held.delete(tenant)
    if (key === undefined) return
    const keys = at(at(this.#held, tenant), collection)
    if (type === 'put') keys.set(key, data)
    else keys.delete(key)
  }

  held (tenant: string): object {
    return shown([...this.#held.get(tenant) ?? []].map(([name, keys]) => [name, [...keys]]))
  }
}

function write (app: FastifyInstance, random: Random): Promise<unknown> {
  return Promise.all(Array.from({ length: writers }, () => writeMany(app, new Random(random.below(1e9)), writesEach)))
}

async function pollInto (url: string, copy: Copy, end: Promise<number>): Promise<void> {
  let last = Infinity
  void end.then((revision) => { last = revision })
  for (let since = 0; since < last;) {
    const target = new URL(url)
    target.searchParams.set('since', String(since))
    target.searchParams.set('limit', '50')
    target.searchParams.set('block', '1')
    const page = await (await fetch(target)).json() as { changes: HistoryChange[], lastRevision: number }
    for (const change of page.changes) copy.apply(change)
    since = page.lastRevision
  }
}

/**
 * Applies the changes of a stream until the stream reaches the revision `end`. If the last change belongs to another
 * tenant, the stream reports the revision `end` in a heartbeat.
 */
async function streamInto (t: Test, url: string, copy: Copy, end: Promise<number>): Promise<void> {
  const reader = await StreamReader.open(t, url, { framing: 'sse', since: 0, onChange: (change) => copy.apply(change) })
  const last = await end
  await waitFor(() => Number(reader.lastEventId) >= last, `the stream to reach ${last}`, 60)
  reader.close()
}

async function heldBy (app: FastifyInstance, tenant: string): Promise<object> {
  const held: Array<[string, Array<[string, unknown]>]> = []
  for (const name of collections) {
    const response = await app.inject(`/tenants/${encodeURIComponent(tenant)}/collections/${name}/keys`)
    const { keys } = response.json<{ keys: Array<{ key: string, data: unknown }> }>()
    held.push([name, keys.map(({ key, data }) => [key, data])])
  }
  return shown(held)
}

/** Returns the keys by collection. Omits empty collections, because `Copy` ignores the creation of collections. */
function shown (held: Array<[string, Array<[string, unknown]>]>): object {
  const withKeys = held.filter(([, keys]) => keys.length > 0)
  return Object.fromEntries(withKeys.map(([name, keys]) => [name, keys.sort(([a], [b]) => a < b ? -1 : 1)]))
}

function at<Value> (map: Map<string, Map<string, Value>>, name: string): Map<string, Value> {
  const found = map.get(name) ?? new Map<string, Value>()
  map.set(name, found)
  return found
}
