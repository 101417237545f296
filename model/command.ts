import { ownBytes } from '../lib/own-memory.ts'
import { accessActions, type AccessChange, type Attribution } from './access.ts'
import { BinaryReader, BinaryWriter } from '../lib/binary.ts'
import { supportedClusterVersion } from './cluster-version.ts'
import type { MarkChange } from './mark.ts'
import { reviewFields, type ProposalStep, type Review } from './proposal-record.ts'
import { guardActions } from './protection.ts'
import { receiptIdBytes } from './receipt.ts'
import {
  changeTypes, type Command, type Compare, type Idempotency, type Operation, type Receipt, type RejectCommand,
  type Settings, type SingleCommand, type TenantLimits, type Webhook, type WriteCommand, type WritePart,
  type CommandDraft, type WriteDraft, type LeaseGrant, type ExpectedCollection, type AccessCommand,
  type SettingsCommand, type GuardCommand,
} from './types.ts'

/**
 * Encoding of commands in the Raft log: a small binary header and the data as JSON text. The first byte is the kind.
 * The decoder rejects everything that it does not know. A new kind or field therefore needs a new cluster version.
 */
const kinds = [
  'bootstrap', 'write', 'forget', 'trim', 'settings', 'node', 'node-remove', 'receipted-write', 'reject', 'write-parts',
  'trim-tenants', 'writes', 'cluster-version', 'authored', 'access', 'tokens-used', 'expiry', 'lease-grant', 'lease-revoke',
  'guard', 'proposal-erase',
] as const

/**
 * A write with a receipt is a separate kind of command. Otherwise, an older release that does not support receipts
 * would ignore the receipt and apply the write.
 */
const receiptedWrite = kinds.indexOf('receipted-write')

/** A write with a receipt and several parts. */
const writeParts = kinds.indexOf('write-parts')

const roles = ['voter', 'replica', null] as const

const fieldFlags = { tenant: 1, collection: 2, key: 4, tags: 8, data: 16, name: 32, recursive: 64, more: 128 }

/** `fieldFlags` is full. If this bit is set in the type of an operation, a byte with `laterFlags` follows. */
const hasLaterFlags = 128
const laterFlags = { promotedFrom: 1, ttlSeconds: 2, lease: 4, keepsExpiry: 8, keepPrevious: 16, ring: 32 }
const allLaterFlags = Object.values(laterFlags).reduce((all, flag) => all | flag)

/** Each field has one bit in a byte of flags, and the fields follow in this order. */
const attributionFields = ['tokenId', 'root', 'actor'] as const

/** More bits in the same byte. All but `isBlind` are for fields that follow as JSON. */
const proposalFlags = { review: 8, step: 16, repair: 32, isBlind: 64, mark: 128 }

const settingNames: Record<Exclude<keyof Settings, 'protections' | 'freezes'>, 1> = {
  historyDays: 1,
  historyChanges: 1,
  historyBytes: 1,
  heartbeatMs: 1,
  electionMs: 1,
  webhooks: 1,
  tenants: 1,
  healthChecks: 1,
  defaultStages: 1,
}
const webhookNames: Record<keyof Webhook, 1> = {
  name: 1, url: 1, tenant: 1, inherit: 1, tag: 1, headers: 1, timeoutMs: 1, onFailure: 1,
}
const tenantLimitNames: Record<keyof TenantLimits, 1> = {
  tenant: 1, keysMax: 1, bytesMax: 1, historyDays: 1, historyChanges: 1, historyBytes: 1,
}

/** Stands for `revision: 'exists'` in an encoded comparison. No real revision is this large. */
const existsRevision = Number.MAX_SAFE_INTEGER

/**
 * A command has a kind or a field that this release does not know. If this node skipped the command or the field, its
 * data would differ from the data of other nodes.
 */
export class UnknownCommandError extends Error {
  readonly code = 'UNKNOWN_COMMAND'
  constructor (what: string) {
    super(`the Raft log or the write queue contains a command ${what}. ` +
      'Run the release that wrote the command, or a later release.')
  }
}

