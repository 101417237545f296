import assert from 'node:assert/strict'
import { test, type Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import type { Operation } from '../../model/types.ts'
import { readExpiringKeys } from '../../storage/read/expiry.ts'
import { bearer, files } from '../auth/files.ts'
import { startNode, type ApiResponse, type TestNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seeds } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { Model } from './model.ts'
import { assertEffective, assertNoneMissing, Reader, type World } from './reader.ts'

const steps = 150

const segments = ['x', 'y']
const collections = ['c', 'd']
const keys = ['k', 'ka', 'l']
const depths = [1, 2, 3, 4]

const readerKinds = [
  { feed: 'history', limit: 3, isFiltered: false },
  { feed: 'history', limit: null, isFiltered: false },
  { feed: 'history', limit: 100, isFiltered: true },
  { feed: 'history', limit: null, isFiltered: true },
  { feed: 'tenant', limit: 2, isFiltered: false },
  { feed: 'tenant', limit: null, isFiltered: false },
] as const

function namesAt (depth: number): string[] {
  return depth === 1 ? segments : namesAt(depth - 1).flatMap((parent) => segments.map((segment) => `${parent}/${segment}`))
}

/** Each user can read all tenants at one depth, so a rename never ends the access. */
const identities = {
  admin: { read: ['*'], write: ['*'], admin: true },
  ...Object.fromEntries(depths.map((depth) => [`depth${depth}`, { read: namesAt(depth) }])),
}
const admin = bearer('admin')

class Run implements World {
  readonly model = new Model()
  readonly #t: Test
  readonly #config: Partial<Config>
  readonly #random: Random
  readonly count: World['count']
  #node!: TestNode
  readonly #readers: Reader[] = []
  #trimmed = 0
  #values = 0

  constructor (t: Test, config: Partial<Config>, seed: number, count: World['count']) {
    this.#t = t
    this.#config = config
    this.#random = new Random(seed)
    this.count = count
  }

  readonly url = (): string => this.#node.url
  readonly trimmed = (): number => this.#trimmed

  credentials (tenant: number): Record<string, string> {
    return bearer(`depth${this.model.changes[tenant - 1]!.tenant.split('/').length}`)
  }

  get (tenant: number, path: string): Promise<ApiResponse> {
    return this.#node.get(path, this.credentials(tenant))
  }

  async catchUp (): Promise<void> {
    while (this.model.revision < this.#node.app.database.revision) {
      const { body } = await this.#node.get(`/changes?since=${this.model.revision}`, admin)
      for (const change of body.changes) if (change.revision > this.model.revision) this.model.add(change)
    }
  }

  async run (): Promise<void> {
    const random = this.#random
    await this.#start()
    await this.#propose([{ type: 'tenant-create', tenant: 'x' }])
    for (const tenant of ['x/x', 'x/x/x']) await this.#propose([this.#childCreation(tenant)])
    for (let step = 0; step < steps; step++) {
      await this.catchUp()
      this.#addReaders()
      // Reads race with the writes.
      const readers = this.#readers.filter(() => random.chance(0.5))
      await Promise.all([this.#write(), this.#checkReads(), ...readers.map((reader) => reader.step())])
      await this.catchUp()
      await random.weighted<() => Promise<void> | void>([
        [70, () => {}], [15, () => this.#checkFeedFromAnywhere()], [8, () => this.#finishReaders()],
        [4, () => this.#trim()], [1, () => this.#restart()],
      ])()
    }
    await this.#finishReaders()
  }

  close (): void {
    for (const reader of this.#readers) reader.close()
  }

  async #start (): Promise<void> {
    this.#node = await startNode(this.#t, this.#config)
    await waitFor(() => this.#node.app.database.clusterVersion >= 3, 'cluster version 3')
  }

  async #restart (): Promise<void> {
    this.close()
    await this.#node.app.close()
    await this.#start()
  }

  /** Keeps one reader of each kind, and replaces some of them. */
  #addReaders (): void {
    const random = this.#random
    readerKinds.forEach(({ feed, limit, isFiltered }, at) => {
      const collection = isFiltered ? random.pick(collections) : undefined
      const key = isFiltered && random.chance(0.5) ? random.pick(keys) : undefined
      const options = { tenant: this.#descendant(), feed, limit, collection, key }
      if (!random.chance(0.02) && this.#readers[at]?.isGone === false) return
      this.#readers[at]?.close()
      this.#readers[at] = new Reader(this, options)
    })
  }

  /** Prefers tenants with many ancestors. */
  #descendant (revision?: number): number {
    return this.#random.weighted(this.model.tenants(revision).map(({ id, name }) => [name.length ** 2, id]))
  }

  async #finishReaders (): Promise<void> {
    await Promise.all(this.#readers.map((reader) => reader.finish()))
  }

  async #propose (then: Operation[]): Promise<void> {
    await this.#node.app.raft.propose({ kind: 'write', compare: [], then, author: 'ann' })
  }

  async #write (): Promise<void> {
    const random = this.#random
    if (random.chance(0.05)) {
      const revision = random.between(Math.max(3, this.model.revision - 30), this.model.revision)
      const { name } = random.pick(this.model.tenants(revision))
      await this.#node.post(`/tenants/${encodeURIComponent(name)}/revert`, { revision }, admin)
      return
    }
    if (random.chance(0.1)) return await this.#expire()
    const writes = Array.from({ length: random.between(1, 3) }, () => (
      Array.from({ length: random.pick([1, 1, 2, 4]) }, () => this.#operation())))
    await Promise.all(writes.map((then) => this.#propose(then)))
  }

  /** Ends the oldest values with a TTL, without waiting for their deadlines. */
  async #expire (): Promise<void> {
    const { raft, database: { store, applied: { term }, expiryClock: clock } } = this.#node.app
    await raft.propose({ kind: 'expiry', term, clock, keys: await readExpiringKeys(store, 0, 2), ended: [], renewed: [] })
  }

  #childCreation (tenant: string): Operation {
    return { type: 'tenant-create', tenant, ...this.#random.chance(0.5) && { ring: true } }
  }

  #operation (): Operation {
    const random = this.#random
    const { name: tenant, collections: own } = random.pick(this.model.tenants())
    const collection = random.weighted([[3, 'c'], [1, 'd']])
    const existing = own.get(collection)
    const place = { tenant, collection, tags: ['tag'], message: `by ${tenant}` }
    const data = Buffer.from(String(++this.#values))
    const depth = tenant.split('/').length
    const present = [...existing?.values.keys() ?? []]
    const shared = existing?.shared !== true || random.chance(0.3)
    return random.weighted<Operation>([
      [existing === undefined ? 8 : 30, { type: 'put', ...place, key: random.pick(keys), data }],
      [8, { type: 'put', ...place, key: random.pick(keys), data, ttlSeconds: 3600, keepPrevious: true }],
      [present.length * 10, { type: 'delete', ...place, key: random.pick(present) }],
      [1, { type: 'put', ...place, data }],
      [existing === undefined ? 6 : 0, { type: 'collection-create', ...place }],
      [existing === undefined ? 0 : 1, { type: 'collection-delete', ...place, recursive: true }],
      [existing === undefined ? 0 : existing.shared ? 2 : 8, { type: 'collection-update', ...place, data: encodeCollectionUpdate({ shared }) }],
      [depth < 4 && this.model.tenants().length < 5 ? 3 : 0, this.#childCreation(`${tenant}/${random.pick(segments)}`)],
      [1, { type: 'tenant-rename', tenant, name: tenant.slice(0, -1) + random.pick(segments) }],
      [depth > 1 ? 0.4 : 0, { type: 'tenant-delete', tenant, recursive: true }],
    ])
  }

  async #trim (): Promise<void> {
    const { model } = this
    const random = this.#random
    const until = model.writeEnd(Math.max(1, model.revision - random.below(20)))
    const { id } = random.pick(model.tenants())
    const revisions = model.changes.slice(0, until)
      .filter(({ revision, tenant }) => model.effective(id, revision)?.tenant === tenant)
      .map(({ revision }) => revision)
    await this.#node.app.raft.propose(random.chance(0.5) ? { kind: 'trim', firstRevision: until + 1 } : { kind: 'trim-tenants', revisions })
    this.#trimmed = Math.max(this.#trimmed, until)
  }

  /** Compares a key, a list and a snapshot with the model, now or at an earlier revision. */
  async #checkReads (): Promise<void> {
    const { model } = this
    const random = this.#random
    const earlier = random.between(Math.max(1, model.revision - 40), model.revision)
    // A trimmed change does not say where its write ends.
    const past = random.chance(0.5) ? null : earlier <= this.#trimmed ? model.writeEnd(earlier) : earlier
    const tenant = this.#descendant(past ?? undefined)
    const [collection, key, prefix, after, limit] = [
      random.pick(collections), random.pick(keys), random.pick(['', 'k']), random.pick(['', 'k']), random.between(1, 3),
    ]
    const query = `inherit=true${past === null ? '' : `&revision=${past}`}`
    const base = `/tenants/${tenant}/collections/${collection}/keys`
    const start = model.revision
    const responses = await Promise.all([
      `${base}/${key}?${query}`,
      `${base}?${query}&prefix=${prefix}&after=${after}&limit=${limit}`,
      `/snapshot?tenant=${tenant}&${query}`,
    ].map((path) => this.get(tenant, path)))
    await this.catchUp()
    const revisions = past === null ? Array.from({ length: model.revision - start + 1 }, (_, at) => start + at) : [past]
    const states = revisions.map((revision) => model.effective(tenant, model.writeEnd(revision)))
    responses.forEach(({ status, body, text }, kind) => {
      if (body.code === 'REVISION_TRIMMED') return assert.ok(past! < this.#trimmed)
      // The user has no rights on the id of a deleted tenant.
      if (status === 403) return assert.equal(model.effective(tenant), null)
      const expected = states.map((state) => {
        if (state === null) return 'TENANT_NOT_FOUND'
        if (kind === 2) return state.entries.map(({ overrides, ...entry }) => entry)
        if (!state.collections.includes(collection)) return 'COLLECTION_NOT_FOUND'
        const all = state.entries.filter((entry) => entry.collection === collection)
          .map(({ collection, ...entry }) => entry)
        if (kind === 0) return all.find((entry) => entry.key === key) ?? 'KEY_NOT_FOUND'
        const listed = all.filter((entry) => entry.key.startsWith(prefix) && entry.key > after)
        return { keys: listed.slice(0, limit), next: listed.length > limit ? listed[limit - 1]!.key : null }
      }).map((each) => JSON.stringify(each))
      const found = JSON.stringify(body.code ?? (kind === 2 ? ownEntriesOf(text) : body), (name, value) => (
        name === 'timestamp' ? undefined : value))
      assert.ok(expected.includes(found), `tenant ${tenant} at ${revisions}: ${found} is not in ${expected.join('\n')}`)
      if (status === 200) this.count(past === null ? 'current read' : 'earlier read')
    })
  }

  /** A reader learns nothing more if it starts at a revision that it never received. */
  async #checkFeedFromAnywhere (): Promise<void> {
    const { model } = this
    const selection = { tenant: this.#descendant() }
    let since = this.#random.between(Math.max(this.#trimmed + 1, model.revision - 40), model.revision + 1)
    while (since < model.revision) {
      const { body } = await this.get(selection.tenant, `/changes?tenant=${selection.tenant}&inherit=true&since=${since}`)
      if (body.code === 'INHERITANCE_CHANGED') {
        assert.ok(body.revision > since && model.changesInheritance(selection.tenant, body.revision, undefined))
        since = body.revision
        continue
      }
      for (const change of body.changes) {
        assertEffective(model, selection, change, since)
        since = change.revision
      }
      assertNoneMissing(model, selection, since, body.lastRevision)
      since = body.lastRevision
    }
  }
}

/** Returns the entries of a snapshot without those of child tenants. */
function ownEntriesOf (text: string): object[] {
  const [{ dump }, ...lines] = text.trim().split('\n').map((line) => JSON.parse(line))
  return lines.filter(({ entry }) => entry?.tenant === dump.tenant).map(({ entry: { tenant, ...entry } }) => entry)
}

test('effective reads and feeds equal a model after random changes', async (t) => {
  const { config } = files(t, { tokens: Object.keys(identities), policy: { identities } })
  const counts = new Map<string, number>()
  const count = (event: string): void => { counts.set(event, (counts.get(event) ?? 0) + 1) }
  for (const seed of seeds(2)) {
    await t.test(`seed ${seed}`, async (t) => {
      // With even seeds, changes and values are read from disk, in short steps.
      const limits = seed % 2 === 0 ? { feedTailBytesMax: 1, cacheBytesMax: 0, pageScanMax: 7, pageBytesMax: 500 } : {}
      const run = new Run(t, { ...config, ...limits, snapshotsMax: 10, dataDir: tempDir(t) }, seed, count)
      await run.run().finally(() => run.close())
      t.pass('every response has exactly the effective values')
    })
  }
  t.comment(JSON.stringify([...counts]))
  const events = [
    'current read', 'earlier read', 'history pages', 'history stream', 'tenant pages', 'tenant stream', 'uncovered value',
    'INHERITANCE_CHANGED',
  ]
  t.strictSame(events.filter((event) => !counts.has(event)), [], 'each case has occurred')
})
