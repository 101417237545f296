import type { FastifyInstance } from 'fastify'
import { tokenNameOf } from '../../model/access.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { Problem } from '../../model/problem.ts'
import { hasRoom } from '../../model/fairness.ts'
import type { Operation } from '../../model/types.ts'
import type { Catalog, CatalogSize } from '../../storage/rows/catalog.ts'
import { sourcesOf } from '../../storage/rows/sources.ts'
import { Tally } from '../../storage/rows/tally.ts'
import { Rights } from '../auth/rights/rights.ts'
import { heapBytes } from './heap.ts'

/** The approximate memory for a tenant and a collection, with their usage counters. */
const tenantBytes = 1000
const collectionBytes = 500

/**
 * On the leader, limits the memory for tenants, collections and schemas (docs/decisions/0148). They store no creator,
 * so they count for a branch of the tenant tree.
 */
export function limitCatalog ({ database, raft }: FastifyInstance): void {
  const max = Math.floor(heapBytes() / 3)
  /** The growth of the writes that are not applied yet, by the name of their branch. */
  let current = new Tally()

  raft.addWriteGate({
    phase: 'catalog',
    admit (write) {
      const { author, then, else: otherwise } = write.draft
      const { catalog, clusterVersion } = database
      // Nodes of earlier versions do not know the error.
      if (clusterVersion < 3) return write.pass()
      const growth = growthOf(otherwise === undefined ? then : [...then, ...otherwise], author)
      if (growth === null) return write.pass()
      const pending = current
      const added = [...growth.values()].reduce((sum, bytes) => sum + bytes)
      for (const branch of growth.keys()) {
        const use = pending.useOf(branch)
        use.total += bytesOf(catalog.size)
        use.held += bytesOf(catalog.tenantByName(branch) ?? catalog.size)
        if (hasRoom(max, use, added)) continue
        const remedy = 'Delete those that you do not need, or give the nodes a larger heap (--max-old-space-size).'
        return write.refuse(new Problem('SHARE_EXCEEDED', { resource: 'bytes of tenants, collections and schemas', limit: max, remedy }))
      }
      for (const [branch, bytes] of growth) pending.add(branch, bytes)
      write.pass(() => { for (const [branch, bytes] of growth) pending.add(branch, -bytes) })
    },
    // The results of the proposed writes may never arrive.
    abandon: () => { current = new Tally() },
  })

  /** Returns the bytes that operations add to each branch, or null if they add none. */
  function growthOf (operations: readonly Operation[], author: string | undefined): Map<string, number> | null {
    const { catalog } = database
    let growth: Map<string, number> | null = null
    let rights: Rights | null | undefined
    for (const operation of operations) {
      const bytes = addedBytes(catalog, operation)
      if (bytes <= 0) continue
      rights ??= rightsOf(author)
      const branch = branchOf(catalog.tenant(operation.tenant!)?.name ?? operation.tenant!, rights)
      growth ??= new Map()
      growth.set(branch, (growth.get(branch) ?? 0) + bytes)
    }
    return growth
  }

  /** The leader knows only the rights of tokens. */
  function rightsOf (author = ''): Rights | null {
    const { access } = database
    // A token with fewer rights must not give its creator a further share.
    const root = access.tokens.get(tokenNameOf(access.rootOf(author)) ?? '')
    return root === undefined ? null : new Rights(root.rights)
  }

  /**
   * Returns the highest ancestor of a tenant that the caller can write to, or else its top-level tenant. Returns an
   * empty name for the whole tree, because further top-level tenants must not give further shares.
   */
  function branchOf (tenant: string, rights: Rights | null): string {
    const names = tenant.split('/').map((_, at, segments) => segments.slice(0, at + 1).join('/'))
    const branch = names.find((name) => rights?.covers('write', name)) ?? names[0]!
    return rights?.coversAll('write') === true || database.catalog.tenantByName(branch) === null ? '' : branch
  }
}

function bytesOf (size: CatalogSize): number {
  return size.tenantCount * tenantBytes + size.collectionCount * collectionBytes + size.schemaBytes
}

function addedBytes (catalog: Catalog, { type, tenant = '', collection = '', key, data }: Operation): number {
  const node = catalog.tenant(tenant)
  const row = node?.collections.get(collection)
  if (type === 'tenant-create') return node === null ? tenantBytes : 0
  if (type === 'collection-create') return row === undefined ? collectionBytes : 0
  if (type === 'put') {
    // The first override of an inherited collection creates a collection.
    const isFirstOverride = key !== undefined && node !== null && row === undefined &&
      sourcesOf(catalog, node, collection).length > 0
    return isFirstOverride ? collectionBytes : 0
  }
  if (type !== 'collection-update') return 0
  const update = decodeCollectionUpdate(data!)
  if (!('pattern' in update)) return 0
  const replaced = row?.schemas?.find(({ pattern }) => pattern === update.pattern)
  return Buffer.byteLength(update.schema ?? '') - Buffer.byteLength(replaced?.text ?? '')
}