export function encodeCommand (command: Command): Buffer {
  const out = new BinaryWriter()
  // The author precedes a command that is not a write.
  if (command.kind !== 'write' && 'author' in command) out.u8(kinds.indexOf('authored')).u64(0).text(command.author)
  out.u8(kindOf(command)).u64(command.timestamp)
  switch (command.kind) {
    case 'write':
      if (command.receipt !== undefined) writeReceipt(out, command.receipt)
      else if (command.parts !== undefined) throw new Error('a write with parts must have a receipt')
      writeWrite(out, command)
      if (command.parts !== undefined) writeAllParts(out, command.parts)
      break
    case 'bootstrap': out.text(command.clusterId); break
    case 'trim': out.u64(command.firstRevision); break
    case 'trim-tenants':
      out.u32(command.revisions.length)
      for (const revision of command.revisions) out.u64(revision)
      break
    case 'settings': out.bytes(Buffer.from(JSON.stringify({ ...command.settings, expectedHash: command.expectedHash }))); break
    case 'reject':
      writeReceipt(out, command.receipt)
      out.bytes(Buffer.from(JSON.stringify({ code: command.code, params: command.params })))
      break
    case 'forget': break
    case 'node':
      out.text(command.id).u8(roles.indexOf(command.role)).text(command.peerAddress).text(command.apiAddress)
      if (command.name !== undefined) out.text(command.name)
      break
    case 'node-remove': out.text(command.id); break
    case 'cluster-version': out.u32(command.version); break
    case 'access': {
      const { epoch, change, expectedTokens } = command
      out.u64(epoch).bytes(Buffer.from(JSON.stringify({ ...change, expectedTokens })))
      break
    }
    case 'tokens-used':
      out.u32(command.uses.length)
      for (const { name, usedAt } of command.uses) out.text(name).u64(usedAt)
      break
    case 'expiry':
      out.u64(command.term).u64(command.clock).u32(command.keys.length)
      for (const { deadline, tenant, collection, key } of command.keys) {
        out.u64(deadline).u64(tenant).u64(collection).text(key)
      }
      for (const ids of [command.ended, command.renewed]) {
        out.u32(ids.length)
        for (const id of ids) out.text(id)
      }
      break
    case 'guard': out.text(command.tenant).bytes(Buffer.from(JSON.stringify(command.change))); break
    case 'proposal-erase': out.u64(command.id); break
    case 'lease-grant': out.bytes(Buffer.from(JSON.stringify(command.lease))); break
    case 'lease-revoke':
      out.text(command.id)
      if (command.attribution !== undefined) writeAttribution(out, command)
      break
    case 'writes':
      out.u32(command.writes.length)
      for (const write of command.writes) writeAnyWrite(out, write)
  }
  return out.finish()
}

function kindOf (command: Command): number {
  if (command.kind !== 'write' || command.receipt === undefined) return kinds.indexOf(command.kind)
  return command.parts === undefined ? receiptedWrite : writeParts
}

/** @throws UnknownCommandError, or RangeError if the bytes end too early */
export function decodeCommand (bytes: Buffer): Command {
  const from = new BinaryReader(bytes)
  const command = readCommand(from)
  if (!from.done) throw new UnknownCommandError('with unknown fields at its end')
  return command
}

