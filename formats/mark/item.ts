/* An item is a tenant, a collection, a key, a schema or the sharing of a collection. */
import { hash } from 'node:crypto'
import { normalizedJson } from '../../model/json/normalized-json.ts'

export interface ItemName {
  tenant: string
  collection?: string
  key?: string
  /** Set for a schema. */
  pattern?: string
  /** Set for the sharing, whatever its value. */
  shared?: boolean
}

/** The content of a tenant, a collection or a sharing that exists. */
export const present = Buffer.from('true')

export function keyOf ({ tenant, collection, key, pattern, shared }: ItemName): string {
  return JSON.stringify([tenant, collection, key, pattern, shared !== undefined])
}

type KeyParts = [string, string | null, string | null, string | null, boolean]

/** The reverse of `keyOf`. */
export function itemOf (text: string): ItemName {
  const [tenant, collection, key, pattern, shared] = JSON.parse(text) as KeyParts
  return {
    tenant,
    ...collection !== null && { collection },
    ...key !== null && { key },
    ...pattern !== null && { pattern },
    ...shared && { shared },
  }
}

/**
 * 66 bits are enough, because a hash is only compared with those of the same item.
 *
 * @param content the permanent value or the schema as JSON, or `present`
 * @returns an empty text for an item that does not exist
 */
export function hashOf (content: Buffer | undefined): string {
  if (content === undefined) return ''
  const text = content.includes('\\') ? normalizedJson(content) : content
  return hash('sha256', text, 'base64url').slice(0, 11)
}
