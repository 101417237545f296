/* The operations and the conditions of a write. */

export type CatalogChangeType =
  'tenant-create' | 'tenant-rename' | 'tenant-delete' | 'collection-create' | 'collection-delete' | 'collection-update'

export type ChangeType = 'put' | 'delete' | CatalogChangeType

/** One operation of a write. `tenant` is a name or an id. `data` is compact JSON text. */
export interface Operation {
  type: ChangeType
  tenant?: string
  collection?: string
  key?: string
  tags?: string[]
  data?: Buffer
  /** Explains the change to people. */
  message?: string
  /** The new name, for tenant-rename. */
  name?: string
  /** For tenant-delete and collection-delete: also delete the content. */
  recursive?: boolean
  /** For tenant-create: the tenant is a ring. Needs cluster version 3. */
  ring?: true
  /**
   * For collection-create: the deleted collections whose history the new collection continues, newest first. For
   * tenant-create: the deleted tenant that it restores, with the collection 0.
   */
  continues?: CollectionIds[]
  promotedFrom?: PromotionSource
  /** For a put: the key is deleted after this time. */
  ttlSeconds?: number
  /** For a put with `ttlSeconds`: the permanent value of the key returns at the end. Needs cluster version 3. */
  keepPrevious?: boolean
  /** For a put: the key is deleted when this lease ends. For a delete: the lease that has ended. */
  lease?: string
  /** For a put: the key keeps its deadline or its lease. `ttlSeconds` and `lease` then only inform the hooks. */
  keepsExpiry?: true
  /** The TTL of the key or of its lease has ended. Not in the Raft log. */
  expired?: true
  /** Only for a restore, which repeats each change as a write of its own. Not in the Raft log. */
  writeEnd?: number
  /** Only for a restore. Not in the Raft log. */
  restoredExpiry?: Expiry
}

/** Ends a value: a time or a lease. */
export type Expiry = { lease: string } | {
  ttlSeconds: number
  /** Milliseconds since 1970. Only informs readers. */
  expiresAt: number
  /** Milliseconds on the expiry clock. */
  deadline: number
  /** The permanent value that returns at the deadline, as JSON text. Without it, the key is deleted. */
  previousJson?: string
}

/** The tenant from which a promotion has copied a change, and the revision at which it read this tenant. */
export interface PromotionSource {
  tenant: string
  revision: number
}

export interface CollectionIds {
  tenant: number
  collection: number
}

export interface KeyIds extends CollectionIds {
  key: string
}

/** A condition on the revision of a key: 0 means absent, `exists` means any revision. */
export interface Compare {
  tenant: string
  collection: string
  key: string
  revision: number | 'exists'
}

/** The name that a tenant had when the write was validated. Null if there was no such tenant. */
export interface ExpectedTenantName {
  id: string
  name: string | null
}

/** The state that a collection had when the write was planned, apart from its keys. */
export interface ExpectedCollection {
  tenant: string
  collection: string
  shared: boolean
  /** The id of the collection, then the revision of each schema. */
  revisions: number[]
}