function readCommand (from: BinaryReader): Command {
  const kindNumber = from.u8()
  const kind = kinds[kindNumber]
  const timestamp = from.u64()
  switch (kind) {
    case 'write': return readWrite(from, { kind, timestamp, compare: [], then: [] })
    case 'receipted-write': return readWrite(from, { kind: 'write', timestamp, receipt: readReceipt(from), compare: [], then: [] })
    case 'write-parts': {
      const write = readWrite(from, { kind: 'write', timestamp, receipt: readReceipt(from), compare: [], then: [] })
      write.parts = readAllParts(from)
      return write
    }
    case 'bootstrap': return { kind, timestamp, clusterId: from.text() }
    case 'trim': return { kind, timestamp, firstRevision: from.u64() }
    case 'trim-tenants': return { kind, timestamp, revisions: Array.from({ length: from.u32() }, () => from.u64()) }
    case 'settings': return { kind, timestamp, ...readSettings(from) }
    case 'reject': {
      const receipt = readReceipt(from)
      const problem = JSON.parse(from.bytes().toString()) as Pick<RejectCommand, 'code' | 'params'>
      assertKnownFields(problem, { code: 1, params: 1 })
      return { kind, timestamp, receipt, ...problem }
    }
    case 'forget': return { kind, timestamp }
    case 'node': {
      const [id, role] = [from.text(), choiceAt(from.u8(), roles, 'role')]
      const node = { kind, timestamp, id, role, peerAddress: from.text(), apiAddress: from.text() }
      return from.done ? node : { ...node, name: from.text() }
    }
    case 'node-remove': return { kind, timestamp, id: from.text() }
    case 'writes': return { kind, timestamp, writes: Array.from({ length: from.u32() }, () => readAnyWrite(from, timestamp)) }
    case 'cluster-version': {
      const version = from.u32()
      if (version > supportedClusterVersion) throw new UnknownCommandError(`that starts cluster version ${version}`)
      return { kind, timestamp, version }
    }
    case 'authored': {
      if (timestamp !== 0) throw new UnknownCommandError('with unknown fields before its author')
      const [author, command] = [from.text(), readCommand(from)]
      const { kind } = command
      const isAudited = kind === 'access' || kind === 'settings' || kind === 'guard' || kind === 'node' || kind === 'node-remove'
      if (isAudited || kind === 'lease-revoke' || kind === 'proposal-erase') {
        return { ...command, author }
      }
      throw new UnknownCommandError(`${kind} with an author`)
    }
    case 'access': return { kind, timestamp, epoch: from.u64(), ...readAccessChange(from) }
    case 'tokens-used': {
      const uses = Array.from({ length: from.u32() }, () => ({ name: from.text(), usedAt: from.u64() }))
      return { kind, timestamp, uses }
    }
    case 'expiry': {
      const [term, clock] = [from.u64(), from.u64()]
      const keys = Array.from({ length: from.u32() }, () => (
        { deadline: from.u64(), tenant: from.u64(), collection: from.u64(), key: from.text() }))
      const ids = (): string[] => Array.from({ length: from.u32() }, () => from.text())
      return { kind, timestamp, term, clock, keys, ended: ids(), renewed: ids() }
    }
    case 'guard': return { kind, timestamp, tenant: from.text(), change: readGuardChange(from) }
    case 'proposal-erase': return { kind, timestamp, id: from.u64() }
    case 'lease-grant': {
      const lease = JSON.parse(from.bytes().toString()) as LeaseGrant
      assertKnownFields(lease, { id: 1, ttlSeconds: 1, holder: 1, tokenId: 1, actor: 1, description: 1 })
      return { kind, timestamp, lease }
    }
    case 'lease-revoke': {
      const revocation = { kind, timestamp, id: from.text() }
      return from.done ? revocation : { ...revocation, ...readAttribution(from) }
    }
    default: throw new UnknownCommandError(`of unknown kind ${kindNumber}`)
  }
}

/** Reads one byte in which only the bits of `known` may be set. */
function readFlags (from: BinaryReader, known: number): number {
  const flags = from.u8()
  if ((flags & ~known) !== 0) throw new UnknownCommandError(`with the unknown flags ${flags & ~known}`)
  return flags
}

function choiceAt<Choice> (at: number, choices: readonly Choice[], name: string): Choice {
  if (at >= choices.length) throw new UnknownCommandError(`with the unknown ${name} ${at}`)
  return choices[at]!
}

