import { createHash } from 'node:crypto'
import type { FileHandle } from 'node:fs/promises'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Pair } from './pairs.ts'

/**
 * Reads the files of `etcdctl snapshot save`. They are bbolt databases (https://github.com/etcd-io/bbolt): B+ trees of
 * pages. The bucket `key` has one entry for each revision of each key. The entries are in the order of the revisions.
 */

const magic = 0xed0cdaed
const pageHeaderBytes = 16
const elementBytes = 16
const bucketHeaderBytes = 16
const branchType = 1
const leafType = 2
const hashBytes = 32

/** No real page is larger, because etcd rejects requests of more than a few MiB. */
const pageBytesMax = 128 * 1024 * 1024

/** Returns true for the first page of a bbolt database. */
export function isBbolt (start: Buffer): boolean {
  return start.length >= pageHeaderBytes + 16 && start.readUInt32LE(pageHeaderBytes) === magic
}

/** Returns a function that reads the current value of each key. */
export async function openEtcdSnapshot (file: FileHandle, path: string): Promise<() => AsyncGenerator<Pair>> {
  await verify(file, path)
  // A file without a hash can contain any length or page number.
  const { size } = await file.stat()
  const read: Read = async (start, length) => {
    if (start + length > size) throw new RangeError('a page is outside the file')
    return readAt(file, start, length)
  }
  function explain (error: unknown): never {
    throw error instanceof RangeError ? new ExplainedError(`${path} is damaged or incomplete. Create the snapshot again.`) : error
  }
  return readPairs(read, size, path).catch(explain)
}

/** Reads bytes of the file. Throws a RangeError if the file does not contain them. */
type Read = (start: number, length: number) => Promise<Buffer>

/** @throws RangeError if the file is damaged */
async function readPairs (read: Read, size: number, path: string): Promise<() => AsyncGenerator<Pair>> {
  const root = await findKeyBucket(read, size)
  if (root === null) throw new ExplainedError(`${path} is a bbolt database, but not a snapshot of etcd 3. Choose another file.`)
  /** Maps each key to the position of its last entry in the bucket. */
  const last = new Map<string, number>()
  let place = 0
  for await (const { value } of entriesOf(read, root)) last.set(decodeKeyValue(value).key.toString('latin1'), place++)
  return async function * pairs () {
    let at = 0
    for await (const { key: revision, value: record } of entriesOf(read, root)) {
      const pair = decodeKeyValue(record)
      if (last.get(pair.key.toString('latin1')) === at++ && !isTombstone(revision)) yield pair
    }
  }
}

/**
 * Verifies the SHA-256 hash that etcdctl adds after the last page. A database file that was copied from a member has no
 * hash.
 */
async function verify (file: FileHandle, path: string): Promise<void> {
  const { size } = await file.stat()
  if (size < 512 || size % 512 !== hashBytes) return
  const hash = createHash('sha256')
  const content = file.createReadStream({ start: 0, end: size - hashBytes - 1, autoClose: false })
  for await (const chunk of content) hash.update(chunk as Buffer)
  const stored = await readAt(file, size - hashBytes, hashBytes)
  if (!hash.digest().equals(stored)) throw new ExplainedError(`${path} is damaged: its checksum is wrong. Create the snapshot again.`)
}

/** Returns the first page of the bucket `key`. */
async function findKeyBucket (read: Read, size: number): Promise<Tree | null> {
  const first = await read(0, 4096)
  const pageBytes = first.readUInt32LE(pageHeaderBytes + 8)
  const second = await read(pageBytes, 4096)
  // The first two pages contain the metadata of the file. The page with the higher transaction id is newer.
  const transaction = (page: Buffer): bigint => page.readBigUInt64LE(pageHeaderBytes + 48)
  const newest = isBbolt(second) && transaction(second) > transaction(first) ? second : first
  // A file that was cut can still contain all pages of the tree.
  const pages = Number(newest.readBigUInt64LE(pageHeaderBytes + 40))
  if (size < pages * pageBytes || ![0, hashBytes].includes(size % pageBytes)) throw new RangeError('the file was cut')
  const root = await readPage(read, pageBytes, newest.readBigUInt64LE(pageHeaderBytes + 16))
  for await (const { key, value } of entriesOf(read, { pageBytes, page: root })) {
    if (key.toString() !== 'key') continue
    const page = value.readBigUInt64LE(0)
    // A small bucket is stored in its parent.
    return { pageBytes, page: page === 0n ? value.subarray(bucketHeaderBytes) : await readPage(read, pageBytes, page) }
  }
  return null
}

