import { isUtf8 } from 'node:buffer'
import { compactJson } from '../../../model/json/envelope.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { splitFlatPath } from '../../../model/flat-path.ts'
import type { Item } from '../../api/item.ts'

/** A key and its value in a system without tenants and collections. */
export interface Pair {
  key: Buffer
  value: Buffer
  /** True for a key with a lease of etcd or a session of Consul. */
  isTemporary: boolean
}

/** Converts pairs to values of a tenant. Skips the empty entries that Consul creates for folders. */
export async function * toItems (pairs: AsyncIterable<Pair>, tenant: string): AsyncGenerator<Item> {
  for await (const { key: bytes, value } of pairs) {
    const path = bytes.toString()
    if (!isUtf8(bytes)) throw new ExplainedError(`the key ${JSON.stringify(path)} is not UTF-8 text. Remove it from the source.`)
    if (path.endsWith('/') && value.length === 0) continue
    const { collection, key } = splitFlatPath(path)
    yield { place: path, tenant, collection, value: { key, data: toJson(value) } }
  }
}

/** Converts a value to JSON: other text becomes a string, and binary data becomes `{"base64":"..."}`. */
function toJson (value: Buffer): Buffer {
  try {
    return compactJson(value)
  } catch {
    return Buffer.from(JSON.stringify(isUtf8(value) ? value.toString() : { base64: value.toString('base64') }))
  }
}
