import type { CollectionUpdate } from '../../model/collection-update.ts'

/** A tenant, a collection or a value that a file or a cluster contains. */
export interface Item {
  /** Position in the file, for errors. */
  place: string
  tenant: string
  /** Set if the item is a tenant that is a ring. */
  ring?: true
  /** Undefined if the item is a tenant. */
  collection?: string
  /** Undefined if the item is a tenant or a collection. */
  value?: Value
  /** The schemas and the sharing of a collection. */
  updates?: CollectionUpdate[]
  /** Set for a collection of which a snapshot contains only the changed keys. */
  isChangedOnly?: true
}

export interface Value {
  key: string
  /** JSON text without white space between tokens. */
  data: Buffer
  /** Undefined if the value is not from a cluster. */
  revision?: number
  /** The ancestor that shares the value. Undefined for an own value. */
  from?: string
  /** Only for a value that expires. */
  ttlSeconds?: number
  /** The permanent value that returns after the TTL, as JSON text. */
  previousJson?: string
  lease?: string
}

/** Each call reads the file from the beginning. Throws ExplainedError if the content is invalid. */
export type Source = () => AsyncIterable<Item>

/** Returns the full name of an item for messages, such as `acme/settings/checkout`. */
export function nameOf (tenant: string, collection?: string, key?: string): string {
  return [tenant, collection, key].filter((part) => part !== undefined).join('/')
}
