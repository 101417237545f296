import { ownBytes } from '../../lib/own-memory.ts'
import type { Attribution } from '../../model/access.ts'
import { BinaryReader, BinaryWriter, writeU32 } from '../../lib/binary.ts'
import { escaped } from '../../model/json/raw-json.ts'
import { reviewOf, type Review } from '../../model/proposal-record.ts'
import { changeTypes, type ChangeType, type Expiry, type PromotionSource, type StoredValue } from '../../model/types.ts'
import { flagOf, readExpiry, writeExpiry } from './expiry.ts'
import { changeKey } from './keys.ts'

/**
 * Identifies what a change affects. Contains ids instead of names, because a rename does not change ids. The scope
 * precedes the JSON text in a row, so that feeds can be filtered without parsing JSON.
 */
export interface Scope {
  type: ChangeType
  /** Tenant ids from the top level down to the tenant of the change. Empty for changes without a tenant. */
  tenants: number[]
  /** 0 for changes without a collection. */
  collection: number
  key: string | null
  tags: string[]
  /** The identity of the caller. Absent for anonymous callers, and for changes of earlier releases. */
  author?: string
  /** Set for a put whose key has a time or a lease. */
  expiry?: Expiry
}

/** A change with its JSON text, which is encoded once and sent to readers as is. */
export interface Change {
  readonly revision: number
  readonly scope: Scope
  readonly text: Buffer
  /** Size of the text as it is stored. */
  readonly bytes: number
}

/** The fields of the JSON text that are not in the scope. */
export interface ChangeFields {
  revision: number
  /** ISO 8601. */
  timestamp: string
  tenant?: string | undefined
  collection?: string | undefined
  /** The revision of the last change of the same atomic write. Undefined for the last change itself. */
  writeEnd?: number | undefined
  attribution?: Attribution | undefined
  message?: string | undefined
  promotedFrom?: PromotionSource | undefined
  /** For a delete: the lease that has ended. */
  lease?: string | undefined
  expired?: true | undefined
  data?: Buffer | undefined
}

const closingBrace = 0x7d

/**
 * New rows are written one after another into a buffer of this size, called a slab. The feed and the pending values
 * refer to the rows in the slab, so a change in memory needs no objects of its own.
 */
const slabBytes = 256 * 1024
let slab: Buffer = Buffer.alloc(0)
let slabEnd = 0

/** A larger row gets its own buffer, so that little space at the end of a slab stays unused. */
const sharedBytesMax = slabBytes / 8

/**
 * A header precedes each row in a slab: the size of the row with the highest bit set. A row with its header is called
 * a record. Consecutive records have the format of a block in the store, so the store needs no copy of them.
 */
export const recordHeaderBytes = 4
export const recordFlag = 0x8000_0000

/** Upper limit for the numbers and member names in a row. A scope can contain 255 tenant ids. */
const fixedBytesMax = 2200

/**
 * Encodes a change as a row: the length of the scope, the scope, and the JSON text, which contains `data` unchanged.
 */
export function encodeChange (scope: Scope, fields: ChangeFields): StoredChange {
  const { revision, data } = fields
  const shared = sharedMembers(scope.type, fields)
  const key = scope.key === null ? '' : escaped(scope.key)
  const notes = notesOf(scope, fields)
  // A UTF-16 unit takes at most three bytes, and a string can be in both the scope and the text.
  const bytesMax = fixedBytesMax + shared.length + 6 * (key.length + notes.length) + (data?.length ?? 0)
  const isShared = bytesMax <= sharedBytesMax
  if (isShared && slabEnd + bytesMax > slab.length) {
    slab = Buffer.allocUnsafeSlow(slabBytes)
    slabEnd = 0
  }
  const target = isShared ? slab : Buffer.allocUnsafeSlow(bytesMax)
  const start = (isShared ? slabEnd : 0) + recordHeaderBytes
  const out = new BinaryWriter(target, start + scopeLengthBytes)
  writeScope(out, scope)
  writeU32(target, out.length - start - scopeLengthBytes, start)
  out.rawText('{"revision":').decimal(revision).raw(shared)
  if (scope.key !== null) out.rawText(',"key":"').rawText(key).u8(quote)
  if (fields.writeEnd !== undefined) out.rawText(',"writeEnd":').decimal(fields.writeEnd)
  out.rawText(notes)
  if (data !== undefined) out.rawText(',"data":').raw(data)
  const end = out.u8(closingBrace).length
  writeU32(target, recordFlag | (end - start), start - recordHeaderBytes)
  if (isShared) slabEnd = end
  return new StoredChange(revision, isShared ? slab : ownBytes(target.subarray(0, end)), start, end, scope)
}