function readSettings (from: BinaryReader): Pick<SettingsCommand, 'settings' | 'expectedHash'> {
  const { expectedHash, ...settings } = JSON.parse(from.bytes().toString()) as Partial<Settings> & Pick<SettingsCommand, 'expectedHash'>
  assertKnownFields(settings, settingNames)
  for (const webhook of settings.webhooks ?? []) assertKnownFields(webhook, webhookNames)
  for (const limits of settings.tenants ?? []) assertKnownFields(limits, tenantLimitNames)
  return expectedHash === undefined ? { settings } : { settings, expectedHash }
}

function readAccessChange (from: BinaryReader): Pick<AccessCommand, 'change' | 'expectedTokens'> {
  const { expectedTokens, ...change } = JSON.parse(from.bytes().toString()) as AccessChange & Pick<AccessCommand, 'expectedTokens'>
  if (!accessActions.includes(change.action)) throw new UnknownCommandError(`with the unknown action ${JSON.stringify(change.action)}`)
  assertKnownFields(change, {
    action: 1, token: 1, name: 1, names: 1, rule: 1, subject: 1, issuer: 1, details: 1, key: 1, recipient: 1, tenant: 1,
  })
  for (const token of expectedTokens ?? []) assertKnownFields(token, { name: 1, id: 1, hash: 1 })
  return expectedTokens === undefined ? { change } : { change, expectedTokens }
}

function readGuardChange (from: BinaryReader): GuardCommand['change'] {
  const change = JSON.parse(from.bytes().toString()) as GuardCommand['change']
  if (!guardActions.includes(change.action)) throw new UnknownCommandError(`with the unknown action ${JSON.stringify(change.action)}`)
  assertKnownFields(change, { action: 1, stages: 1, exempt: 1, requireTrial: 1, reason: 1 })
  return change
}

function assertKnownFields (object: object, known: object): void {
  const unknown = Object.keys(object).find((name) => !Object.hasOwn(known, name))
  if (unknown !== undefined) throw new UnknownCommandError(`with the unknown field ${JSON.stringify(unknown)}`)
}

const decoded = Symbol('decoded')

interface EncodedHere extends Buffer {
  [decoded]?: Command | undefined
}

/**
 * Encodes a command. Also stores the original command as a property of the buffer, so that the leader does not decode
 * its own commands. A WeakMap would do the same, but slows down each garbage collection.
 */
export function encodeOwnCommand (command: Command): Buffer {
  // The log would copy a view of the pool, and the copy would lack the command.
  const data: EncodedHere = ownBytes(encodeCommand(command))
  data[decoded] = command
  return data
}

/**
 * Returns the command that `encodeOwnCommand` stored with the buffer, or decodes the buffer. Removes the stored
 * command, because the Raft log keeps the buffer in memory.
 */
export function decodeOnce (data: Buffer): Command {
  const command = (data as EncodedHere)[decoded]
  if (command === undefined) return decodeCommand(data)
  ;(data as EncodedHere)[decoded] = undefined
  return command
}

/** Encodes a write that shares its log entry with other writes. */
function writeAnyWrite (out: BinaryWriter, command: WriteCommand): void {
  const { receipt, parts } = command
  out.u8((receipt === undefined ? 0 : 1) | (parts === undefined ? 0 : 2))
  if (receipt !== undefined) writeReceipt(out, receipt)
  writeWrite(out, command)
  if (parts !== undefined) writeAllParts(out, parts)
}

function readAnyWrite (from: BinaryReader, timestamp: number): WriteCommand {
  const flags = readFlags(from, 1 | 2)
  const write: WriteCommand = { kind: 'write', timestamp, compare: [], then: [] }
  if ((flags & 1) !== 0) write.receipt = readReceipt(from)
  readWrite(from, write)
  if ((flags & 2) !== 0) write.parts = readAllParts(from)
  return write
}

