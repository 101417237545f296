import { randomBytes } from 'node:crypto'
import { crc32c } from '@node-rs/crc32'
import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'
import { UnknownCommandError } from '../../model/command.ts'

/** One record of the queue file. */
export type QueueEvent =
  { kind: 'added', number: number, bytes: Buffer } |
  { kind: 'removed', number: number }

/** The queue file was modified by another program, or the disk lost synced data. */
export class QueueDamagedError extends Error {
  readonly code = 'QUEUE_DAMAGED'

  constructor (path: string, at: number) {
    super(`the write queue ${path} is damaged at byte ${at} and may contain acknowledged writes. Restore the file from a backup. ` +
      'To start without the file, move it to another directory. The writes in the file are then lost, ' +
      'and their receipts report that the writes were not applied.')
  }
}

const fileMagic = Buffer.from('CWQUEUE\n')
const saltBytes = 8
const magic = Buffer.from('CWQ1')
const blockHeaderBytes = 12
const kinds = { added: 1, removed: 2 }

/** Size of the file header: "CWQUEUE", a line feed, and 8 random bytes. */
export const headerBytes = fileMagic.length + saltBytes

export function newHeader (): Buffer {
  return Buffer.concat([fileMagic, randomBytes(saltBytes)])
}

/**
 * Encodes events as one block, which is written and synced as a whole. A block consists of "CWQ1", the length of the
 * content, its CRC32C, and the content. The checksum includes the random file header, so data from a client cannot be
 * mistaken for a block.
 */
export function encodeBlock (events: readonly QueueEvent[], header: Buffer): Buffer {
  const content = new BinaryWriter()
  for (const event of events) {
    content.u8(kinds[event.kind]).u64(event.number)
    if (event.kind === 'added') content.bytes(event.bytes)
  }
  const bytes = content.finish()
  const blockHeader = Buffer.allocUnsafe(blockHeaderBytes)
  magic.copy(blockHeader)
  blockHeader.writeUInt32BE(bytes.length, 4)
  blockHeader.writeUInt32BE(checksumOf(header, blockHeader, bytes), 8)
  return Buffer.concat([blockHeader, bytes])
}

/**
 * Returns the events of a file, and the length of its complete blocks. Each block is synced before the next one is
 * written. After a crash, only the last block can be incomplete, and its writes were not acknowledged.
 *
 * @throws QueueDamagedError if a valid block follows an invalid one, or if the file is not a queue
 */
export function decodeBlocks (file: Buffer, path: string): { events: QueueEvent[], length: number } {
  if (!file.subarray(0, fileMagic.length).equals(fileMagic)) throw new QueueDamagedError(path, 0)
  const events: QueueEvent[] = []
  let at = headerBytes
  for (let content = blockAt(file, at); content !== null; content = blockAt(file, at)) {
    events.push(...eventsOf(content))
    at += blockHeaderBytes + content.length
  }
  for (let next = file.indexOf(magic, at + 1); next !== -1; next = file.indexOf(magic, next + 1)) {
    if (blockAt(file, next) !== null) throw new QueueDamagedError(path, at)
  }
  return { events, length: at }
}

function blockAt (file: Buffer, at: number): Buffer | null {
  if (at + blockHeaderBytes > file.length || magic.compare(file, at, at + magic.length) !== 0) return null
  const blockHeader = file.subarray(at, at + blockHeaderBytes)
  const length = blockHeader.readUInt32BE(4)
  if (at + blockHeaderBytes + length > file.length) return null
  const content = file.subarray(at + blockHeaderBytes, at + blockHeaderBytes + length)
  const checksum = checksumOf(file.subarray(0, headerBytes), blockHeader, content)
  return blockHeader.readUInt32BE(8) === checksum ? content : null
}

function checksumOf (header: Buffer, blockHeader: Buffer, content: Buffer): number {
  return crc32c(content, crc32c(blockHeader.subarray(0, 8), crc32c(header)))
}

function eventsOf (content: Buffer): QueueEvent[] {
  const from = new BinaryReader(content)
  const events: QueueEvent[] = []
  while (!from.done) {
    const kind = from.u8()
    if (kind !== kinds.added && kind !== kinds.removed) throw new UnknownCommandError(`in a record of unknown kind ${kind}`)
    const number = from.u64()
    events.push(kind === kinds.added ? { kind: 'added', number, bytes: from.bytes() } : { kind: 'removed', number })
  }
  return events
}
