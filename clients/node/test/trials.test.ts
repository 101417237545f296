import { deepStrictEqual } from 'node:assert'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { matches } from '../../../test/support/matches.ts'
import { Random } from '../../../test/support/random.ts'
import { seed } from '../../../test/support/seed.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { problem } from '../../contract/fault-proxy.ts'
import type { Report } from '../src/consumer.ts'
import { Copy } from '../src/copy.ts'
import { CopyFile } from '../src/disk/copy-file.ts'
import { openReplica, type Replica, type ReplicaOptions, type View } from '../src/index.ts'
import { Trial } from '../src/trial.ts'
import { Update } from '../src/update.ts'

const timestamp = '2026-12-29T10:00:00.000Z'

interface Line {
  type: string
  collection: string
  key?: string
  data?: unknown
}

const put = (key: string, data: unknown): Line => ({ type: 'put', collection: 'settings', key, data })

/** Responds like a node with one tenant, but sends the trials that a test chooses. */
class ScriptedNode {
  readonly reports: Report[] = []
  announcement = ''
  isForbidden = false
  replica!: Replica
  readonly #lines = [{ revision: 1, timestamp, ...put('first', 1) }]
  readonly #streams = new Set<ServerResponse>()
  #trial: object[] = []
  #revision = 1

  static async open (t: Test, options: Partial<ReplicaOptions> = {}): Promise<ScriptedNode> {
    const node = new ScriptedNode()
    const server = createServer(async (request, response) => {
      const { pathname, searchParams } = new URL(request.url!, 'http://127.0.0.1')
      if (node.isForbidden) return problem(403, 'FORBIDDEN', '')({ request, response, target: '' })
      if (pathname.endsWith('/consumers')) await json(request).then((body) => node.reports.push(body as Report), () => {})
      if (!pathname.endsWith('/changes')) return response.end('{"id":"1"}')
      node.announcement = String(request.headers['changewell-trials'])
      const since = Number(searchParams.get('since'))
      node.#write(response, [...node.#trial, ...node.#lines.filter(({ revision }) => revision > since)])
      node.#streams.add(response)
    }).listen(0, '127.0.0.1')
    await new Promise((resolve) => { server.once('listening', resolve) })
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    node.replica = await openReplica({ url, tenant: 'acme', ...options })
    t.teardown(async () => {
      await node.replica.close()
      server.close()
      server.closeAllConnections()
    })
    return node
  }

