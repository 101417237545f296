/* Reads what a mark wants. Any writer can store any content, so this file trusts none of it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { gunzip } from 'node:zlib'
import { itemOf, keyOf, type ItemName } from '../../../formats/mark/item.ts'
import {
  parseState, waitCauses, type MarkEntry, type MarkState, type WaitCause,
} from '../../../formats/mark/state.ts'
import { runBackgroundJob } from '../../../lib/pacing/thread-pool.ts'
import {
  isWithin, validateCollectionName, validateKey, validateTenantName,
} from '../../../model/names.ts'

/** The content that Git wants for an item. */
export interface WantedItem {
  name: ItemName
  /** The result of `keyOf`. */
  id: string
  hash: string
  commit: string | undefined
  /** The cause if the change waits, and otherwise the entry of the item. */
  origin: WaitCause | MarkEntry
}

export interface UnpackedMark {
  /** Null if the content is too large, or has an unknown format. */
  state: MarkState | null
  bytes: number
}

/** `JSON.parse` cannot run in slices. This size is enough for about 35,000 keys. */
export const unpackedBytesMax = 4 * 1024 * 1024

/** An entry has about seven values and no member. A million objects would block the node. */
const valuesMax = 300_000
const membersMax = 10_000

const [quote, backslash, comma, colon, bracket, brace] = Buffer.from('"\\,:[{')

/** The largest value of the setting. A node with a lower one can still have such keys. */
const keyBytesMax = 4096

/** With this rest after each parse, one caller uses at most a fifth of the main thread. */
const restFactor = 4

export async function unpackMark (content: string): Promise<UnpackedMark> {
  const options = { maxOutputLength: unpackedBytesMax }
  const unpack = (): Promise<Buffer> => promisify(gunzip)(Buffer.from(content, 'base64'), options)
  const json = await runBackgroundJob(unpack).catch(() => null)
  if (json === null) return { state: null, bytes: unpackedBytesMax }
  const startedAt = performance.now()
  const state = isCheapToParse(json) ? parseState(json.toString()) : null
  await sleep(restFactor * (performance.now() - startedAt))
  return { state, bytes: Math.max(json.length, content.length) }
}

function isCheapToParse (json: Buffer): boolean {
  let valueCount = 0
  let memberCount = 0
  let isInString = false
  for (let at = 0; at < json.length; at++) {
    const byte = json[at]
    if (byte === backslash) at++
    else if (byte === quote) isInString = !isInString
    else if (isInString) continue
    else if (byte === colon) memberCount++
    else if (byte === comma || byte === bracket || byte === brace) valueCount++
  }
  return valueCount <= valuesMax && memberCount <= membersMax
}

/**
 * Yields each item of some tenants once, or null for an invalid one. A waiting change wins over an
 * entry. A tenant whose name needs an escape in JSON is always included.
 *
 * @param top the tenant of the mark. Its writers have no say about other tenants.
 */
export function * wantedItems (
  state: MarkState, top: string, includes: (tenant: string) => boolean
): Generator<WantedItem | null> {
  // Most items belong to other tenants, and parsing their names would be most of the work.
  const isIncluded = (id: string): boolean => {
    const tenant = id.slice('["'.length, id.indexOf('"', '["'.length))
    return tenant.includes('\\') || includes(tenant)
  }
  for (const [id, [hash, commit, cause]] of state.waiting) {
    if (!isIncluded(id)) continue
    yield waitCauses.includes(cause) ? checked({ id, hash, commit, origin: cause }, top) : null
  }
  for (const [id, entry] of state.entries ?? []) {
    if (!isIncluded(id) || state.waiting.has(id)) continue
    yield checked({ id, hash: entry[0], commit: entry[2], origin: entry }, top)
  }
}

function checked (item: Omit<WantedItem, 'name'>, top: string): WantedItem | null {
  const { id, hash, commit, origin } = item
  const name = validName(id)
  const isCommit = commit === undefined ||
    (typeof commit === 'string' && /^[0-9a-f]{1,64}$/.test(commit))
  const previousRevision = typeof origin === 'string' ? 0 : origin[3] ?? 0
  const isValid = name !== null && isWithin(name.tenant, top) && isCommit &&
    typeof previousRevision === 'number'
  return isValid ? { name, id, hash, commit, origin } : null
}

function validName (id: string): ItemName | null {
  if (id.length > 4 * keyBytesMax) return null
  try {
    const name = itemOf(id)
    const { tenant, collection, key, pattern, shared } = name
    const texts = [tenant, collection, key, pattern].filter((part) => part !== undefined)
    const partCount = [key, pattern, shared].filter((part) => part !== undefined).length
    const isValid = texts.every((part) => typeof part === 'string') && keyOf(name) === id &&
      partCount <= (collection === undefined ? 0 : 1) &&
      validateTenantName(tenant) === null &&
      validateCollectionName(collection ?? 'none') === null &&
      validateKey(key ?? pattern ?? 'none', keyBytesMax) === null
    return isValid ? name : null
  } catch {
    // The text is not JSON, or a part has another type.
    return null
  }
}
