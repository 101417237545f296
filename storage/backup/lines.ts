import type { AccessItem } from '../rows/access.ts'
import type { CollectionRow, Mutation } from '../rows/catalog.ts'
import { firstPosition } from '../database/new-cluster.ts'
import { headOf, type Change, type Head, type Scope } from '../rows/change.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import type { Position } from '../rows/meta.ts'
import type { StoredRequest } from '../rows/outcomes.ts'
import type { PackedOutcome } from '../rows/packed-outcome.ts'
import type { Expiry } from '../../model/types.ts'
import type { Lease } from '../rows/leases.ts'
import type { MarkRecord } from '../../model/mark.ts'
import type { ProposalCounters } from '../rows/proposals.ts'
import type { ProposalContent, ProposalRecord } from '../../model/proposal-record.ts'
import type { BackupEnd, BackupHeader } from '../../formats/backup/header.ts'

/**
 * Returns the position of the database at the end of a part. The Raft log index and term are those of the first
 * entry of a new cluster.
 */
export function positionOf (header: BackupHeader): Position {
  const { revision, firstRevision, timestamp, retentionTime, expiryClock = 0 } = header
  return {
    ...firstPosition,
    revision,
    firstRevision,
    timestamp: Date.parse(timestamp),
    retentionTime: Date.parse(retentionTime),
    checksum: 0,
    hasUsage: false,
    indexedSince: null,
    expiryClock,
  }
}

export interface BackupTenant {
  id: string
  name: string
  revision: number
  /** See `TenantRow.trimmedRevision`. */
  trimmedRevision: number
  ring?: true
}

export interface BackupCollection extends Omit<CollectionRow, 'id' | 'tenant'> {
  id: string
  /** Name of the tenant. */
  tenant: string
}

/** An idempotency key with the outcome of its write. */
export interface BackupRequest extends Omit<StoredRequest, 'fingerprint' | 'outcome'> {
  key: string
  outcome: PackedOutcome
  /** Hexadecimal. */
  fingerprint: string
}

/** How to undo a change to tenants and collections. */
export interface BackupInverse {
  revision: number
  mutations: Mutation[]
}

interface Lines {
  backup: BackupHeader
  tenant: BackupTenant
  collection: BackupCollection
  gap: HistoryGap
  undo: BackupInverse
  request: BackupRequest
  lease: Omit<Lease, 'term'>
  proposalCounters: ProposalCounters
  proposal: ProposalRecord
  proposalContent: { id: number, content: ProposalContent }
  mark: MarkRecord & { content?: string }
  end: BackupEnd
}

/** Encodes a line that is not a change. */
export function encodeLine<Kind extends keyof Lines> (kind: Kind, content: Lines[Kind]): Buffer {
  return Buffer.from(`{"${kind}":${JSON.stringify(content)}}\n`)
}

/** Cache of the last encoded ids, because consecutive changes often have the same tenant and collection. */
let lastEncoded: Pick<Scope, 'tenants' | 'collection'> & { deadline: number | null, isCurrent: boolean, bytes: Buffer } | undefined

const changeMark = Buffer.from('{"change":')
const placeMark = Buffer.from(',"tenants":[')

/**
 * Encodes a change as the pieces of a line: its unchanged JSON text, and the ids of its tenants and collection. The ids
 * are needed because the names can have changed since.
 *
 * @param isCurrent true if there is no newer change of the same key, so the change is in the feed of its tenant
 */
export function encodeChangeLine ({ scope, text }: Pick<Change, 'scope' | 'text'>, isCurrent: boolean): Buffer[] {
  const { tenants, collection, expiry } = scope
  const deadline = expiry !== undefined && 'deadline' in expiry ? expiry.deadline : null
  const isSame = lastEncoded?.collection === collection && lastEncoded.deadline === deadline &&
    lastEncoded.isCurrent === isCurrent && isSameList(lastEncoded.tenants, tenants)
  if (!isSame) {
    const place = `,"tenants":[${tenants.join()}]${collection === 0 ? '' : `,"collection":${collection}`}` +
      `${deadline === null ? '' : `,"deadline":${deadline}`}${isCurrent ? ',"current":true' : ''}}\n`
    lastEncoded = { tenants, collection, deadline, isCurrent, bytes: Buffer.from(place) }
  }
  return [changeMark, text, lastEncoded!.bytes]
}

function isSameList (a: number[], b: number[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at])
}

const trimmedMark = Buffer.from('{"trimmed":')
const trimmedEnd = Buffer.from('}\n')

/** Encodes the value that a key had before its first change in the history. The content is the line of a change. */
export function encodeTrimmedLine (change: Change): Buffer {
  const line = Buffer.concat(encodeChangeLine(change, false))
  return Buffer.concat([trimmedMark, line.subarray(0, -1), trimmedEnd])
}

/** A change in a backup. */
export interface BackupChange {
  revision: number
  scope: Scope
  /** The JSON text that feed readers receive. */
  text: Buffer
  head: Head
  isCurrent: boolean
}

export type BackupLine = { change: BackupChange } | { trimmed: BackupChange } | AccessItem |
  { [Kind in keyof Lines]: { [K in Kind]: Lines[Kind] } }[keyof Lines]

/** Decodes all lines in the content of a gzip member. */
export function * decodeLines (content: Buffer): Generator<BackupLine> {
  for (let start = 0; start < content.length;) {
    const end = content.indexOf(0x0a, start)
    const line = content.subarray(start, end)
    if (startsWith(line, changeMark)) yield { change: decodeChangeLine(line) }
    else if (startsWith(line, trimmedMark)) yield { trimmed: decodeChangeLine(line.subarray(trimmedMark.length, -1)) }
    else yield JSON.parse(line.toString()) as BackupLine
    start = end + 1
  }
}

function startsWith (line: Buffer, mark: Buffer): boolean {
  // For so few bytes, a loop is faster than a call of a native function.
  for (let at = 0; at < mark.length; at++) if (line[at] !== mark[at]) return false
  return true
}

interface LineSuffix {
  tenants: number[]
  collection?: number
  /** On the expiry clock. */
  deadline?: number
  current?: true
}

let lastDecoded: { text: string, place: LineSuffix } = { text: '', place: { tenants: [] } }

function decodeChangeLine (line: Buffer): BackupChange {
  // The ids come after the JSON text of the change. The text can also contain `placeMark`, so search from the end.
  const textEnd = line.lastIndexOf(placeMark)
  const placeText = line.toString('latin1', textEnd + 1)
  if (lastDecoded.text !== placeText) lastDecoded = { text: placeText, place: JSON.parse(`{${placeText}`) as LineSuffix }
  const { tenants, collection = 0, deadline, current = false } = lastDecoded.place
  const text = line.subarray(changeMark.length, textEnd)
  const head = headOf(text)
  const scope: Scope = { type: head.type, tenants, collection, key: head.key ?? null, tags: head.tags ?? [] }
  if (head.author !== undefined) scope.author = head.author
  if (head.type === 'put' && (head.ttlSeconds ?? head.lease) !== undefined) scope.expiry = expiryOf(head, deadline)
  return { revision: head.revision, scope, text, head, isCurrent: current }
}

function expiryOf ({ ttlSeconds, expiresAt, previousJson, lease }: Head, deadline = 0): Expiry {
  if (lease !== undefined) return { lease }
  const expiry = { ttlSeconds: ttlSeconds!, expiresAt: Date.parse(expiresAt!), deadline }
  return previousJson === undefined ? expiry : { ...expiry, previousJson }
}
