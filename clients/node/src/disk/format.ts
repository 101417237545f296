import { crc32 } from 'node:zlib'
import type { Copy } from '../copy.ts'
import { Entry, type EntrySource } from '../entry.ts'
import type { Expiry } from '../expiry.ts'
import { TimeSlice } from '../time-slice.ts'
import type { Tenant, Update } from '../update.ts'
import { ByteReader, ByteWriter } from './bytes.ts'

// The format of the copy on disk: see docs/internals/replica-file.md.

const magic = Buffer.from('CWCOPY1\n')
/** Length of the magic bytes and of the id of the file. */
export const headerBytes = 16
/** Length and checksum. */
const blockHeaderBytes = 8
/** Flags, revision and time. */
const blockStartBytes = 17
export const blockHeadBytes = blockHeaderBytes + blockStartBytes
const blockBytes = 64 * 1024

const flags = { isContinued: 1, isWhole: 2 }
const kinds = { tenant: 0, put: 1, delete: 2, collectionCreate: 3, collectionDelete: 4, inheritedPut: 5 }

/**
 * Starts the key of a deletion that describes the expiry of the next record. No real key has a control character, so
 * clients that know no expiry can read the file.
 */
const expiryMark = '\0'

/** Writes one record. */
export type WriteRecord = (writer: ByteWriter) => void

export function headerOf (id: Buffer): Buffer {
  return Buffer.concat([magic, id])
}

export function tenantRecord ({ clusterId, id, name }: Tenant): WriteRecord {
  return (writer) => {
    writer.u8(kinds.tenant)
    for (const text of [clusterId, id, name]) writer.name(text)
  }
}

export function collectionRecord (name: string, exists: boolean): WriteRecord {
  return (writer) => {
    writer.u8(exists ? kinds.collectionCreate : kinds.collectionDelete)
    writer.name(name)
  }
}

/** @param entry null deletes the key */
export function keyRecord (collection: string, key: string, entry: Entry | null): WriteRecord {
  return (writer) => {
    if (entry?.expiry !== undefined) keyRecord(collection, expiryMark + JSON.stringify(entry.expiry), null)(writer)
    const putKind = entry?.from === undefined ? kinds.put : kinds.inheritedPut
    writer.u8(entry === null ? kinds.delete : putKind)
    writer.name(collection)
    writer.name(key)
    if (entry === null) return
    writer.u64(entry.revision)
    writer.u64(entry.timestamp)
    writer.text(entry.peekText())
    if (entry.from !== undefined) writer.name(entry.from)
  }
}

export function * updateRecords (update: Update): Generator<WriteRecord> {
  const { tenant, collections } = update
  if (tenant !== null) yield tenantRecord(tenant)
  for (const [name, { exists, isWhole, entries }] of collections) {
    if (isWhole) yield collectionRecord(name, exists)
    for (const [key, found] of entries) yield keyRecord(name, key, update.entryOf(key, found))
  }
}

/**
 * Packs the records of one step into blocks. Each block has the revision at the time when it is complete, because the
 * copy can change while the caller writes the blocks.
 */
export function * blocksOf (records: Iterable<WriteRecord>, copy: Copy): Generator<Buffer, void> {
  const writer = new ByteWriter(2 * blockBytes)
  for (const writeRecord of records) {
    if (writer.length >= blockBytes) {
      yield blockOf(writer.bytes, flags.isContinued, copy)
      writer.length = 0
    }
    writeRecord(writer)
  }
  yield blockOf(writer.bytes, 0, copy)
}

function blockOf (records: Buffer, flag: number, { revision, confirmedAt }: Copy): Buffer {
  const start = new ByteWriter(blockStartBytes)
  start.u8(flag)
  start.u64(revision)
  start.u64(confirmedAt)
  const content = Buffer.concat([start.bytes, records])
  const head = new ByteWriter(blockHeaderBytes)
  head.u32(content.length)
  head.u32(crc32(content))
  return Buffer.concat([head.bytes, content])
}

/** Reads the start of a block without its checksum. Returns null if the bytes start no block. */
export function readBlockHead (head: Buffer): { bytes: number, isContinued: boolean, revision: number } | null {
  if (head.length < blockHeadBytes || head.readUInt32BE() < blockStartBytes) return null
  const reader = new ByteReader(head, blockHeaderBytes)
  const isContinued = (reader.u8() & flags.isContinued) !== 0
  return { bytes: blockHeaderBytes + head.readUInt32BE(), isContinued, revision: reader.u64() }
}

/** Reads all complete steps of a file into an empty copy. Ignores everything after the first damaged block. */
export async function decode (file: Buffer, copy: Copy): Promise<void> {
  const slice = new TimeSlice()
  const end = await endOfSteps(file, slice)
  const reader = new ByteReader(file, headerBytes)
  const source = entriesOf(file)
  while (reader.position < end) {
    const blockEnd = reader.u32() + reader.position + 4
    reader.u32()
    if ((reader.u8() & flags.isWhole) !== 0) copy.clear()
    copy.revision = reader.u64()
    copy.confirmedAt = reader.u64()
    while (reader.position < blockEnd) readRecord(reader, copy, source)
    if (slice.isOver) await slice.next()
  }
}

/** Returns the end of the last step of which all blocks are intact. */
async function endOfSteps (file: Buffer, slice: TimeSlice): Promise<number> {
  let end = 0
  if (!file.subarray(0, magic.length).equals(magic)) return end
  for (let start = headerBytes; start + blockHeaderBytes < file.length;) {
    const length = file.readUInt32BE(start)
    const next = start + blockHeaderBytes + length
    // After a power failure, the file can end with zeros. The checksum of an empty block is zero too.
    if (length < blockStartBytes || next > file.length) break
    const content = file.subarray(start + blockHeaderBytes, next)
    if (crc32(content) !== file.readUInt32BE(start + 4)) break
    if ((content[0]! & flags.isContinued) === 0) end = next
    start = next
    if (slice.isOver) await slice.next()
  }
  return end
}

function entriesOf (file: Buffer): EntrySource {
  const reader = new ByteReader(file)
  return {
    read (position) {
      reader.position = position
      let kind = reader.u8()
      let expiry: Expiry | undefined
      reader.skipName()
      if (kind === kinds.delete) {
        expiry = JSON.parse(reader.name().slice(expiryMark.length))
        kind = reader.u8()
        reader.skipName()
      }
      const [key, revision, timestamp, text] = [reader.name(), reader.u64(), reader.u64(), reader.text()]
      const from = kind === kinds.inheritedPut ? reader.repeatedName() : undefined
      return new Entry(key, text, revision, timestamp, from, expiry)
    },
  }
}

/** @param position the start of the record, or of its expiry */
function readRecord (reader: ByteReader, copy: Copy, source: EntrySource, position = reader.position): void {
  const kind = reader.u8()
  if (kind === kinds.tenant) {
    copy.tenant = { clusterId: reader.name(), id: reader.name(), name: reader.name() }
    return
  }
  const table = copy.table(reader.repeatedName())
  if (kind === kinds.put || kind === kinds.inheritedPut) {
    table.entries.setPosition(reader.name(), position, source)
    // Skips the revision, the timestamp and the text.
    reader.position += 16
    reader.text()
    if (kind === kinds.inheritedPut) reader.skipName()
  } else if (kind === kinds.delete) {
    const key = reader.name()
    if (key.startsWith(expiryMark)) readRecord(reader, copy, source, position)
    else table.set(key, null)
  } else table.reset(kind === kinds.collectionCreate)
}
