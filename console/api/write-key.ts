import type { Import, Submitted, WrittenKey } from '../../presentation/responses.ts'
import { ApiError, call, url } from './call.ts'
import { callInCollection, type Place, type StoredKey } from './keys.ts'
import { isDirect, submitInCollection, withMember, writeHeaders, type Submission } from './submission.ts'

export interface KeyWrite extends Place {
  key: string
  /** The own or inherited value that the user has seen, or null for a new key */
  replaced: StoredKey | null
  /** JSON text. Without it, the key is deleted. */
  data?: string
  /** `same` keeps the TTL or the lease of the key. Without it, the value is permanent. */
  expiry?: 'same' | { ttlSeconds: number, keepPrevious?: true } | undefined
}

/** Writes or proposes one key, on the condition that it still has the replaced value. */
export async function writeKey (write: KeyWrite, submission: Submission): Promise<WrittenKey | Import | Submitted> {
  if (!isDirect(submission)) return await submitKey(write, submission)
  return await (await sendKey(write, submission)).json() as WrittenKey
}

/** True if `writeKey` has failed because another write has changed the key. */
export function isConflict (error: unknown): boolean {
  return error instanceof ApiError && ['PRECONDITION_FAILED', 'KEY_NOT_FOUND'].includes(error.code)
}

function sendKey ({ key, replaced, data, expiry, ...place }: KeyWrite, submission: Submission): Promise<Response> {
  const condition = replaced === null ? { 'if-none-match': '*' } : { 'if-match': `"${replaced.revision}"` }
  const headers = { ...condition, ...writeHeaders(submission) }
  const path = url`keys/${key}`
  if (data === undefined) {
    return call(url`tenants/${place.tenant}/collections/${place.collection}/` + path, { method: 'DELETE', headers })
  }
  if (expiry !== 'same') return callInCollection(place, path, { method: 'PUT', headers, body: withMember(expiry ?? {}, 'data', data) })
  // Only a patch keeps the TTL or the lease of a key.
  return callInCollection(place, path, {
    method: 'PATCH',
    headers: { ...headers, 'content-type': 'application/json-patch+json' },
    body: `[{"op":"replace","path":"","value":${data}}]`,
  })
}

async function submitKey (write: KeyWrite, submission: Submission): Promise<Import | Submitted> {
  const { tenant, collection, key, replaced, data, expiry } = write
  if (expiry === 'same') throw new Error('A proposal or a rollout cannot keep the TTL or the lease of a key. Choose when the value expires.')
  const ifRevision = replaced?.from === tenant ? replaced.revision : 0
  const change = { type: data === undefined ? 'delete' : 'put', tenant, collection, key, ifRevision, data, ...expiry }
  return await submitInCollection(change, submission)
}
