import type { Configuration, Entry, EntryId, Message, MessageType, NodeId, ProposedEntry } from '../core/index.ts'
import { WireReader, WireWriter } from './wire.ts'

/**
 * The binary encoding of Raft messages: type (u8), term (u64), node ids of sender and receiver (8 bytes each), then the
 * fields of the message type in the order of `writeMessage`.
 */

/**
 * The first byte of a message is the index of its type in this array. Append new types at the end, with a new protocol
 * version.
 */
const messageTypes: MessageType[] = [
  'append', 'append-response', 'heartbeat', 'heartbeat-response', 'vote', 'pre-vote', 'vote-response',
  'pre-vote-response', 'snapshot', 'timeout-now', 'transfer-leader', 'propose', 'read-index', 'read-index-response',
]

/** Upper bound for the total size of all fields except entries, read contexts and the node ids of a snapshot. */
const fixedBytes = 64
const entryHeadBytes = 13

/** Returns an upper bound for the size of the encoded message. */
export function messageBytesMax (message: Message): number {
  switch (message.type) {
    case 'append':
    case 'propose':
      return fixedBytes + entriesBytesMax(message.entries)
    case 'snapshot': {
      const { voters, votersOutgoing, learners, learnersNext } = message.snapshot.configuration
      return fixedBytes + 8 * (voters.length + votersOutgoing.length + learners.length + learnersNext.length)
    }
    default:
      return fixedBytes + ('context' in message ? 3 * (message.context?.length ?? 0) : 0)
  }
}

function entriesBytesMax (entries: readonly ProposedEntry[]): number {
  let bytes = 0
  for (const { data } of entries) bytes += entryHeadBytes + data.length
  return bytes
}

/**
 * Writes the message to `target` from offset `at` on, and returns the end offset. There must be room for
 * `messageBytesMax` bytes.
 */
export function writeMessage (message: Message, target: Buffer, at: number): number {
  const output = new WireWriter(target, at)
  output.u8(messageTypes.indexOf(message.type)).u64(message.term).id(message.from).id(message.to)
  switch (message.type) {
    case 'append':
      output.u64(message.index).u64(message.logTerm).u64(message.commit)
      writeEntries(output, message.entries)
      break
    case 'append-response':
      output.u64(message.index).flag(message.reject).u64(message.hint).u64(message.hintTerm)
      break
    case 'heartbeat':
      output.u64(message.commit)
      writeContext(output, message.context)
      break
    case 'heartbeat-response':
      writeContext(output, message.context)
      break
    case 'vote':
    case 'pre-vote':
      output.u64(message.index).u64(message.logTerm).flag(message.transfer)
      writeCommitted(output, message.committed)
      break
    case 'vote-response':
    case 'pre-vote-response':
      output.flag(message.reject)
      writeCommitted(output, message.committed)
      break
    case 'snapshot':
      output.u64(message.snapshot.index).u64(message.snapshot.term)
      writeConfiguration(output, message.snapshot.configuration)
      break
    case 'propose':
      output.u32(message.entries.length)
      for (const { type, data } of message.entries) output.u8(type).bytes(data)
      break
    case 'read-index':
      output.text(message.context)
      break
    case 'read-index-response':
      output.u64(message.index).text(message.context)
      break
    case 'timeout-now':
    case 'transfer-leader':
      break
  }
  return output.at
}

/**
 * The data of each entry is a view of the message buffer. Entries stay in memory for a long time, so a small message in
 * a large buffer is copied first. Otherwise, the entries of the message would keep the whole buffer in memory.
 *
 * @throws RangeError for an invalid message
 */
export function decodeMessage (bytes: Buffer): Message {
  const isAppend = bytes[0] === 0
  const input = new WireReader(isAppend ? detachSmall(bytes) : bytes)
  const message = readMessage(input)
  if (!input.done) throw new RangeError('unexpected data after the message')
  return message
}

/**
 * Socket reads return buffers of up to 64 KiB. A message that uses less than this share of its buffer is copied, so
 * that the buffer can be freed.
 */
const bufferFractionMin = 1 / 8

function detachSmall (bytes: Buffer): Buffer {
  return bytes.length < bytes.buffer.byteLength * bufferFractionMin ? Buffer.from(bytes) : bytes
}

