/* Compares the marks of `apply --git` with the data. See docs/internals/marks.md. */
import { hashOf, itemOf, keyOf, present, type ItemName } from '../../../formats/mark/item.ts'
import { isTakenBack, waitCauses, type MarkState } from '../../../formats/mark/state.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import { isWithin } from '../../../model/names.ts'
import { isRolling, type ProposalRecord } from '../../../model/proposal-record.ts'
import { idsOf, type CollectionRow, type TenantNode } from '../../rows/catalog.ts'
import type { Proposals } from '../../rows/proposals.ts'
import { isSourceOf, sourcesOf } from '../../rows/sources.ts'
import type { StoredValue } from '../../../model/types.ts'
import { readMark, readMarkedDescendants, readMarkVersion } from '../marks.ts'
import { readPastValue } from '../past-values.ts'
import { readValue } from '../values.ts'
import { readRollingItems } from './rolling-items.ts'
import {
  TenantSummaries, type CountedDatabase, type CountedKey, type TenantSummary,
} from './tenant-summaries.ts'
import { unpackMark, wantedItems, type WantedItem } from './wanted-items.ts'

export const leftOutReasons = ['taken-back', 'replaced', ...waitCauses] as const

export interface LeftOutItem extends ItemName {
  commit?: string
  reason: typeof leftOutReasons[number]
}

export interface LeftOut {
  items: LeftOutItem[]
  rollingCount: number
  gaps: string[]
  tenants?: TenantSummary[]
  countedKeys?: CountedKey[]
}

export interface LeftOutQuery {
  tenant: TenantNode
  descendants: boolean
  inherit: boolean
}

interface SearchedDatabase extends CountedDatabase {
  readonly proposals: Proposals
  betweenBatches: <Result>(read: () => Result) => Promise<Result>
}

/** Null if the cluster agrees with Git. */
type Finding = LeftOutItem | 'rolling' | null

/** For one search. */
export const leftOutLimits = {
  items: 1000,
  /** The unpacked size of all marks. */
  markBytes: 12 * 1024 * 1024,
  /** A smaller mark also counts this size. */
  markBytesMin: 16 * 1024,
  /** The size of the compared values, schemas and rollouts. */
  dataBytes: 64 * 1024 * 1024,
}

const prefetchCount = 32

const gapTexts = {
  unreadable: 'A mark of apply --git is too large, or has an unknown format.',
  tooMuch: 'The marks or the values are too large to compare them all.',
  tooMany: `The list ends after ${leftOutLimits.items} items.`,
}

/** Finds the items whose content in the cluster differs from the content that Git wants. */
export class LeftOutSearch {
  readonly #database: SearchedDatabase
  readonly #query: LeftOutQuery
  /** The name of the node changes with a rename. */
  readonly #name: string
  readonly #slices = new Slices()
  readonly #gaps = new Set<string>()
  /** By the result of `keyOf`. */
  readonly #items = new Map<string, LeftOutItem>()
  readonly #markedIds = new Set<string>()
  /** By tenant. */
  readonly #rollingCounts = new Map<string, number>()
  #markBytes = 0
  #dataBytes = 0

  constructor (database: SearchedDatabase, query: LeftOutQuery) {
    this.#database = database
    this.#query = query
    this.#name = query.tenant.name
  }