function writeWrite (out: BinaryWriter, command: WriteCommand): void {
  const { idempotency, expectedTenantNames, expectedCollections, author, expiryClock } = command
  const isAttributed =
    (command.attribution ?? command.step ?? command.repair ?? command.isBlind ?? command.mark) !== undefined
  out.u8((idempotency === undefined ? 0 : 1) | (command.else === undefined ? 0 : 2) |
    (expectedTenantNames === undefined ? 0 : 4) | (author === undefined ? 0 : 8) |
    (command.skipsSchemas === undefined ? 0 : 16) | (expiryClock === undefined ? 0 : 32) |
    (expectedCollections === undefined ? 0 : 64) | (isAttributed ? 128 : 0))
  if (expiryClock !== undefined) out.u64(expiryClock)
  if (idempotency !== undefined) writeIdempotency(out, idempotency)
  if (expectedTenantNames !== undefined) {
    out.u32(expectedTenantNames.length)
    for (const { id, name } of expectedTenantNames) out.text(id).text(name ?? '')
  }
  if (expectedCollections !== undefined) writeExpectedCollections(out, expectedCollections)
  if (author !== undefined) out.text(author)
  if (isAttributed) writeAttribution(out, command)
  out.u16(command.compare.length)
  for (const { tenant, collection, key, revision } of command.compare) {
    out.text(tenant).text(collection).text(key).u64(revision === 'exists' ? existsRevision : revision)
  }
  writeOperations(out, command.then)
  if (command.else !== undefined) writeOperations(out, command.else)
}

type Attributed = Pick<WriteCommand, 'attribution' | 'step' | 'repair' | 'isBlind' | 'mark'>

function writeAttribution (out: BinaryWriter, { attribution = {}, step, repair, isBlind, mark }: Attributed): void {
  const { review } = attribution
  let flags = (review === undefined ? 0 : proposalFlags.review) | (step === undefined ? 0 : proposalFlags.step) |
    (repair === undefined ? 0 : proposalFlags.repair) | (isBlind === undefined ? 0 : proposalFlags.isBlind) |
    (mark === undefined ? 0 : proposalFlags.mark)
  for (const [bit, name] of attributionFields.entries()) if (attribution[name] !== undefined) flags |= 1 << bit
  out.u8(flags)
  for (const name of attributionFields) if (attribution[name] !== undefined) out.text(attribution[name])
  if (review !== undefined) out.bytes(Buffer.from(JSON.stringify(review)))
  if (step !== undefined) out.bytes(Buffer.from(JSON.stringify(step)))
  if (repair !== undefined) out.bytes(Buffer.from(JSON.stringify(repair)))
  if (mark !== undefined) out.bytes(Buffer.from(JSON.stringify(mark)))
}

function readAttribution (from: BinaryReader): Attributed {
  const flags = from.u8()
  if (flags === 0) throw new UnknownCommandError('with an empty attribution')
  const attribution: Attribution = {}
  for (const [bit, name] of attributionFields.entries()) if ((flags & 1 << bit) !== 0) attribution[name] = from.text()
  if ((flags & proposalFlags.review) !== 0) {
    attribution.review = JSON.parse(from.bytes().toString()) as Review
    assertKnownFields(attribution.review, Object.fromEntries(reviewFields.map((name) => [name, 1])))
  }
  const fields: Attributed = (flags & (proposalFlags.step - 1)) === 0 ? {} : { attribution }
  if ((flags & proposalFlags.step) !== 0) {
    fields.step = JSON.parse(from.bytes().toString()) as ProposalStep
    assertKnownFields(fields.step, {
      proposal: 1, content: 1, replaces: 1, id: 1, version: 1, state: 1, event: 1, rollout: 1, term: 1, access: 1,
    })
  }
  if ((flags & proposalFlags.repair) !== 0) {
    fields.repair = JSON.parse(from.bytes().toString()) as { aborts: number[] }
    assertKnownFields(fields.repair, { aborts: 1 })
  }
  if ((flags & proposalFlags.isBlind) !== 0) fields.isBlind = true
  if ((flags & proposalFlags.mark) !== 0) {
    fields.mark = JSON.parse(from.bytes().toString()) as MarkChange
    assertKnownFields(fields.mark, { tenant: 1, kind: 1, ifVersion: 1, content: 1, deletes: 1 })
  }
  return fields
}