type Entry = Pick<Pair, 'key' | 'value'>

interface Tree {
  pageBytes: number
  page: Buffer
}

/** Returns the entries of a page and of all pages below it. */
async function * entriesOf (read: Read, { pageBytes, page }: Tree, seen = new Set<bigint>()): AsyncGenerator<Entry> {
  const type = page.readUInt16LE(8)
  if (type !== branchType && type !== leafType) throw new RangeError('a page is not a part of a tree')
  const count = page.readUInt16LE(10)
  for (let index = 0; index < count; index++) {
    const element = page.subarray(pageHeaderBytes + index * elementBytes)
    if (type === branchType) {
      const id = element.readBigUInt64LE(8)
      if (seen.has(id)) throw new RangeError('a page is in the tree twice')
      yield * entriesOf(read, { pageBytes, page: await readPage(read, pageBytes, id) }, seen.add(id))
    } else {
      const [keyAt, keyBytes, valueBytes] = [element.readUInt32LE(4), element.readUInt32LE(8), element.readUInt32LE(12)]
      const valueAt = keyAt + keyBytes
      if (valueAt + valueBytes > element.length) throw new RangeError('an entry is outside its page')
      yield { key: element.subarray(keyAt, valueAt), value: element.subarray(valueAt, valueAt + valueBytes) }
    }
  }
}

/** Reads a page. A large entry continues on the next pages, and the header contains the number of these pages. */
async function readPage (read: Read, pageBytes: number, id: bigint): Promise<Buffer> {
  const start = Number(id) * pageBytes
  const bytes = pageBytes * (1 + (await read(start, pageHeaderBytes)).readUInt32LE(12))
  if (bytes > pageBytesMax) throw new RangeError('a page is too large')
  return read(start, bytes)
}

async function readAt (file: FileHandle, start: number, length: number): Promise<Buffer> {
  const { buffer } = await file.read(Buffer.alloc(length), 0, length, start)
  return buffer
}

/**
 * Returns true if the entry with this revision is a deletion. A revision has 17 bytes: two numbers of 8 bytes with `_`
 * between them. The revision of a deletion has a `t` as an additional last byte.
 */
function isTombstone (revision: Buffer): boolean {
  return revision.length === 18
}

/** Decodes the protocol buffer message `mvccpb.KeyValue`. Field 1 is the key, 5 the value, and 6 the lease. */
function decodeKeyValue (message: Buffer): Pair {
  const pair: Pair = { key: Buffer.alloc(0), value: Buffer.alloc(0), isTemporary: false }
  let at = 0
  function readNumber (): number {
    let number = 0
    for (let factor = 1; ; factor *= 128) {
      const byte = message.readUInt8(at++)
      number += (byte & 0x7f) * factor
      if (byte < 0x80) return number
    }
  }
  while (at < message.length) {
    const tag = readNumber()
    const number = readNumber()
    if (tag >> 3 === 6) pair.isTemporary = number !== 0
    // Only the key and the value are byte strings. All other fields are numbers.
    if ((tag & 7) !== 2) continue
    const bytes = message.subarray(at, at += number)
    if (at > message.length) throw new RangeError('a field is outside its message')
    if (tag >> 3 === 1) pair.key = bytes
    else pair.value = bytes
  }
  return pair
}