  async run (): Promise<LeftOut> {
    const tenant = this.#name
    const line = tenant.split('/').map((_, at, segments) => segments.slice(0, at + 1).join('/'))
    const below = this.#query.descendants
      ? await readMarkedDescendants(this.#database.store, { tenant, kind: 'git' })
      : []
    // From the top down, so that the marks of a descendant cannot use up the limits first.
    for (const top of [...line, ...below]) {
      if (!this.#hasRoom()) break
      await this.#add(await this.#compareMark(top))
    }
    const items = [...this.#items.values()]
    const rollingCount = [...this.#rollingCounts.values()].reduce((sum, count) => sum + count, 0)
    return { items, rollingCount, gaps: [...this.#gaps] }
  }

  /** Like `run`, and adds `tenants` and `countedKeys`. */
  async runWithSummaries (): Promise<LeftOut> {
    const view = await this.#database.store.view()
    try {
      const found = { ...await this.run(), tenants: [], countedKeys: [] }
      // With a gap, a key from Git could look added.
      if (found.gaps.length > 0 || this.#markedIds.size === 0) return found
      const marked = { ids: this.#markedIds, rollingCounts: this.#rollingCounts }
      const summaries = new TenantSummaries(this.#database, view, marked)
      const tenants = await summaries.read(this.#query.tenant, this.#query)
      if (!summaries.isComplete) return { ...found, gaps: [gapTexts.tooMuch] }
      const isGitUsed = tenants.some(({ inGit }) => inGit)
      return isGitUsed ? { ...found, tenants, countedKeys: summaries.keys } : found
    } finally {
      await view.release()
    }
  }

  /** Records a gap if the search must end. */
  #hasRoom (): boolean {
    const { markBytes, dataBytes } = leftOutLimits
    const hasRoom = this.#markBytes < markBytes && this.#dataBytes < dataBytes
    if (!hasRoom) this.#gaps.add(gapTexts.tooMuch)
    return hasRoom
  }

  /** A nearer mark wins, because a mark keeps the entries of tenants that become unmanaged. */
  async #add (findings: Map<string, Finding>): Promise<void> {
    for (const [id, finding] of findings) {
      if (this.#slices.isOver) await this.#slices.next()
      this.#items.delete(id)
      this.#markedIds.add(id)
      if (finding === 'rolling') {
        const { tenant } = itemOf(id)
        this.#rollingCounts.set(tenant, (this.#rollingCounts.get(tenant) ?? 0) + 1)
      } else if (finding !== null) {
        this.#items.set(id, finding)
      }
    }
    if (this.#items.size <= leftOutLimits.items) return
    this.#gaps.add(gapTexts.tooMany)
    const ids = [...this.#items.keys()].reverse()
    const replaced = ids.filter((id) => this.#items.get(id)!.reason === 'replaced')
    for (const id of [...replaced, ...ids]) {
      if (this.#items.size === leftOutLimits.items) break
      if (this.#slices.isOver) await this.#slices.next()
      this.#items.delete(id)
    }
  }

  /** Starts again if a job replaces the mark meanwhile, because its values would look foreign. */
  async #compareMark (top: string): Promise<Map<string, Finding>> {
    const name = { tenant: top, kind: 'git' } as const
    do {
      const { version, content } = await readMark(this.#database, name)
      if (content === null || version === 0) break
      const { state, bytes } = await unpackMark(content)
      if (state === null) this.#gaps.add(gapTexts.unreadable)
      const findings = state === null ? new Map() : await this.#compareItems(state, top)
      this.#markBytes += Math.max(bytes, leftOutLimits.markBytesMin)
      if (await readMarkVersion(this.#database.store, name) === version) return findings
    } while (this.#hasRoom())
    return new Map()
  }

  async #compareItems (state: MarkState, top: string): Promise<Map<string, Finding>> {
    // Before the values, or the changes of a rollout that ends in between would look taken back.
    const rollouts = await this.#rolloutsIn(top)
    let rolling: Map<string, string> | undefined
    const findings = new Map<string, Finding>()
    const near = await this.#nearItems(state, top)
    for (const [at, wanted] of near.entries()) {
      if (this.#slices.isOver) await this.#slices.next()
      if (!this.#hasRoom()) break
      if (at % prefetchCount === 0) await this.#prefetch(near.slice(at, at + prefetchCount))
      const item = await this.#compare(wanted, state)
      findings.set(wanted.id, item)
      if (item === null) continue
      rolling ??= await this.#readRolling(rollouts)
      // A change can wait for a rollout that writes another value.
      const isWaiting = typeof wanted.origin === 'string'
      const isRolled = isWaiting ? rolling.get(wanted.id) === wanted.hash : rolling.has(wanted.id)
      if (isRolled) findings.set(wanted.id, 'rolling')
    }
    return findings
  }

  async #nearItems (state: MarkState, top: string): Promise<WantedItem[]> {
    const near: WantedItem[] = []
    for (const wanted of wantedItems(state, top, (tenant) => this.#isNear(tenant))) {
      if (this.#slices.isOver) await this.#slices.next()
      if (wanted === null) this.#gaps.add(gapTexts.unreadable)
      else if (this.#isNear(wanted.name.tenant)) near.push(wanted)
    }
    return near
  }

  /** Reads the values that the cache lacks with one request to the store. */
  async #prefetch (items: WantedItem[]): Promise<void> {
    const { catalog, cache } = this.#database
    await Promise.all(items.map(({ name: { tenant, collection, key } }) => {
      if (key === undefined || !isWithin(tenant, this.#name)) return null
      const row = catalog.tenantByName(tenant)?.collections.get(collection!)
      return row && cache.prefetch({ ...idsOf(row), key })
    }))
  }

  async #rolloutsIn (top: string): Promise<ProposalRecord[]> {
    const database = this.#database
    const isConcerned = (tenant: string): boolean => isWithin(tenant, top) &&
      (isWithin(tenant, this.#name) || isWithin(this.#name, tenant))
    const active = await database.betweenBatches(() => [...database.proposals.active.values()])
    return active.filter((record) => isRolling(record) && record.tenants.some(isConcerned))
  }

  #readRolling (rollouts: ProposalRecord[]): Promise<Map<string, string>> {
    for (const { contentBytes } of rollouts) this.#dataBytes += contentBytes
    return readRollingItems(this.#database.store, rollouts, this.#slices)
  }

  /** Returns true if the query asks for the items of a tenant. */
  #isNear (tenant: string): boolean {
    const { descendants, inherit } = this.#query
    return tenant === this.#name || (descendants && isWithin(tenant, this.#name)) ||
      (inherit && isWithin(this.#name, tenant))
  }

  async #compare (wanted: WantedItem, state: MarkState): Promise<LeftOutItem | null> {
    const { name, hash, commit, origin } = wanted
    if (!isWithin(name.tenant, this.#name) && !await this.#isInherited(name, state)) return null
    const { content, revision } = await this.#read(name)
    this.#dataBytes += name.key === undefined ? content?.length ?? 0 : 0
    const current = hashOf(content)
    if (current === hash) return null
    const item = { ...name, ...commit !== undefined && { commit } }
    if (typeof origin === 'string') return { ...item, reason: origin }
    const [, replaced, , previousRevision = 0] = origin
    const isBack = isTakenBack(origin, current, revision) ||
      (replaced === null && await this.#pastHashOf(name, previousRevision) === current)
    return { ...item, reason: isBack ? 'taken-back' : 'replaced' }
  }

  /** A mark has no hash of a replaced secret. Returns null if the history lacks the value. */
  async #pastHashOf (name: ItemName, revision: number): Promise<string | null> {
    const { tenant, collection, key } = name
    const { catalog, store } = this.#database
    const row = catalog.tenantByName(tenant)?.collections.get(collection!)
    const isRevision = revision > 0 && Number.isSafeInteger(revision + 1)
    if (row === undefined || key === undefined || !isRevision) return null
    const past = await readPastValue(store, idsOf(row), key, revision)
    this.#dataBytes += past?.data.length ?? 0
    return past && hashOf(past.data)
  }

  /** Returns true if the item of an ancestor reaches the tenant. Its readers may see no other. */
  async #isInherited (name: ItemName, state: MarkState): Promise<boolean> {
    const { catalog } = this.#database
    const { tenant, collection, key, shared } = name
    if (shared !== undefined) return true
    if (key === undefined) return false
    const sources = sourcesOf(catalog, this.#query.tenant, collection!)
    const at = sources.findIndex((source) => source.tenant.name === tenant)
    if (at === -1) return false
    for (const nearer of sources.slice(0, at)) {
      if (await this.#readValue(nearer.collection, key) !== null) return false
    }
    // A key that only Git has can be meant for a collection that is not shared.
    const source = sources[at]!
    const sharing = keyOf({ tenant, collection: collection!, shared: true })
    const [sharingHash = ''] = state.waiting.get(sharing) ?? state.entries?.get(sharing) ?? []
    const inGit = { tenant: source.tenant.id, ...sharingHash !== '' && { shared: true as const } }
    return isSourceOf(catalog, this.#query.tenant, inGit) ||
      await this.#readValue(source.collection, key) !== null
  }

  /** Returns the permanent content of an item, like `contentIn` of the command line. */
  async #read (name: ItemName): Promise<{ content: Buffer | undefined, revision?: number }> {
    const { collection, key, pattern, shared } = name
    const tenant = this.#database.catalog.tenantByName(name.tenant)
    if (collection === undefined) return { content: tenant === null ? undefined : present }
    const row = tenant?.collections.get(collection)
    if (row === undefined) return { content: undefined }
    if (shared !== undefined) return { content: row.shared && present }
    if (pattern !== undefined) {
      return { content: bufferOf(row.schemas?.find((each) => each.pattern === pattern)?.text) }
    }
    if (key === undefined) return { content: present }
    const value = await this.#readValue(row, key)
    if (value === null) return { content: undefined }
    const { data, ttlSeconds, lease, previousJson, revision } = value
    const isTemporary = ttlSeconds !== undefined || lease !== undefined
    return { content: isTemporary ? bufferOf(previousJson) : data, revision }
  }

  async #readValue ({ tenant, id }: CollectionRow, key: string): Promise<StoredValue | null> {
    const value = await readValue(this.#database.cache, tenant, id, key)
    this.#dataBytes += (value?.data.length ?? 0) + (value?.previousJson?.length ?? 0)
    return value
  }
}

function bufferOf (text: string | undefined): Buffer | undefined {
  return text === undefined ? undefined : Buffer.from(text)
}
