import type { Key, KeyPage } from '../../presentation/responses.ts'
import { call, url, type ApiError, type CallOptions } from './call.ts'
import { callExact, parseExact } from './exact.ts'

export interface Place {
  tenant: string
  collection: string
}

/** A key with its value as JSON text. */
export type StoredKey = Key<string> & { data: string }

/** `revision` is the revision of the database. */
type Page = Pick<KeyPage, 'next'> & { keys: StoredKey[], revision: string }

/** Reads the own or inherited value of a key. Returns null if there is none. */
export async function readKey (
  { tenant, collection }: Place, key: string, signal?: AbortSignal
): Promise<StoredKey | null> {
  try {
    return await callExact<StoredKey>(url`tenants/${tenant}/collections/${collection}/keys/${key}?inherit=true`, { signal })
  } catch (error) {
    if (['KEY_NOT_FOUND', 'COLLECTION_NOT_FOUND'].includes((error as ApiError).code)) return null
    throw error
  }
}

/** Sends a write to a path below a collection. Creates the collection if it does not exist. */
export async function callInCollection (place: Place, path: string, options: CallOptions): Promise<Response> {
  const collections = url`tenants/${place.tenant}/collections`
  const address = `${collections}/${encodeURIComponent(place.collection)}/${path}`
  try {
    return await call(address, options)
  } catch (error) {
    if ((error as ApiError).code !== 'COLLECTION_NOT_FOUND') throw error
  }
  await call(collections, { method: 'POST', body: JSON.stringify({ name: place.collection }) }).catch((error: ApiError) => {
    if (error.code !== 'COLLECTION_EXISTS') throw error
  })
  return call(address, options)
}

/** Reads one page of the keys of a collection. */
export async function readKeys (
  { tenant, collection }: Place, query: Record<string, string>, options: CallOptions = {}
): Promise<Page> {
  const response = await call(`${url`tenants/${tenant}/collections/${collection}/keys`}?${new URLSearchParams(query)}`, options)
  const { keys, next } = parseExact<KeyPage<string>>(await response.text())
  return { keys: keys as StoredKey[], next, revision: response.headers.get('changewell-revision')! }
}

/** Reads all keys of a collection at one revision. */
export async function readAllKeys (place: Place, query: { inherit?: 'true' } = {}): Promise<StoredKey[]> {
  let page = await readKeys(place, query)
  const { keys, revision } = page
  // Behind a load balancer, another node can respond.
  const headers = { 'changewell-min-revision': revision }
  while (page.next !== null) {
    page = await readKeys(place, { ...query, after: page.next, revision }, { headers })
    keys.push(...page.keys)
  }
  return keys
}
