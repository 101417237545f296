import { setImmediate } from 'node:timers/promises'
import type { Batch, Store } from '../rows/store.ts'
import { buildHistoryIndex } from '../database/history-indexing.ts'
import { encodeStoredChanges, type StoredChange } from '../rows/change.ts'
import { putChange } from '../rows/change-rows.ts'
import {
  catalogRevisionKey, collectionRowKey, expiryKey, gapKey, metaKeys, requestKey, tenantRowKey, versionKey,
} from '../rows/keys.ts'
import { encodeGap, type HistoryGap } from '../rows/history-gap.ts'
import { encodePosition, type Position } from '../rows/meta.ts'
import { encodePackedRequest } from '../rows/outcomes.ts'
import { encodeTrimmedVersion } from '../rows/versions.ts'
import type { RestoredAccess } from './access-lines.ts'
import {
  decodeLines, positionOf, type BackupChange, type BackupCollection, type BackupRequest, type BackupTenant,
} from './lines.ts'
import type { BackupHeader } from '../../formats/backup/header.ts'
import { jsonBytes } from '../../model/json/raw-json.ts'

const emptyValue = Buffer.alloc(0)

/** The objects of larger batches live long enough to make garbage collections expensive. */
const changesPerBatch = 512

/** Writes the rows of the first part. Only the tenant lists and the earlier catalogs depend on other rows. */
export class RowWriter {
  readonly #store: Store
  readonly #header: BackupHeader
  readonly #hasPast: boolean
  readonly #tenantIds = new Map<string, number>()
  readonly #gaps = new Map<number, HistoryGap>()
  #writing: Promise<void> = Promise.resolve()

  /** @param hasPast whether to build the indexes of the history */
  constructor (store: Store, header: BackupHeader, hasPast: boolean) {
    this.#hasPast = hasPast
    this.#store = store
    this.#header = header
  }

  async write (content: Buffer, others: Pick<RestoredAccess, 'add'>): Promise<void> {
    let batch = this.#store.batch()
    const changes: BackupChange[] = []
    for (const line of decodeLines(content)) {
      if ('change' in line) changes.push(line.change)
      else if ('tenant' in line) this.#tenant(batch, line.tenant)
      else if ('collection' in line) this.#collection(batch, line.collection)
      else if ('gap' in line) this.#gap(batch, line.gap)
      else if ('trimmed' in line) putTrimmed(batch, encodeStoredChanges([line.trimmed])[0]!)
      else if ('undo' in line) batch.put('history', catalogRevisionKey(line.undo.revision), jsonBytes(line.undo.mutations))
      else if ('request' in line) putRequest(batch, line.request)
      else others.add(line)
      if (changes.length < changesPerBatch) continue
      await this.#send(batch, changes.splice(0))
      batch = this.#store.batch()
    }
    await this.#send(batch, changes)
  }

  async #send (batch: Batch, changes: BackupChange[]): Promise<void> {
    // The store combines changes into blocks, and expects them in ascending order.
    changes.sort((a, b) => a.revision - b.revision)
    encodeStoredChanges(changes).forEach((change, at) => this.#change(batch, change, changes[at]!.isCurrent))
    // This write continues while the next lines are decoded.
    await this.#writing
    this.#writing = batch.write()
    this.#writing.catch(() => {})
    // The store starts the write at the end of this turn of the event loop, which is after the first call.
    await setImmediate()
    await setImmediate()
  }

  async finish (): Promise<void> {
    await this.#writing
    const position = positionOf(this.#header)
    if (this.#hasPast) position.indexedSince = await this.#buildIndexes(position)
    const batch = this.#store.batch()
    batch.put('meta', metaKeys.applied, encodePosition(position))
    await batch.write()
  }

  /** Returns the oldest revision at which values can be read. */
  async #buildIndexes (position: Position): Promise<number> {
    const since = await buildHistoryIndex({
      store: this.#store,
      position: () => position,
      gaps: () => this.#gaps,
      step: (run) => run(),
      onProgress: () => {},
      catalog: null,
    })
    return this.#header.statesSince ?? since
  }

  #tenant (batch: Batch, { id: idText, name, revision, trimmedRevision, ring }: BackupTenant): void {
    const id = Number(idText)
    const end = name.lastIndexOf('/')
    const parent = end === -1 ? 0 : this.#tenantIds.get(name.slice(0, end))!
    this.#tenantIds.set(name, id)
    const segment = name.slice(end + 1)
    batch.put('catalog', tenantRowKey(id), jsonBytes({ id, parent, segment, revision, trimmedRevision, ring }))
  }

  #collection (batch: Batch, line: BackupCollection): void {
    const { id: idText, name, tenant: tenantName, revision, continues, shared, schemas } = line
    const id = Number(idText)
    const tenant = this.#tenantIds.get(tenantName)!
    batch.put('catalog', collectionRowKey(tenant, id), jsonBytes({ id, tenant, name, revision, continues, shared, schemas }))
  }

  #gap (batch: Batch, gap: HistoryGap): void {
    const tenant = gap.tenants.at(-1)!
    this.#gaps.set(tenant, gap)
    batch.put('catalog', gapKey(tenant), encodeGap(gap))
  }

  #change (batch: Batch, change: StoredChange, isCurrent: boolean): void {
    const { revision, scope } = change
    const gap = this.#gaps.get(scope.tenants.at(-1) ?? 0)
    // A current change stays in the feed of its tenant after it was removed from the history.
    const isTrimmed = revision < this.#header.firstRevision || revision <= (gap?.until ?? 0)
    if (isCurrent) putChange(batch.list, change, ['tenant_changes', 'entries', 'catalog'])
    if (!isCurrent || !isTrimmed) putChange(batch.list, change, this.#hasPast ? ['changes', 'tags', 'history'] : ['changes', 'tags'])
    else if (this.#hasPast && scope.type === 'put' && scope.key !== null) putTrimmed(batch, change)
  }
}

function putTrimmed (batch: Batch, { revision, scope: { tenants, collection, key }, row }: StoredChange): void {
  batch.put('history', versionKey(tenants.at(-1)!, collection, key!, 0), encodeTrimmedVersion(revision, row))
}

export function putRequest (batch: Batch, { key, fingerprint, expiresAt, outcome }: BackupRequest): void {
  const request = { fingerprint: Buffer.from(fingerprint, 'hex'), expiresAt, outcome }
  batch.put('requests', requestKey(key), encodePackedRequest(request))
  batch.put('requests', expiryKey(expiresAt, key), emptyValue)
}
