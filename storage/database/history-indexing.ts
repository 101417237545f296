import { readU64 } from '../../lib/binary.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { isCatalogChange } from '../../model/types.ts'
import { Catalog, updatedCollection, type CollectionRow, type Mutation } from '../rows/catalog.ts'
import type { Batch, Range, Row, Store } from '../rows/store.ts'
import { dataOf, decodeChange, ringFlagOf, type Change } from '../rows/change.ts'
import { putChange } from '../rows/change-rows.ts'
import { allKeys, catalogRevisionKey, changeRange, revisionOfKey, versionKey } from '../rows/keys.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import { isLeftover } from '../rows/leftovers.ts'
import { readChanges } from '../read/history.ts'
import type { Position } from '../rows/meta.ts'
import { firstListed, lastListed, TenantLists } from '../rows/tenant-lists.ts'
import { encodeTrimmedVersion } from '../rows/versions.ts'

interface Options {
  store: Store
  position: () => Position
  gaps: () => ReadonlyMap<number, HistoryGap>
  /** Runs a step while no entries are applied. */
  step: (task: () => Promise<void>) => Promise<void>
  onProgress: (changes: number) => void
  /** Null for a restore. It has already written the versions, and no writes wait for its steps. */
  catalog: (() => Catalog) | null
}

/** Limits of each step. New writes wait for the end of a step. */
const stepRowsMax = { node: 500, restore: 4096 }
const stepBytes = 8 * 1024 * 1024

const progressMs = 5000

/**
 * Builds the indexes of the history for all changes that an earlier release or a restore has written.
 *
 * @returns the oldest revision at which values can be read. If the history was already trimmed, some older values are
 * unknown, so this is the revision at the end of the build.
 */
export async function buildHistoryIndex (
  { store, position, gaps, step, onProgress, catalog }: Options
): Promise<number> {
  const isRestore = catalog === null
  const stepRows = stepRowsMax[isRestore ? 'restore' : 'node']
  const isTrimmed = (): boolean => position().firstRevision > 1 || gaps().size > 0
  let read = 0
  let reportedAt = performance.now()
  const forEachStep = async (
    family: 'changes' | 'tenant_changes', range: Range, add: (batch: Batch, rows: Row[]) => void | Promise<void>
  ): Promise<void> => {
    let { start } = range
    for (let isDone = false; !isDone;) {
      await step(async () => {
        const rows: Row[] = []
        let bytes = 0
        for await (const chunk of store.scanChunks(family, { start, end: range.end }, { limit: stepRows })) {
          for (const row of chunk) {
            rows.push(row)
            bytes += row.value.length
            if (bytes >= stepBytes) break
          }
          if (bytes >= stepBytes) break
        }
        isDone = rows.length < stepRows && bytes < stepBytes
        if (rows.length === 0) return
        const batch = store.batch()
        await add(batch, rows)
        await batch.write()
        start = Buffer.concat([rows.at(-1)!.key, Buffer.of(0)])
        read += rows.length
      })
      if (performance.now() - reportedAt < progressMs) continue
      reportedAt = performance.now()
      onProgress(read)
    }
  }

  // The newest change of a key is always in the feed of its tenant, even if the history no longer contains it.
  if (isTrimmed() && !isRestore) {
    await forEachStep('tenant_changes', allKeys, (batch, rows) => {
      for (const { key, value } of rows) {
        const [tenant, revision] = [readU64(key, 0), readU64(key, 8)]
        const isInHistory = revision >= position().firstRevision && revision > (gaps().get(tenant)?.until ?? 0)
        if (isInHistory) continue
        const change = decodeChange(revision, value)
        if (!isLeftover(catalog(), change)) addTrimmed(batch, change, value)
      }
    })
  }
  const past = new Catalog()
  const { firstRevision, revision: last } = position()
  // Writes during the build can add changes to the last row of a tenant list, so the range covers the whole row.
  await forEachStep('changes', changeRange(firstRevision, lastListed(last) + 1), async (batch, rows) => {
    const changes = rows.map(({ key, value }) => decodeChange(revisionOfKey(key), value))
    const first = changes[0]!.revision
    const lists = new TenantLists(await readChanges(store, firstListed(first), first - 1))
    lists.add(batch, changes)
    lists.store(batch)
    for (const change of changes) {
      if (!isRestore) putChange(batch.list, change, ['history'])
      if (isTrimmed() || !isCatalogChange(change.scope.type) || change.revision > last) continue
      const inverses = mutationsOf(change, past).map((mutation) => past.mutate(mutation)).reverse()
      batch.put('history', catalogRevisionKey(change.revision), Buffer.from(JSON.stringify(inverses)))
    }
  })
  return isTrimmed() ? position().revision : 0
}

function addTrimmed (batch: Batch, { revision, scope }: Change, row: Buffer): void {
  const { type, tenants, collection, key } = scope
  if (type !== 'put' || key === null) return
  batch.put('history', versionKey(tenants.at(-1)!, collection, key, 0), encodeTrimmedVersion(revision, row))
}

/** Returns the effect of a change on the catalog. */
function mutationsOf ({ revision, scope, text }: Change, catalog: Catalog): Mutation[] {
  const { tenants, collection: id } = scope
  const tenant = tenants.at(-1)!
  const { tenant: name = '', collection = '', data } = JSON.parse(text.toString()) as {
    tenant?: string, collection?: string, data?: Pick<CollectionRow, 'continues'>
  }
  switch (scope.type) {
    case 'tenant-create':
    case 'tenant-rename': {
      const segment = name.slice(name.lastIndexOf('/') + 1)
      const row = { id: tenant, parent: tenants.at(-2) ?? 0, segment, revision, trimmedRevision: 0 }
      return [{ kind: 'tenant', id: tenant, row: { ...row, ...ringFlagOf({ text }) } }]
    }
    case 'tenant-delete': {
      const collections = [...catalog.collections(catalog.tenantById(tenant)!)]
      return [
        ...collections.map((row) => ({ kind: 'collection' as const, tenant, name: row.name, row: null })),
        { kind: 'tenant', id: tenant, row: null },
      ]
    }
    case 'collection-create': {
      const row: CollectionRow = { id, tenant, name: collection, revision }
      if (data?.continues !== undefined) row.continues = data.continues
      return [{ kind: 'collection', tenant, name: collection, row }]
    }
    case 'collection-delete': return [{ kind: 'collection', tenant, name: collection, row: null }]
    case 'collection-update': {
      const before = catalog.tenantById(tenant)!.collections.get(collection)!
      const row = updatedCollection(before, decodeCollectionUpdate(dataOf(text)!), revision)
      return [{ kind: 'collection', tenant, name: collection, row }]
    }
    default: return []
  }
}
