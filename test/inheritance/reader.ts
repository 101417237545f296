import assert from 'node:assert/strict'
import { get, type IncomingMessage } from 'node:http'
import { createInterface } from 'node:readline'
import type { ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { expiryOf, type Entry, type FeedChange, type Model } from './model.ts'

export interface World {
  model: Model
  url: () => string
  /** Returns the credentials of a user who can read the tenant, but not its ancestors. */
  credentials: (tenant: number) => Record<string, string>
  get: (tenant: number, path: string) => Promise<ApiResponse>
  /** Resolves when the model has all changes of the node. */
  catchUp: () => Promise<void>
  /** The newest revision that was trimmed. */
  trimmed: () => number
  count: (event: string) => void
}

export interface ReaderOptions {
  tenant: number
  /** The history starts with a snapshot. */
  feed: 'history' | 'tenant'
  /** Page size, or null for a stream. */
  limit: number | null
  collection?: string | undefined
  key?: string | undefined
}

/** Maintains a copy by the rules of docs/concepts/feeds.md, and compares everything that it receives with the model. */
export class Reader {
  readonly #world: World
  readonly #options: ReaderOptions
  #copy = new Map<string, Map<string, object>>()
  /** The URL of the next page, or null to start over. */
  #next: string | null = null
  #since = 0
  #startedAt = 0
  #stream: { response: IncomingMessage, lines: any[], isClosed: boolean } | null = null
  #isComplete = false
  isGone = false

  constructor (world: World, options: ReaderOptions) {
    this.#world = world
    this.#options = options
  }

  /** Reads one page, or the lines that have arrived. */
  async step (): Promise<void> {
    if (this.#next === null) return await this.#start()
    if (this.#options.limit === null) return await this.#readLines()
    const { status, body, headers } = await this.#world.get(this.#options.tenant, this.#next)
    await this.#world.catchUp()
    if (status !== 200) return this.#fail(body)
    if (this.#since === 0 && this.#options.feed === 'tenant') {
      this.#startedAt = Number(/startedAt=(\d+)/.exec(String(headers.link))?.[1] ?? body.lastRevision)
    }
    assert.ok(body.changes.length <= this.#options.limit)
    for (const change of body.changes) this.#apply(change)
    this.#advance(body)
    const link = new URL(/<(.*)>/.exec(String(headers.link))![1]!, `http://localhost${this.#next}`)
    this.#next = link.pathname + link.search
  }

  /** Reads until the copy has the newest state. */
  async finish (): Promise<void> {
    const isCurrent = (): boolean => this.isGone || (this.#next !== null && this.#isComplete &&
      JSON.stringify(this.#contents()) === JSON.stringify(this.#expected(this.#world.model.revision)))
    await waitFor(async () => {
      for (let left = this.#options.limit === null ? 1 : 50; left > 0 && !isCurrent(); left--) await this.step()
      return isCurrent()
    }, `the reader ${JSON.stringify(this.#options)}`)
  }

  close (): void {
    this.#stream?.response.destroy()
    this.#stream = null
    // A stream has no link that contains its start.
    if (this.#options.limit === null && this.#since < this.#startedAt) this.#next = null
  }

  async #start (): Promise<void> {
    const { tenant, feed } = this.#options
    this.#copy = new Map()
    this.#since = this.#startedAt = 0
    this.#isComplete = false
    if (feed === 'history') {
      const { status, body, text } = await this.#world.get(tenant, `/snapshot?tenant=${tenant}&inherit=true`)
      await this.#world.catchUp()
      if (status !== 200) return this.#fail(body)
      const [{ dump }, ...lines] = text.trim().split('\n').map((line) => JSON.parse(line))
      for (const { collection, entry } of lines) {
        if (collection?.tenant === dump.tenant) this.#copy.set(collection.name, new Map())
        if (entry?.tenant === dump.tenant) this.#copy.get(entry.collection)!.set(entry.key, copyOf(entry))
      }
      this.#since = dump.revision
      this.#advance({ lastRevision: dump.revision, atEnd: true })
    }
    this.#next = this.#path()
  }

  #path (): string {
    const { tenant, feed, limit, collection, key } = this.#options
    const filters = `${collection === undefined ? '' : `&collection=${collection}`}${key === undefined ? '' : `&key=${key}`}`
    const query = `inherit=true&since=${this.#since}&limit=${limit ?? 1}`
    return feed === 'history' ? `/changes?tenant=${tenant}&${query}${filters}` : `/tenants/${tenant}/changes?${query}`
  }

  async #readLines (): Promise<void> {
    const { tenant, feed } = this.#options
    if (this.#stream === null) {
      const headers = { accept: 'application/x-ndjson', ...this.#world.credentials(tenant) }
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get(this.#world.url() + this.#path(), { headers, agent: false }, resolve).on('error', reject)
      })
      if (this.#since === 0 && feed === 'tenant') this.#startedAt = Number(response.headers['changewell-revision'])
      const stream = this.#stream = { response, lines: [] as any[], isClosed: false as boolean }
      createInterface(response).on('error', () => {}).on('close', () => { stream.isClosed = true })
        .on('line', (line) => stream.lines.push(response.statusCode === 200 ? JSON.parse(line) : { problem: JSON.parse(line) }))
    }
    const { isClosed } = this.#stream
    const lines = this.#stream.lines.splice(0)
    await this.#world.catchUp()
    for (const line of lines) {
      if (line.problem !== undefined) return this.#fail(line.problem)
      if (line.progress === undefined) this.#apply(line)
      else this.#advance(line.progress)
    }
    if (isClosed) this.close()
  }

  #fail ({ code, revision }: { code: string, revision: number }): void {
    const { model, trimmed, count } = this.#world
    const { tenant, collection } = this.#options
    count(code)
    if (code === 'INHERITANCE_CHANGED') {
      assert.ok(revision > this.#since && (revision === model.writeEnd(revision) || revision < trimmed()))
      assert.ok(model.changesInheritance(tenant, revision, collection), `needless restart at ${revision}`)
    } else if (code === 'HISTORY_GONE') assert.ok(trimmed() > Math.max(this.#since, this.#startedAt))
    else if (model.effective(tenant) === null) this.isGone = true
    else assert.deepEqual([code, collection !== undefined], ['COLLECTION_NOT_FOUND', true])
    this.close()
    this.#next = null
  }

  #apply (change: FeedChange): void {
    const { revision, type, collection = '', key } = change
    assert.ok(revision > this.#since)
    const after = Math.max(this.#since, this.#startedAt)
    if (revision > after) assertEffective(this.#world.model, this.#options, change, after)
    else if (key !== undefined) {
      const { entries } = this.#world.model.effective(this.#options.tenant, this.#startedAt)!
      assert.deepEqual(copyOf(change as Entry), copyOf(entries.find((entry) => entry.revision === revision)!))
    }
    if (change.valueRevision !== undefined) this.#world.count('uncovered value')
    this.#since = revision
    this.#isComplete = false
    if (type === 'collection-create') this.#copy.set(collection, new Map())
    if (type === 'collection-delete') this.#copy.delete(collection)
    if (type === 'delete') this.#copy.get(collection)!.delete(key!)
    if (type === 'put' && key !== undefined) {
      this.#copy.get(collection)!.set(key, copyOf({ ...change as Entry, revision: change.valueRevision ?? revision }))
    }
  }

  #advance ({ lastRevision, atEnd }: { lastRevision: number, atEnd: boolean }): void {
    const { model, count } = this.#world
    assertNoneMissing(model, this.#options, Math.max(this.#since, this.#startedAt), lastRevision)
    this.#since = lastRevision
    this.#isComplete = atEnd
    if (!atEnd || model.effective(this.#options.tenant, lastRevision) === null) return
    assert.equal(lastRevision, model.writeEnd(lastRevision), 'the end of the feed is the end of a write')
    assert.deepEqual(this.#contents(), this.#expected(lastRevision))
    count(`${this.#options.feed} ${this.#options.limit === null ? 'stream' : 'pages'}`)
  }

  #contents (): unknown {
    const { collection, key } = this.#options
    return [...this.#copy.keys()].filter((name) => name === (collection ?? name)).sort().map((name) => (
      [name, [...this.#copy.get(name)!].filter(([each]) => each === (key ?? each)).sort(([a], [b]) => a < b ? -1 : 1)]))
  }

  #expected (revision: number): unknown {
    const { model } = this.#world
    const { tenant, collection } = this.#options
    return model.effective(tenant, revision)?.collections.filter((name) => name === (collection ?? name))
      .map((name) => [name, entriesOf(model, { ...this.#options, collection: name }, revision)
        .map((entry) => [entry.key, copyOf(entry)])])
  }
}

/** A copy keeps the names of the time of a change, so the depth stands for the source. */
function copyOf ({ from, revision, data }: Entry): object {
  return { depth: from.split('/').length, revision, data }
}

type Selection = Pick<ReaderOptions, 'tenant' | 'collection' | 'key'>

function entriesOf (model: Model, { tenant, collection, key }: Selection, revision: number): Entry[] {
  return (model.effective(tenant, revision)?.entries ?? [])
    .filter((entry) => entry.collection === (collection ?? entry.collection) && entry.key === (key ?? entry.key))
}

export function assertNoneMissing (model: Model, selection: Selection, after: number, until: number): void {
  const revisionsAt = (revision: number): number[] => (
    entriesOf(model, selection, revision).map((entry) => entry.revision))
  for (let revision = after + 1; revision <= until; revision++) {
    assert.deepEqual(revisionsAt(revision), revisionsAt(revision - 1), `change ${revision} is missing`)
  }
}

/** Checks every member of a change, and that no change since the revision `after` is missing. */
export function assertEffective (model: Model, selection: Selection, change: FeedChange, after: number): void {
  const { revision } = change
  assertNoneMissing(model, selection, after, revision - 1)
  assert.ok(!model.changesInheritance(selection.tenant, revision, selection.collection), `${JSON.stringify(change)} is a part of a restart`)
  const written = model.changes[revision - 1]!
  const { timestamp, collection, key, writeEnd } = written
  const { tenant } = model.effective(selection.tenant, revision) ?? model.effective(selection.tenant, revision - 1)!
  if (written.type === 'collection-create' && written.tenant !== tenant) {
    const { type, data, tenant: from } = written
    assert.ok(!model.effective(selection.tenant, revision - 1)!.collections.includes(collection!))
    assert.deepEqual(change, {
      revision, timestamp, type, tenant, collection, from, ...(writeEnd && { writeEnd }), data: { id: data.id },
    })
    return
  }
  if (key === undefined) {
    assert.deepEqual(change, { ...written, tenant, from: tenant })
    assert.equal(written.tenant, tenant)
    return
  }
  const [before, now] = [revision - 1, revision].map((at) => (
    entriesOf(model, selection, at).find((entry) => entry.collection === collection && entry.key === key)))
  assert.notEqual(before?.revision, now?.revision, `change ${revision} has no effect`)
  assert.deepEqual(change, {
    ...(written.tenant === tenant ? written : { revision, timestamp, collection, key, ...(writeEnd && { writeEnd }) }),
    tenant,
    ...(now === undefined ? { type: 'delete', from: before!.from } : { type: 'put', from: now.from, ...expiryOf(now), data: now.data }),
    ...(written.expired && { expired: true }),
    ...(now !== undefined && now.revision !== revision && { valueRevision: now.revision }),
  })
}
