import type { Webhook } from '../../model/types.ts'

/**
 * `failed` means that the check has given no verdict; with `temporary`, through no fault of its
 * own.
 */
export type CheckAnswer =
  { result: 'passed' } |
  { result: 'rejected', reason: string } |
  { result: 'failed', reason: string, temporary?: true }

/** A validation hook, or the check of a plugin. Deeply equal checks give the same answers. */
export interface WriteCheck
  extends Pick<Webhook, 'name' | 'tenant' | 'inherit' | 'tag' | 'onFailure'> {
  /** The plugin that has added the check. */
  plugin?: string
  /** Never rejects, and has a timeout of its own. `payload` is JSON, and `owner` has the share. */
  ask (payload: Buffer, signal: AbortSignal, owner: string): Promise<CheckAnswer>
}

const reasonLengthMax = 500

/** Returns the text of a check as one short line. */
export function shortReason (text: string): string {
  // eslint-disable-next-line no-control-regex
  return text.replace(/[\u0000-\u001f\u007f]+/g, ' ').trim().slice(0, reasonLengthMax)
}
