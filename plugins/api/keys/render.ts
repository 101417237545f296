import { crc32c } from '@node-rs/crc32'
import { escaped, timestampText } from '../../../model/json/raw-json.ts'
import type { StoredValue } from '../../../model/types.ts'
import { expiryMembers } from '../../../storage/rows/change.ts'

/** A value with the members of an `EffectiveValue`, if the request has `inherit=true`. */
export type ShownValue = StoredValue & Origin

export interface Origin {
  from?: string | undefined
  overrides?: string | undefined
}

const closing = Buffer.from('}')

/** Returns the start of the JSON text of a key: all fields except `data`. */
export function keyHead (value: ShownValue): string {
  const { key, revision, timestamp } = value
  const origin = value.from === undefined ? '' : originOf(value).text
  return `{"key":"${escaped(key)}"${origin},"revision":${revision},"timestamp":"${timestampText(timestamp)}"${expiryMembers(value)}`
}

let lastOrigin = { from: '', overrides: undefined as string | undefined, text: '', hash: 0 }

/** Returns the members `from` and `overrides` as JSON text. Consecutive values often have the same origin. */
export function originOf ({ from = '', overrides }: Origin): { text: string, hash: number } {
  if (from !== lastOrigin.from || overrides !== lastOrigin.overrides) {
    const text = `,${JSON.stringify({ from, overrides }).slice(1, -1)}`
    lastOrigin = { from, overrides, text, hash: crc32c(text) }
  }
  return lastOrigin
}

/** Renders a key with its value as JSON. Copies the stored bytes of the value without parsing them. */
export function renderKey (value: ShownValue): Buffer {
  return Buffer.concat([Buffer.from(`${keyHead(value)},"data":`), value.data, closing])
}

/** The entity tag of a key is the revision of its value. */
export function etagOf (revision: number): string {
  return `"${revision}"`
}

/** The entity tag of `renderKey`. The members `from` and `overrides` can change while the revision stays the same. */
export function etagOfKey (value: ShownValue): string {
  return value.from === undefined ? etagOf(value.revision) : `"${value.revision}.${originOf(value).hash}"`
}