function writeExpectedCollections (out: BinaryWriter, collections: ExpectedCollection[]): void {
  out.u32(collections.length)
  for (const { tenant, collection, shared, revisions } of collections) {
    out.text(tenant).text(collection).u8(shared ? 1 : 0).u16(revisions.length)
    for (const revision of revisions) out.u64(revision)
  }
}

function readExpectedCollections (from: BinaryReader): ExpectedCollection[] {
  return Array.from({ length: from.u32() }, () => ({
    tenant: from.text(),
    collection: from.text(),
    shared: readFlags(from, 1) === 1,
    revisions: Array.from({ length: from.u16() }, () => from.u64()),
  }))
}

function writeIdempotency (out: BinaryWriter, { key, fingerprint, expiresAt }: Idempotency): void {
  out.text(key).raw(fingerprint).u64(expiresAt)
}

function readIdempotency (from: BinaryReader): Idempotency {
  return { key: from.text(), fingerprint: from.raw(16), expiresAt: from.u64() }
}

function writeAllParts (out: BinaryWriter, parts: WritePart[]): void {
  out.u32(parts.length)
  for (const { compare, then, idempotency } of parts) {
    out.u16(compare).u32(then).u8(idempotency === undefined ? 0 : 1)
    if (idempotency !== undefined) writeIdempotency(out, idempotency)
  }
}

function readAllParts (from: BinaryReader): WritePart[] {
  const parts: WritePart[] = []
  for (let left = from.u32(); left > 0; left--) {
    const part: WritePart = { compare: from.u16(), then: from.u32() }
    if (readFlags(from, 1) === 1) part.idempotency = readIdempotency(from)
    parts.push(part)
  }
  return parts
}

function writeReceipt (out: BinaryWriter, { id, deadline, keptUntil, isDeduplicated }: Receipt): void {
  out.raw(id).u64(deadline).u64(keptUntil).u8(isDeduplicated ? 1 : 0)
}

function readReceipt (from: BinaryReader): Receipt {
  return {
    id: from.raw(receiptIdBytes), deadline: from.u64(), keptUntil: from.u64(), isDeduplicated: readFlags(from, 1) === 1,
  }
}

/** Reads the rest of the command into `command`. */
function readWrite (from: BinaryReader, command: WriteCommand): WriteCommand {
  // All bits are in use. A further field needs a bit in the flags of the attribution, or a new kind of command.
  const flags = from.u8()
  if ((flags & 32) !== 0) command.expiryClock = from.u64()
  if ((flags & 16) !== 0) command.skipsSchemas = true
  if ((flags & 1) !== 0) command.idempotency = readIdempotency(from)
  if ((flags & 4) !== 0) {
    command.expectedTenantNames = []
    // An empty string encodes null: tenant names are never empty.
    for (let left = from.u32(); left > 0; left--) {
      command.expectedTenantNames.push({ id: from.text(), name: from.text() || null })
    }
  }
  if ((flags & 64) !== 0) command.expectedCollections = readExpectedCollections(from)
  if ((flags & 8) !== 0) command.author = from.text()
  if ((flags & 128) !== 0) Object.assign(command, readAttribution(from))
  for (let left = from.u16(); left > 0; left--) command.compare.push(readCompare(from))
  command.then = readOperations(from)
  if ((flags & 2) !== 0) command.else = readOperations(from)
  return command
}

function readCompare (from: BinaryReader): Compare {
  const compare = { tenant: from.text(), collection: from.text(), key: from.text() }
  const revision = from.u64()
  return { ...compare, revision: revision === existsRevision ? 'exists' : revision }
}