/**
 * Reuses the space of the newest changes after a rollback. Without this step, a few changes between many rejected
 * writes would keep many slabs in memory.
 */
export function releaseChanges (newest: readonly StoredChange[]): void {
  const first = newest.find((change) => change.end - change.start + recordHeaderBytes < change.slab.length)
  if (first === undefined) return
  slab = first.slab
  slabEnd = first.start - recordHeaderBytes
}

/** Returns the records of results of `encodeChange`. Adjacent records share one buffer. */
export function recordsOf (changes: readonly StoredChange[]): Buffer[] {
  const parts: Buffer[] = []
  for (let at = 0; at < changes.length;) {
    let { slab, start, end } = changes[at++]!
    while (at < changes.length && changes[at]!.slab === slab && changes[at]!.start === end + recordHeaderBytes) {
      end = changes[at++]!.end
    }
    parts.push(slab.subarray(start - recordHeaderBytes, end))
  }
  return parts
}

/** Encodes the rows of changes from their existing JSON texts. The rows are records in one new slab. */
export function encodeStoredChanges (changes: ReadonlyArray<Omit<Change, 'bytes'>>): StoredChange[] {
  const out = new BinaryWriter()
  const bounds = changes.map(({ scope, text }) => {
    const start = out.u32(0).length
    writeScope(out.u32(0), scope)
    return { start, textStart: out.length, end: out.raw(text).length }
  })
  const records = out.finish()
  return bounds.map(({ start, textStart, end }, at) => {
    writeU32(records, recordFlag | (end - start), start - recordHeaderBytes)
    writeU32(records, textStart - start - scopeLengthBytes, start)
    return new StoredChange(changes[at]!.revision, records, start, end, changes[at]!.scope)
  })
}

const scopeLengthBytes = 4

function notesOf ({ tags, author, expiry }: Scope, fields: ChangeFields): string {
  const { attribution, message, promotedFrom, lease, expired } = fields
  let notes = expiry === undefined ? '' : expiryMembers(expiry)
  if (lease !== undefined) notes += expiryMembers({ lease })
  if (expired !== undefined) notes += ',"expired":true'
  if (tags.length > 0) notes += `,"tags":${JSON.stringify(tags)}`
  if (author !== undefined) notes += `,"author":"${escaped(author)}"`
  if (attribution?.root !== undefined) notes += `,"root":"${escaped(attribution.root)}"`
  if (attribution?.actor !== undefined) notes += `,"actor":"${escaped(attribution.actor)}"`
  if (attribution?.review !== undefined) notes += `,${JSON.stringify(reviewOf(attribution.review)).slice(1, -1)}`
  if (message !== undefined) notes += `,"message":"${escaped(message)}"`
  if (promotedFrom !== undefined) {
    notes += `,"promotedFrom":{"tenant":"${escaped(promotedFrom.tenant)}","revision":${promotedFrom.revision}}`
  }
  return notes
}

let lastExpiry = { expiresAt: 0, text: '' }

