import { once } from 'node:events'
import { promisify } from 'node:util'
import { createInflateRaw, gunzip, gzip, type ZlibOptions } from 'node:zlib'
import { runBackgroundJob } from '../../lib/pacing/thread-pool.ts'
import { crc32c } from '../../lib/crc32c.ts'

/** Thrown if a backup cannot be used. The message contains the reason and the solution. */
export class BackupError extends Error {
  readonly code: 'BACKUP_DAMAGED' | 'BACKUP_TRUNCATED' | 'BACKUP_VERSION' | 'BACKUP_ORDER' | 'BACKUP_OTHER_CLUSTER' |
    'BACKUP_IN_USE' | 'BACKUP_BEFORE_UPGRADE'

  constructor (code: BackupError['code'], message: string) {
    super(message)
    this.name = 'BackupError'
    this.code = code
  }
}

/**
 * Start of each member: a gzip header without time and file name, and an extra field "CW" of 8 bytes (RFC 1952, section
 * 2.3). The extra field contains the length of the member and a checksum, 4 bytes each.
 */
const memberStart = Buffer.from('1f8b08040000000000ff0c0043570800', 'hex')
const lengthAt = memberStart.length
const checksumAt = lengthAt + 4
const headBytes = checksumAt + 4

/** Length of the gzip header that `zlib.gzip` writes. This header has no optional fields. */
const plainHeadBytes = 10

/** A gzip member ends with the CRC and the length of its content. */
const trailerBytes = 8

const memberBytesMax = 512 * 1024 * 1024

/** Only members with very large values are longer. The reader checks the length of such a member while it arrives. */
const usualBytesMax = 2 * 1024 * 1024

/** Number of gzip members that are compressed or decompressed at the same time. */
const concurrency = 2

const endMark = Buffer.from('{"end":')

const gzipAsync = promisify<Buffer, ZlibOptions, Buffer>(gzip)
const gunzipAsync = promisify<Buffer, ZlibOptions, Buffer>(gunzip)

/** Output buffers for zlib. By default, each 16 KiB of output needs a separate call in the thread pool. */
const outputBytes = { min: 1024, max: 4 * 1024 * 1024 }

function compress (content: Buffer): Promise<Buffer> {
  const chunkSize = Math.max(outputBytes.min, content.length >> 1)
  return runBackgroundJob(() => gzipAsync(content, { level: 1, chunkSize }))
}

async function decompress (member: Buffer): Promise<Buffer> {
  // A gzip member ends with the length of its content. `readUInt32LE` throws if the gzip member is too short.
  const contentBytes = member.readUInt32LE(member.length - 4)
  const chunkSize = Math.min(Math.max(outputBytes.min, contentBytes + 1), outputBytes.max)
  return gunzipAsync(member, { chunkSize, maxOutputLength: contentBytes + 1 })
}

/**
 * Compresses the contents of one part of a backup. The checksum of a member is a CRC32C of all bytes from the start of
 * the part to the end of the member, except the checksums.
 */
export async function * writeMembers (contents: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let checksum = 0
  for await (const gzipped of inParallel(contents, compress)) {
    const member = Buffer.allocUnsafe(headBytes + gzipped.length - plainHeadBytes)
    memberStart.copy(member)
    member.writeUInt32BE(member.length, lengthAt)
    gzipped.copy(member, headBytes, plainHeadBytes)
    checksum = checksumOf(member, checksum)
    member.writeUInt32BE(checksum, checksumAt)
    yield member
  }
}

/** @param start the first bytes of a file */
export function isBackup (start: Buffer): boolean {
  return start.subarray(0, memberStart.length).equals(memberStart)
}

/** Returns true for the content of the last member of a part. */
export function isEnd (content: Buffer): boolean {
  return content.subarray(0, endMark.length).equals(endMark)
}

export interface Member {
  content: Buffer
  /** Offset of the first byte after the member. */
  end: number
}

/**
 * Reads the members of a backup from chunks of any size and verifies them.
 *
 * @throws BackupError BACKUP_DAMAGED, BACKUP_TRUNCATED; any error of `chunks`
 */
export async function * readMembers (chunks: AsyncIterable<Buffer>): AsyncGenerator<Member> {
  let isFirst = true
  const members = inParallel(splitMembers(chunks), async (member) => {
    if (member instanceof BackupError) throw member
    return { ...member, content: await decompress(member.bytes).catch(() => null) }
  })
  for await (const { bytes, offset, startsPart, content } of members) {
    if (content === null || startsPart !== isFirst) throw damaged(offset)
    isFirst = isEnd(content)
    yield { content, end: offset + bytes.length }
  }
}