function writeOperations (out: BinaryWriter, operations: Operation[]): void {
  out.u32(operations.length)
  for (const operation of operations) {
    const { tenant, collection, key, tags, data, name, recursive, message, continues } = operation
    writeTypeAndLaterFields(out, operation)
    out.u8((tenant === undefined ? 0 : fieldFlags.tenant) | (collection === undefined ? 0 : fieldFlags.collection) |
      (key === undefined ? 0 : fieldFlags.key) | (tags === undefined ? 0 : fieldFlags.tags) |
      (data === undefined ? 0 : fieldFlags.data) | (name === undefined ? 0 : fieldFlags.name) |
      (recursive === true ? fieldFlags.recursive : 0) |
      (message === undefined && continues === undefined ? 0 : fieldFlags.more))
    if (tenant !== undefined) out.text(tenant)
    if (collection !== undefined) out.text(collection)
    if (key !== undefined) out.text(key)
    if (tags !== undefined) {
      out.u16(tags.length)
      for (const tag of tags) out.text(tag)
    }
    if (name !== undefined) out.text(name)
    if (data !== undefined) out.bytes(data)
    if (message === undefined && continues === undefined) continue
    out.text(message ?? '').u16(continues?.length ?? 0)
    for (const ids of continues ?? []) out.u64(ids.tenant).u64(ids.collection)
  }
}

function writeTypeAndLaterFields (out: BinaryWriter, operation: Operation): void {
  const { type, promotedFrom, ttlSeconds, lease, keepsExpiry, keepPrevious, ring } = operation
  const flags = (promotedFrom === undefined ? 0 : laterFlags.promotedFrom) |
    (ttlSeconds === undefined ? 0 : laterFlags.ttlSeconds) | (lease === undefined ? 0 : laterFlags.lease) |
    (keepsExpiry === undefined ? 0 : laterFlags.keepsExpiry) |
    (keepPrevious === true ? laterFlags.keepPrevious : 0) | (ring === true ? laterFlags.ring : 0)
  out.u8(changeTypes.indexOf(type) | (flags === 0 ? 0 : hasLaterFlags))
  if (flags === 0) return
  out.u8(flags)
  if (promotedFrom !== undefined) out.text(promotedFrom.tenant).u64(promotedFrom.revision)
  if (ttlSeconds !== undefined) out.u32(ttlSeconds)
  if (lease !== undefined) out.text(lease)
}

function readLaterFields (from: BinaryReader, operation: Operation): void {
  const flags = readFlags(from, allLaterFlags)
  if ((flags & laterFlags.promotedFrom) !== 0) operation.promotedFrom = { tenant: from.text(), revision: from.u64() }
  if ((flags & laterFlags.ttlSeconds) !== 0) operation.ttlSeconds = from.u32()
  if ((flags & laterFlags.lease) !== 0) operation.lease = from.text()
  if ((flags & laterFlags.keepsExpiry) !== 0) operation.keepsExpiry = true
  if ((flags & laterFlags.keepPrevious) !== 0) operation.keepPrevious = true
  if ((flags & laterFlags.ring) !== 0) operation.ring = true
}

function readOperations (from: BinaryReader): Operation[] {
  const operations: Operation[] = []
  for (let left = from.u32(); left > 0; left--) {
    const first = from.u8()
    const operation: Operation = { type: choiceAt(first & ~hasLaterFlags, changeTypes, 'change type') }
    if ((first & hasLaterFlags) !== 0) readLaterFields(from, operation)
    const flags = from.u8()
    if ((flags & fieldFlags.tenant) !== 0) operation.tenant = from.text()
    if ((flags & fieldFlags.collection) !== 0) operation.collection = from.text()
    if ((flags & fieldFlags.key) !== 0) operation.key = from.text()
    if ((flags & fieldFlags.tags) !== 0) {
      operation.tags = []
      for (let tags = from.u16(); tags > 0; tags--) operation.tags.push(from.text())
    }
    if ((flags & fieldFlags.name) !== 0) operation.name = from.text()
    if ((flags & fieldFlags.data) !== 0) operation.data = from.bytes()
    if ((flags & fieldFlags.recursive) !== 0) operation.recursive = true
    if ((flags & fieldFlags.more) !== 0) {
      const message = from.text()
      if (message !== '') operation.message = message
      const continues = Array.from({ length: from.u16() }, () => ({ tenant: from.u64(), collection: from.u64() }))
      if (continues.length > 0) operation.continues = continues
    }
    operations.push(operation)
  }
  return operations
}