/** Returns the JSON members that show an expiry, each after a comma. Consecutive values often have the same time. */
export function expiryMembers (
  { ttlSeconds, expiresAt, previousJson, lease }: Pick<StoredValue, 'ttlSeconds' | 'expiresAt' | 'previousJson' | 'lease'>
): string {
  if (expiresAt === undefined) return lease === undefined ? '' : `,"lease":"${lease}"`
  if (expiresAt !== lastExpiry.expiresAt) lastExpiry = { expiresAt, text: new Date(expiresAt).toISOString() }
  // A string cannot contain the text `,"data":`, by which nodes and released clients find the value.
  const previous = previousJson === undefined ? '' : `,"previousJson":${JSON.stringify(previousJson)}`
  return `,"ttlSeconds":${ttlSeconds},"expiresAt":"${lastExpiry.text}"${previous}`
}

let lastShared: Pick<ChangeFields, 'timestamp' | 'tenant' | 'collection'> & { type: ChangeType, text: Buffer } | undefined

/** Returns the JSON members that consecutive changes often have in common. Caches the last result. */
function sharedMembers (type: ChangeType, { timestamp, tenant, collection }: ChangeFields): Buffer {
  const last = lastShared
  if (last?.timestamp === timestamp && last.type === type && last.tenant === tenant && last.collection === collection) {
    return last.text
  }
  let text = `,"timestamp":"${timestamp}","type":"${type}"`
  if (tenant !== undefined) text += `,"tenant":"${escaped(tenant)}"`
  if (collection !== undefined) text += `,"collection":"${escaped(collection)}"`
  lastShared = { timestamp, type, tenant, collection, text: Buffer.from(text) }
  return lastShared.text
}

function writeScope (out: BinaryWriter, { type, tenants, collection, key, tags, author, expiry }: Scope): void {
  out.u8(changeTypes.indexOf(type)).u8(tenants.length)
  for (const tenant of tenants) out.u64(tenant)
  out.u64(collection).u8(key === null ? 0 : 1 | flagOf(expiry))
  if (key !== null) out.text(key)
  if (expiry !== undefined) writeExpiry(out, expiry)
  out.u16(tags.length)
  for (const tag of tags) out.text(tag)
  if (author !== undefined) out.text(author)
}

const [tenantMark, quote, backslash] = [Buffer.from(',"tenant":"'), 0x22, 0x5c]

/**
 * Returns the tenant name as of this change, or null if the change has no tenant. For a rename this is the new name.
 * Nothing before the name in the JSON text can contain `tenantMark`.
 */
export function tenantNameOf ({ scope, text }: Change): string | null {
  if (scope.tenants.length === 0) return null
  const start = text.indexOf(tenantMark) + tenantMark.length
  let end = start
  while (text[end] !== quote) end += text[end] === backslash ? 2 : 1
  return JSON.parse(text.toString('utf8', start - 1, end + 1)) as string
}

const timestampMark = Buffer.from('"timestamp":"')
let lastTime = { text: '', ms: 0 }

/** Returns the time of a change, in milliseconds since 1970. Consecutive changes often have the same time. */
export function timestampOf ({ text }: Pick<Change, 'text'>): number {
  const start = text.indexOf(timestampMark) + timestampMark.length
  const time = text.toString('latin1', start, text.indexOf(quote, start))
  if (time !== lastTime.text) lastTime = { text: time, ms: Date.parse(time) }
  return lastTime.ms
}

/** For a rename, returns the previous name of the tenant. */
export function previousNameOf ({ text }: Change): string {
  const { data } = JSON.parse(text.toString()) as { data: { previous: string } }
  return data.previous
}

/** For the creation or the rename of a tenant, returns the flag `ring` of its row. */
export function ringFlagOf ({ text }: Pick<Change, 'text'>): { ring?: true } {
  const { data } = JSON.parse(text.toString()) as { data?: { ring?: true } }
  return data?.ring === true ? { ring: true } : {}
}

const dataMark = Buffer.from(',"data":')

/** The members before `data` in the JSON text of a change. */
export interface Head extends Review {
  revision: number
  timestamp: string
  type: Scope['type']
  tenant?: string
  collection?: string
  key?: string
  writeEnd?: number
  ttlSeconds?: number
  expiresAt?: string
  previousJson?: string
  lease?: string
  expired?: true
  tags?: string[]
  author?: string
  root?: string
  actor?: string
  message?: string
  promotedFrom?: PromotionSource
}

