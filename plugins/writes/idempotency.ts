/* The key and the fingerprint by which the state machine recognizes the retry of a write. */
import { hash } from 'node:crypto'
import { encodeDraft } from '../../model/command.ts'
import { recordedCommit, type StatedCommit } from '../../model/commit.ts'
import { invalidField } from '../../model/problem.ts'
import type { Authored, WriteDraft } from '../../model/types.ts'
import { keyWithIdentity } from '../auth/callers/redaction.ts'
import type { WriteRequest, WriteSender } from './write-request.ts'

const visibleAscii = /^[\x21-\x7e]+$/

/**
 * Returns the key from the body or the header, or null.
 *
 * @throws Problem INVALID_FIELD
 */
export function idempotencyKeyOf (
  { headers }: WriteSender, { idempotencyKey: keyInBody }: WriteRequest, bytesMax: number
): string | null {
  const key = keyInBody ?? headers['idempotency-key']
  if (key === undefined) return null
  const isValid = typeof key === 'string' && visibleAscii.test(key) && key.length <= bytesMax
  if (isValid) return key
  const field = keyInBody === undefined ? 'idempotency-key' : '/idempotencyKey'
  const rule = `must have 1 to ${bytesMax} visible ASCII characters without spaces`
  throw invalidField(field, `${rule} (CHANGEWELL_IDEMPOTENCY_KEY_BYTES_MAX)`)
}

/** @param content a draft with only the fields that are equal in each retry */
export function idempotencyOf (
  key: string, authored: Authored, content: WriteDraft, commit: StatedCommit | undefined
): NonNullable<WriteDraft['idempotency']> {
  return { key: keyWithIdentity(key, authored), fingerprint: fingerprintOf(content, commit) }
}

/** Returns a 16-byte hash. A retry has the same fingerprint, even through another route. */
function fingerprintOf (content: WriteDraft, commit: StatedCommit | undefined): Buffer {
  // The stated commit counts. Its confirmation does not, because a retry can have another token.
  const hashed = commit === undefined
    ? content
    : { ...content, attribution: { review: recordedCommit(commit) } }
  // A digest as a buffer would allocate native memory, which takes longer than the hash.
  const digest = hash('sha256', encodeDraft(hashed), 'binary')
  return Buffer.from(digest.slice(0, 16), 'latin1')
}