/** Encodes a draft for another node. The timestamps are 0 until the leader sets them. */
export function encodeDraft (draft: CommandDraft): Buffer {
  return encodeCommand(addTimestamp(draft, 0, 0))
}

/** Decodes a draft. Also accepts an encoded command. The caller must ignore the timestamps in the result. */
export function decodeDraft (bytes: Buffer): CommandDraft {
  const command = decodeCommand(bytes)
  if (command.kind === 'writes') throw new RangeError('a draft is a single command')
  return command
}

/**
 * Adds the leader's time and the expiry of the idempotency key to a draft. Both times are in milliseconds since
 * 1970.
 */
export function addTimestamp (draft: WriteDraft, timestamp: number, expiresAt: number): WriteCommand
export function addTimestamp (draft: CommandDraft, timestamp: number, expiresAt: number): SingleCommand
export function addTimestamp (draft: CommandDraft, timestamp: number, expiresAt: number): SingleCommand {
  if (draft.kind !== 'write') return { ...draft, timestamp }
  // Fields are copied one by one: an object made by spreading takes several times as long to create and to read.
  const { compare, then, else: otherwise, expectedTenantNames, idempotency, receipt, parts, author } = draft
  const command: WriteCommand = { kind: 'write', timestamp, compare, then }
  if (receipt !== undefined) command.receipt = receipt
  if (author !== undefined) command.author = author
  if (draft.attribution !== undefined) command.attribution = draft.attribution
  if (draft.step !== undefined) command.step = draft.step
  if (draft.repair !== undefined) command.repair = draft.repair
  if (draft.isBlind !== undefined) command.isBlind = true
  if (draft.mark !== undefined) command.mark = draft.mark
  if (draft.skipsSchemas !== undefined) command.skipsSchemas = true
  if (otherwise !== undefined) command.else = otherwise
  if (expectedTenantNames !== undefined) command.expectedTenantNames = expectedTenantNames
  if (draft.expectedCollections !== undefined) command.expectedCollections = draft.expectedCollections
  if (idempotency !== undefined) {
    const { key, fingerprint } = idempotency
    command.idempotency = { key, fingerprint, expiresAt }
  }
  if (parts !== undefined) {
    command.parts = parts.map(({ compare, then, idempotency: own }) => own === undefined
      ? { compare, then }
      : { compare, then, idempotency: { key: own.key, fingerprint: own.fingerprint, expiresAt } })
  }
  return command
}

/** Returns the same write with a receipt. */
export function addReceipt (draft: WriteDraft, receipt: Receipt): WriteDraft {
  const { compare, then, else: otherwise, expectedTenantNames, idempotency, parts, author } = draft
  const { id, deadline, keptUntil, isDeduplicated } = receipt
  const write: WriteDraft = { kind: 'write', compare, then, receipt: { id, deadline, keptUntil, isDeduplicated } }
  if (author !== undefined) write.author = author
  if (draft.attribution !== undefined) write.attribution = draft.attribution
  if (draft.step !== undefined) write.step = draft.step
  if (draft.repair !== undefined) write.repair = draft.repair
  if (draft.isBlind !== undefined) write.isBlind = true
  if (draft.mark !== undefined) write.mark = draft.mark
  if (draft.skipsSchemas !== undefined) write.skipsSchemas = true
  if (otherwise !== undefined) write.else = otherwise
  if (expectedTenantNames !== undefined) write.expectedTenantNames = expectedTenantNames
  if (draft.expectedCollections !== undefined) write.expectedCollections = draft.expectedCollections
  if (idempotency !== undefined) write.idempotency = idempotency
  if (parts !== undefined) write.parts = parts
  return write
}