  /** Sends a step, and returns its revision. Without an id, the trial stays. */
  send (changes: Line[], id?: string | null, tried: Line[] = []): number {
    const lines = changes.map((change) => ({ revision: ++this.#revision, timestamp, ...change }))
    this.#lines.push(...lines)
    this.#revision++
    const triedLines = tried.map((line) => ({ revision: 999, timestamp, ...line }))
    if (id !== undefined) this.#trial = [{ trial: { id, changes: tried.length } }, ...triedLines]
    for (const stream of this.#streams) this.#write(stream, [...id === undefined ? [] : this.#trial, ...lines])
    return this.#revision
  }

  async apply (...step: Parameters<ScriptedNode['send']>): Promise<number> {
    const revision = this.send(...step)
    await this.replica.reached(revision)
    return revision
  }

  disconnect (): void {
    for (const stream of this.#streams) stream.destroy()
    this.#streams.clear()
  }

  async reported (condition: (report: Report) => boolean): Promise<Report> {
    await waitFor(() => this.reports.length > 0 && condition(this.reports.at(-1)!), String(condition))
    return this.reports.at(-1)!
  }

  #write (stream: ServerResponse, lines: object[]): void {
    const progress = { progress: { lastRevision: this.#revision, atEnd: true } }
    stream.write([...lines, progress].map((line) => `${JSON.stringify(line)}\n`).join(''))
  }
}

function contentOf (view: View): object {
  return { trial: view.trial, ...view.collection('settings').toJSON() }
}

t.test('shows the trial in views and events, but not in the committed view', async (t) => {
  const node = await ScriptedNode.open(t)
  const { replica } = node
  const events: unknown[] = []
  replica.on('change', () => events.push('change'))
  replica.on('trial', (id) => events.push([id, replica.view().trial]))
  const revision = await node.apply([put('second', 2)], 'a', [put('first', 2)])
  t.strictSame(contentOf(replica.view()), { trial: 'a', first: 2, second: 2 })
  t.strictSame(contentOf(replica.committedView()), { trial: null, first: 1, second: 2 })
  t.equal(replica.committedView().revision, revision)
  await node.apply([put('first', 2)], null)
  t.strictSame(contentOf(replica.committedView()), contentOf(replica.view()))
  t.strictSame(events, ['change', ['a', 'a'], [null, null]])
})

t.test('validates a rejected trial only once, and reports it until the node sends another', async (t) => {
  const validated: Array<string | null> = []
  const validate = (view: View): boolean => validated.push(view.trial) > 0 && view.collection('settings').get('port') !== 0
  const node = await ScriptedNode.open(t, { validate })
  await node.apply([], 'a', [put('first', 2)])
  const rejectedRevision = await node.apply([], 'a,b', [put('first', 2), put('port', 0)])
  node.disconnect()
  const revision = await node.apply([put('second', 2)])
  t.strictSame(validated, [null, 'a', 'a,b', 'a', 'a'])
  t.strictSame(contentOf(node.replica.view()), { trial: 'a', first: 2, second: 2 })
  matches(t, await node.reported((report) => report.revision === revision), {
    trial: 'a', rejected: { revision: rejectedRevision, trial: 'a,b' },
  })
  await node.apply([], 'a', [put('first', 2)])
  t.equal((await node.reported(({ rejected }) => rejected === undefined)).trial, 'a')
})

t.test('drops its trial if a committed write is valid only without it', async (t) => {
  const validate = (view: View): boolean => view.collection('settings').size < 3
  const node = await ScriptedNode.open(t, { validate })
  await node.apply([], 'a', [put('tried', 1)])
  const revision = await node.apply([put('second', 2)])
  t.strictSame(contentOf(node.replica.view()), { trial: null, first: 1, second: 2 })
  const { trial, rejected } = await node.reported((report) => report.revision === revision)
  t.strictSame([trial, rejected?.trial], [undefined, 'a'])
})

t.test('holds back committed changes and the trial if no state is valid', async (t) => {
  const validate = (view: View): boolean => view.collection('settings').get('port') !== 0
  const node = await ScriptedNode.open(t, { validate })
  const accepted = await node.apply([], 'a', [put('first', 2)])
  const revision = node.send([put('port', 0)], 'b', [put('first', 3)])
  matches(t, await node.reported(({ rejected }) => rejected !== undefined), {
    revision: accepted, trial: 'a', rejected: { revision, trial: 'b' },
  })
  t.equal(node.replica.status.state, 'stale')
  t.strictSame(contentOf(node.replica.view()), { trial: 'a', first: 2 })
  await node.apply([put('port', 80)])
  t.strictSame(contentOf(node.replica.view()), { trial: 'b', first: 3, port: 80 })
})

t.test('never confirms a trial whose listener has failed, while a loop is busy', async (t) => {
  const node = await ScriptedNode.open(t)
  node.replica.on('change', ({ changes }) => { if (changes[0]!.value === 'bad') throw new Error('cannot apply bad') })
  await node.apply([], 'a', [put('first', 'bad')])
  await node.reported(({ rejected }) => rejected !== undefined)
  // This loop never finishes its step.
  node.replica.changes()[Symbol.asyncIterator]()
  await node.apply([], null)
  t.equal((await node.reported(({ rejected }) => rejected === undefined)).trial, undefined)
})

t.test('ends the trial when it clears the copy', async (t) => {
  const node = await ScriptedNode.open(t, { onForbidden: 'clear' })
  await node.apply([], 'a', [put('tried', 1)])
  const ids: unknown[] = []
  node.replica.on('trial', (id) => ids.push(id))
  node.isForbidden = true
  node.disconnect()
  await waitFor(() => ids.length > 0, 'the end of the trial')
  t.strictSame(ids, [null])
  for (const view of [node.replica.view(), node.replica.committedView()]) t.strictSame(contentOf(view), { trial: null })
})

t.test('announces the names of its reports, even with an unpaired surrogate', async (t) => {
  const node = await ScriptedNode.open(t, { consumer: { name: 'a&b \ud800', instance: 'ü+1' } })
  const { name, instance } = await node.reported(() => true)
  t.strictSame([name, instance], ['a&b \ufffd', 'ü+1'])
  matches(t, Object.fromEntries(new URLSearchParams(node.announcement)), { id: /^[\da-f-]{36}$/, name, instance })
})

/** The text of each key, by collection. */
type Model = Map<string, Map<string, string>>

function applyLines (model: Model, lines: Line[]): Model {
  for (const { type, collection, key, data } of lines) {
    if (type === 'collection-delete') model.delete(collection)
    else if (type === 'delete') model.get(collection)?.delete(key!)
    else if (type === 'collection-create') model.set(collection, new Map())
    else model.set(collection, (model.get(collection) ?? new Map()).set(key, JSON.stringify(data)))
  }
  return model
}

function fill<Target extends Update | Trial> (target: Target, lines: Line[], revision: number): Target {
  for (const { data = null, ...head } of lines) {
    const bytes = Buffer.from(JSON.stringify(data))
    target.add({ revision, timestamp, ...head }, { bytes, start: 0, end: bytes.length })
  }
  return target
}

function modelOf (collections: ReturnType<Copy['sortedCollections']>): Model {
  return new Map([...collections].map(([name, sorted]) => (
    [name, new Map(Array.from(sorted.values(), ({ key, text }) => [key, text]))])))
}

t.test('keeps random trials apart from the committed data, also while it rewrites the file', async (t) => {
  const random = new Random(seed)
  const tenant = { clusterId: 'c1', id: '1', name: 'acme' }
  // A few values fill a block of the file, so a rewrite lasts for several steps.
  const values = ['x', 'y'].map((letter) => letter.repeat(20_000))
  function randomLines (model: Model): Line[] {
    const state = structuredClone(model)
    return Array.from({ length: random.below(5) }).flatMap(() => {
      const place = { collection: random.pick(['a', 'b']), key: `key-${random.below(12)}` }
      const type = state.has(place.collection) ? random.weighted([[12, 'put'], [4, 'delete'], [1, 'collection-delete']]) : ''
      const lines = [
        ...type === '' ? [{ type: 'collection-create', collection: place.collection }] : [],
        { type: type || 'put', ...place, data: random.pick(values) },
      ]
      applyLines(state, lines)
      return lines
    })
  }
  for (let round = 0; round < 30; round++) {
    const folder = tempDir(t)
    const copy = new Copy()
    const file = new CopyFile(folder, tenant.name, copy, () => {})
    const committed: Model = new Map()
    let [seen, tried, trial]: [Model, Line[], Trial | null] = [new Map(), [], null]
    for (let revision = 1; revision <= 40; revision++) {
      let lines = randomLines(committed)
      applyLines(committed, lines)
      const isReload = revision === 1 || random.percent(5)
      if (isReload) {
        lines = [...committed].flatMap(([collection, keys]) => [{ type: 'collection-create', collection },
          ...[...keys].map(([key, text]) => ({ type: 'put', collection, key, data: JSON.parse(text) }))])
      }
      if (random.percent(50)) {
        // A trial has at most one line for each key.
        const places = new Map(randomLines(committed).map((line) => [`${line.collection}/${line.key}`, line]))
        tried = [...places.values()].filter(({ type }) => type !== 'collection-create')
        trial = tried.length === 0 ? null : fill(new Trial(String(revision)), tried, 999)
      }
      const update = fill(new Update(isReload ? tenant : null), lines, revision)
      const changes = copy.apply(update, revision, trial)
      // The first save writes the complete copy.
      if (revision >= 30) file.save(update)
      const visible = applyLines(structuredClone(committed), tried)
      deepStrictEqual([modelOf(copy.sortedCollections()), modelOf(copy.committedCollections())], [visible, committed])
      for (const { collection, key, text, previous } of changes) {
        deepStrictEqual(JSON.stringify(previous), seen.get(collection)?.get(key))
        if (trial?.covers(collection, key) === true) deepStrictEqual(text === JSON.stringify(previous), false)
      }
      const told = applyLines(seen, changes.map((change) => ({ ...change.toJSON(), data: change.value })))
      for (const name of ['a', 'b']) deepStrictEqual(told.get(name) ?? new Map(), visible.get(name) ?? new Map())
      seen = visible
      if (revision >= 30) await new Promise((resolve) => setTimeout(resolve, random.below(2)))
    }
    await file.close()
    const stored = new Copy()
    const reader = new CopyFile(folder, tenant.name, stored, () => {})
    await reader.load()
    await reader.close()
    deepStrictEqual(modelOf(stored.sortedCollections()), committed)
  }
  t.pass('each state equals the model')
})
