import { promisify } from 'node:util'
import { gunzip, gzip, type ZlibOptions } from 'node:zlib'
import { crc32c } from '@node-rs/crc32'
import { runBackgroundJob } from '../../model/thread-pool.ts'

/** Thrown if a backup cannot be used. The message contains the reason and the solution. */
export class BackupError extends Error {
  readonly code: 'BACKUP_DAMAGED' | 'BACKUP_TRUNCATED' | 'BACKUP_VERSION' | 'BACKUP_ORDER' | 'BACKUP_OTHER_CLUSTER' |
    'BACKUP_IN_USE'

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

/** Maximum length of a gzip member. Without this limit, a damaged length could cause a huge allocation of memory. */
const memberBytesMax = 512 * 1024 * 1024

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
  return gunzipAsync(member, { chunkSize: Math.min(Math.max(outputBytes.min, contentBytes + 1), outputBytes.max) })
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
  let checksum = 0
  let end = 0
  const members = inParallel(splitMembers(chunks), async (member) => (
    { member, content: await decompress(member).catch(() => null) }))
  for await (const { member, content } of members) {
    if (!isWhole(member)) throw truncated(end)
    checksum = checksumOf(member, checksum)
    if (content === null || checksum !== member.readUInt32BE(checksumAt)) throw damaged(end)
    end += member.length
    // The checksums start again in the next part.
    if (isEnd(content)) checksum = 0
    yield { content, end }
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

/** The last member can be incomplete. */
async function * splitMembers (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let waiting: Buffer[] = []
  let waitingBytes = 0
  let neededBytes = headBytes
  let offset = 0
  for await (const chunk of chunks) {
    waiting.push(chunk)
    waitingBytes += chunk.length
    while (waitingBytes >= neededBytes) {
      const bytes = waiting.length === 1 ? waiting[0]! : Buffer.concat(waiting)
      const length = memberLength(bytes, offset)
      if (length <= bytes.length) {
        yield bytes.subarray(0, length)
        offset += length
      }
      waiting = [length <= bytes.length ? bytes.subarray(length) : bytes]
      waitingBytes = waiting[0]!.length
      neededBytes = length <= bytes.length ? headBytes : length
    }
  }
  if (waitingBytes > 0) yield Buffer.concat(waiting)
}

function memberLength (bytes: Buffer, offset: number): number {
  const length = bytes.readUInt32BE(lengthAt)
  const isValid = isBackup(bytes) && length > headBytes && length <= memberBytesMax
  if (isValid) return length
  if (offset > 0) throw damaged(offset)
  throw new BackupError('BACKUP_DAMAGED', 'this is not a Changewell backup, or its first bytes are damaged. Use another file.')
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
