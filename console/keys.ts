import { call, url, type ApiError, type CallOptions } from './api.ts'
import { parseArrayWithData, parseWithData } from './change.ts'

export interface Place {
  tenant: string
  collection: string
}

export interface StoredKey {
  key: string
  revision: number
  timestamp: string
  /** With `inherit=true`: the tenant that has the value */
  from?: string
  /** With `inherit=true`: the tenant whose shared value this one hides */
  overrides?: string
  /** The key is not deleted before this time. */
  expiresAt?: string
  lease?: string
  /** JSON text */
  data: string
}

interface KeyPage {
  keys: StoredKey[]
  /** Value of `after` for the next page, or null after the last page */
  next: string | null
  /** Revision of the database */
  revision: string
}

/** Reads the own or inherited value of a key. Returns null if there is none. */
export async function readKey (
  { tenant, collection }: Place, key: string, signal: AbortSignal
): Promise<StoredKey | null> {
  try {
    const response = await call(url`tenants/${tenant}/collections/${collection}/keys/${key}?inherit=true`, { signal })
    return parseWithData<StoredKey>(await response.text())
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
): Promise<KeyPage> {
  const response = await call(`${url`tenants/${tenant}/collections/${collection}/keys`}?${new URLSearchParams(query)}`, options)
  const text = await response.text()
  const { next } = JSON.parse(`{${text.slice(text.lastIndexOf('],"next":') + 2)}`) as Pick<KeyPage, 'next'>
  return { keys: parseArrayWithData<StoredKey>(text), next, revision: response.headers.get('changewell-revision')! }
}

/** Reads all keys of a collection at one revision. */
export async function readAllKeys (place: Place): Promise<StoredKey[]> {
  let page = await readKeys(place, {})
  const { keys, revision } = page
  // Behind a load balancer, another node can respond.
  const headers = { 'changewell-min-revision': revision }
  while (page.next !== null) {
    page = await readKeys(place, { after: page.next, revision }, { headers })
    keys.push(...page.keys)
  }
  return keys
}
