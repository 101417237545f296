import fc from '../support/fast-check.ts'
import { texts } from './nasty.ts'

/** The existing names from `stock`, and unused names. */
const names: Record<string, string[]> = {
  tenant: ['acme', 'acme', 'acme', 'acme/eu', '1', 'initech'],
  parent: ['acme', '1'],
  collection: ['settings', 'settings', 'settings', 'a/b'],
  key: ['k', 'k', 'a/b', 'ключ'],
  revision: ['1', '2'],
  tags: ['a', 'red'],
  tag: ['a', 'red'],
  since: ['0', '1', 'now'],
  name: ['acme', 'acme/eu', 'hooli', 'globex', 'settings', 'new'],
}

/** Returns typical values for a field with this name. */
export function known (name: string): string[] {
  return Object.hasOwn(names, name) ? names[name]! : ['a']
}

/** Texts that are rarely valid in any field. */
export const oddText = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom(...texts) },
  { weight: 2, arbitrary: fc.string({ unit: 'grapheme', maxLength: 20 }) },
  { weight: 1, arbitrary: fc.constant('x'.repeat(0x10001)) }
)

/** Percent-encodes a value. Replaces unpaired surrogates with U+FFFD, because UTF-8 cannot encode them. */
export function encode (value: string): string {
  return encodeURIComponent(value.replace(/\p{Surrogate}/gu, '\ufffd'))
}