function readMessage (input: WireReader): Message {
  const type = messageTypes[input.u8()]
  const envelope = { term: input.u64(), from: input.id(), to: input.id() }
  switch (type) {
    case 'append': {
      const [index, logTerm, commit] = [input.u64(), input.u64(), input.u64()]
      return { type, ...envelope, index, logTerm, commit, entries: readEntries(input, index) }
    }
    case 'append-response':
      return { type, ...envelope, index: input.u64(), reject: input.flag(), hint: input.u64(), hintTerm: input.u64() }
    case 'heartbeat':
      return { type, ...envelope, commit: input.u64(), context: readContext(input) }
    case 'heartbeat-response':
      return { type, ...envelope, context: readContext(input) }
    case 'vote':
    case 'pre-vote': {
      const [index, logTerm, transfer] = [input.u64(), input.u64(), input.flag()]
      return { type, ...envelope, index, logTerm, transfer, ...readCommitted(input) }
    }
    case 'vote-response':
    case 'pre-vote-response':
      return { type, ...envelope, reject: input.flag(), ...readCommitted(input) }
    case 'snapshot': {
      const [index, term] = [input.u64(), input.u64()]
      return { type, ...envelope, snapshot: { index, term, configuration: readConfiguration(input) } }
    }
    case 'propose':
      return { type, ...envelope, entries: readProposed(input) }
    case 'read-index':
      return { type, ...envelope, context: input.text() }
    case 'read-index-response':
      return { type, ...envelope, index: input.u64(), context: input.text() }
    case 'timeout-now':
    case 'transfer-leader':
      return { type, ...envelope }
    default:
      throw new RangeError('unknown message type')
  }
}

/** Indexes are not sent, because they are consecutive. */
function writeEntries (output: WireWriter, entries: readonly Entry[]): void {
  output.u32(entries.length)
  for (const { term, type, data } of entries) output.u64(term).u8(type).bytes(data)
}

/** Does not allocate memory based on `count`, which is untrusted. */
function readEntries (input: WireReader, previousIndex: number): Entry[] {
  const entries: Entry[] = []
  const count = input.u32()
  if (previousIndex + count > Number.MAX_SAFE_INTEGER) throw new RangeError('entry index too large')
  for (let i = 1; i <= count; i++) {
    entries.push({ index: previousIndex + i, term: input.u64(), type: input.u8(), data: input.bytes() })
  }
  return entries
}

function readProposed (input: WireReader): ProposedEntry[] {
  const entries: ProposedEntry[] = []
  for (let remaining = input.u32(); remaining > 0; remaining--) entries.push({ type: input.u8(), data: input.bytes() })
  return entries
}

/** An empty text means null. A context is never empty. */
function writeContext (output: WireWriter, context: string | null): void {
  output.text(context ?? '')
}

/** Writes a flag, followed by index and term if the flag is set. */
function writeCommitted (output: WireWriter, committed: EntryId | undefined): void {
  output.flag(committed !== undefined)
  if (committed !== undefined) output.u64(committed.index).u64(committed.term)
}

function readCommitted (input: WireReader): { committed?: EntryId } {
  return input.flag() ? { committed: { index: input.u64(), term: input.u64() } } : {}
}

function readContext (input: WireReader): string | null {
  return input.text() || null
}

interface ConfigurationWriter {
  u8 (value: number): unknown
  u16 (value: number): unknown
  raw (bytes: Buffer): unknown
}

interface ConfigurationReader {
  u8 (): number
  u16 (): number
  raw (bytes: number): Buffer
}

/**
 * Writes four lists of node ids, each with its length (u16), then `autoLeave` (u8). The database stores the
 * configuration in the same format.
 */
export function writeConfiguration (output: ConfigurationWriter, configuration: Configuration): void {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = configuration
  for (const ids of [voters, votersOutgoing, learners, learnersNext]) {
    output.u16(ids.length)
    for (const id of ids) output.raw(idBytes(id))
  }
  output.u8(Number(autoLeave))
}

/** @throws RangeError for an invalid configuration */
export function readConfiguration (input: ConfigurationReader): Configuration {
  const ids = (): NodeId[] => Array.from({ length: input.u16() }, () => input.raw(8).toString('hex'))
  return { voters: ids(), votersOutgoing: ids(), learners: ids(), learnersNext: ids(), autoLeave: input.u8() === 1 }
}

function idBytes (id: NodeId): Buffer {
  const bytes = Buffer.from(id, 'hex')
  if (bytes.length !== 8) throw new RangeError(`invalid node id ${id}: must be 16 hex digits`)
  return bytes
}