/** Returns the member `data` of a change as JSON text, or undefined. */
export function dataOf (text: Buffer): Buffer | undefined {
  // Quotes in names are escaped, so the first match is the member `data` and not part of a name.
  const at = text.indexOf(dataMark)
  return at === -1 ? undefined : text.subarray(at + dataMark.length, -1)
}

/** Parses the other members of a change. */
export function headOf (text: Buffer): Head {
  const end = text.indexOf(dataMark)
  return JSON.parse(end === -1 ? text.toString() : `${text.toString('utf8', 0, end)}}`) as Head
}

/** Returns the last revision of the atomic write that contains a change. */
export function lastOfWrite ({ revision, text }: Change): number {
  return headOf(text).writeEnd ?? revision
}

export function decodeChange (revision: number, row: Buffer): StoredChange {
  return new StoredChange(revision, row, 0, row.length)
}

/**
 * A change and the location of its row. Decodes the row when necessary. A result of `encodeChange` is also the
 * `RowOperation` that adds it to the history, which saves three objects per change.
 */
export class StoredChange implements Change {
  readonly revision: number
  readonly slab: Buffer
  readonly start: number
  readonly end: number
  #scope: Scope | null
  #text: Buffer | null = null

  constructor (revision: number, slab: Buffer, start: number, end: number, scope: Scope | null = null) {
    this.revision = revision
    this.slab = slab
    this.start = start
    this.end = end
    this.#scope = scope
  }

  /** True for a result of `encodeChange`, whose row follows a record header. */
  get isRecord (): boolean {
    return this.start >= recordHeaderBytes
  }

  get family (): 'changes' {
    return 'changes'
  }

  get key (): Buffer {
    return changeKey(this.revision)
  }

  get value (): Buffer {
    return this.row
  }

  get row (): Buffer {
    return this.slab.subarray(this.start, this.end)
  }

  get scope (): Scope {
    return (this.#scope ??= decodeScope(this.slab.subarray(this.start + scopeLengthBytes, this.#textStart)))
  }

  /** The text for all readers of the tenant. */
  get text (): Buffer {
    if (this.#text !== null) return this.#text
    const type = changeTypes[this.slab[this.start + scopeLengthBytes]!]
    const isDeletion = type === 'delete' || type === 'collection-delete'
    return (this.#text = isDeletion ? withoutAbortReason(this.storedText) : this.storedText)
  }

  /** Only for callers who can read all tenants. */
  get storedText (): Buffer {
    return this.slab.subarray(this.#textStart, this.end)
  }

  get bytes (): number {
    return this.end - this.#textStart
  }

  get #textStart (): number {
    return this.start + scopeLengthBytes + this.slab.readUInt32BE(this.start)
  }
}

const abortMark = Buffer.from('Abort rollout ')
const abortMessage = /(,"rollout":(\d+),"message":"Abort rollout \2): (?:[^"\\]|\\.)*/

/**
 * In cluster version 3, the abort of a rollout stores its reason in the deletions of all rings, but the reason can
 * describe another tenant. It is removed when a row is read.
 */
function withoutAbortReason (text: Buffer): Buffer {
  return text.includes(abortMark) ? Buffer.from(text.toString().replace(abortMessage, '$1')) : text
}

function decodeScope (bytes: Buffer): Scope {
  const from = new BinaryReader(bytes)
  const type = changeTypes[from.u8()]
  if (type === undefined) throw new RangeError('unknown change type')
  const tenants: number[] = []
  for (let left = from.u8(); left > 0; left--) tenants.push(from.u64())
  const collection = from.u64()
  const flags = from.u8()
  const key = flags === 0 ? null : from.text()
  const expiry = flags > 1 ? readExpiry(from, flags) : undefined
  const tags: string[] = []
  for (let left = from.u16(); left > 0; left--) tags.push(from.text())
  const scope: Scope = { type, tenants, collection, key, tags }
  if (expiry !== undefined) scope.expiry = expiry
  return from.done ? scope : { ...scope, author: from.text() }
}