/**
 * Returns the content of the last member of a file. Null if the file does not end with a complete member.
 *
 * @param tail the last bytes of the file, which must contain the whole member
 */
export async function readLastMember (tail: Buffer): Promise<Buffer | null> {
  const member = tail.subarray(Math.max(0, tail.lastIndexOf(memberStart)))
  return isWhole(member) ? decompress(member).catch(() => null) : null
}

function isWhole (member: Buffer): boolean {
  return member.length >= headBytes && member.readUInt32BE(lengthAt) === member.length
}

function checksumOf (member: Buffer, before: number): number {
  return crc32c(member.subarray(headBytes), crc32c(member.subarray(0, checksumAt), before))
}

interface CompressedMember {
  bytes: Buffer
  offset: number
  /** True if the checksum does not continue the previous one. */
  startsPart: boolean
}

/**
 * Returns the members with a valid checksum. A wrong length could otherwise cause the decompression of the whole file.
 * An error is the last item, so that the caller first gets the members that are still being decompressed.
 */
async function * splitMembers (chunks: AsyncIterable<Buffer>): AsyncGenerator<CompressedMember | BackupError> {
  let waiting: Buffer[] = []
  let waitingBytes = 0
  let neededBytes = headBytes
  let offset = 0
  let checksum = 0
  for await (const chunk of chunks) {
    waiting.push(chunk)
    waitingBytes += chunk.length
    while (waitingBytes >= neededBytes) {
      const start = waiting.length === 1 ? waiting[0]! : Buffer.concat(waiting)
      const length = start.readUInt32BE(lengthAt)
      if (!isBackup(start) || length <= headBytes || length > memberBytesMax) return yield invalidHead(offset)
      if (length > start.length) {
        if (start.length >= usualBytesMax && !await canContinue(start)) return yield damaged(offset)
        waiting = [start]
        neededBytes = Math.min(length, Math.max(usualBytesMax, 2 * start.length))
        continue
      }
      const bytes = start.subarray(0, length)
      const stored = bytes.readUInt32BE(checksumAt)
      const startsPart = offset === 0 || checksumOf(bytes, checksum) !== stored
      if (startsPart && checksumOf(bytes, 0) !== stored) return yield damaged(offset)
      yield { bytes, offset, startsPart }
      checksum = stored
      offset += length
      waiting = [start.subarray(length)]
      waitingBytes -= length
      neededBytes = headBytes
    }
  }
  // Callers continue a truncated backup after its last complete part. A wrong length must not drop the later parts.
  if (waitingBytes > 0) yield await canContinue(Buffer.concat(waiting)) ? truncated(offset) : damaged(offset)
}

/** Returns true if the bytes are only the start of a member. Compressed data marks its own end. */
async function canContinue (start: Buffer): Promise<boolean> {
  if (start.length <= headBytes) return true
  const inflate = createInflateRaw({ chunkSize: 256 * 1024 })
  try {
    await once(inflate.end(start.subarray(headBytes)).resume(), 'end')
    return start.length < headBytes + inflate.bytesWritten + trailerBytes
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'Z_BUF_ERROR'
  }
}

function invalidHead (offset: number): BackupError {
  if (offset > 0) return damaged(offset)
  return new BackupError('BACKUP_DAMAGED', 'this is not a Changewell backup, or its first bytes are damaged. Use another file.')
}

function damaged (offset: number): BackupError {
  return new BackupError('BACKUP_DAMAGED', `the backup is damaged after byte ${offset}. Use another backup.`)
}

export function truncated (offset: number): BackupError {
  return new BackupError('BACKUP_TRUNCATED', `the backup is incomplete: it ends after byte ${offset}. Use another backup.`)
}

/** Converts items concurrently, and returns the results in the order of the items. */
async function * inParallel<Item, Result> (
  items: AsyncIterable<Item>, convert: (item: Item) => Promise<Result>
): AsyncGenerator<Result> {
  const running: Array<Promise<Result>> = []
  for await (const item of items) {
    const result = convert(item)
    // Prevent an unhandled rejection. The caller gets the error when it reads this result.
    result.catch(() => {})
    running.push(result)
    if (running.length === concurrency) yield running.shift()!
  }
  yield * running
}
