/* Tells people what a write does to the TTL or the lease of a key. */
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Change } from '../api/change.ts'
import { inheritedFrom, type EffectiveValue } from '../api/inheritance.ts'
import { isSubmission } from '../api/post-write.ts'
import { keyWords, type Target } from '../api/target.ts'
import type { WriteMode } from '../api/write-plan.ts'
import { endText, isTemporary } from '../terminal/expiry.ts'
import { printLongWarning, printWarning } from '../terminal/print-warning.ts'
import type { WriteOptions } from './write-options.ts'

type NewExpiry = Pick<Change, 'ttlSeconds' | 'keepPrevious' | 'lease'>

export function expiryOf ({ ttl, for: seconds, lease }: WriteOptions): NewExpiry {
  if (seconds !== undefined) return { ttlSeconds: seconds, keepPrevious: true }
  return { ttlSeconds: ttl, lease }
}

function isOwn (current: EffectiveValue | null): current is EffectiveValue {
  return current !== null && inheritedFrom(current) === undefined
}

/** The permanent value can also wait behind a temporary one. */
export function hasPermanentValue (current: EffectiveValue | null): boolean {
  return isOwn(current) && (!isTemporary(current) || current.previousJson !== undefined)
}

/** Returns true if a patch or an edit must leave the TTL or the lease of a value as it is. */
export function keepsExpiry (stored: EffectiveValue, options: WriteOptions): boolean {
  return isOwn(stored) && isTemporary(stored) && !isTemporary(expiryOf(options))
}

/** Only the route for patches keeps the TTL or the lease of a key, and it cannot submit. */
export function assertCanSubmitEdit (
  stored: EffectiveValue, options: WriteOptions, mode: WriteMode
): void {
  if (!keepsExpiry(stored, options) || !isSubmission(mode)) return
  const emergency = mode.rollout ? ' or --emergency REASON' : ''
  throw new ExplainedError(
    `the value ends ${endText(stored)}, and a proposal or a rollout cannot keep this end. ` +
    `Add --for with a new TTL${emergency}, or write a permanent value with: changewell put`)
}

/** For a temporary write. People can expect that the replaced value returns after the expiry. */
export function warnAboutReplacedValue (
  target: Target, key: string, current: EffectiveValue | null, { keepPrevious }: NewExpiry
): void {
  if (!isOwn(current)) return
  if (hasPermanentValue(current) && !keepPrevious) {
    printLongWarning(
      'this replaces a permanent value, which does not return when the key expires. ' +
      'With --for, it would return. ' +
      'To restore it, run changewell undo with the revision of this write.\n' +
      `Or run: changewell revert ${keyWords(target, key)} --at ${current.revision}`)
  } else if (!hasPermanentValue(current) && keepPrevious) {
    printWarning(`the current value does not return, because it ends ${endText(current)}. ` +
      'The key is deleted when the new value ends.')
  }
}

/** For a permanent write. The difference of the values does not show that the expiry ends. */
export function warnAboutRemovedExpiry (current: EffectiveValue | null): void {
  if (!isOwn(current) || !isTemporary(current)) return
  printWarning(`this makes the key permanent. Its current value ends ${endText(current)}.`)
}
