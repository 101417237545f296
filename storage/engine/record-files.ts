/*
 * Checks the manifest and the write-ahead logs of RocksDB. RocksDB takes a wrong length or a run of zeros in these
 * files for the end of an interrupted write, and ignores the records after it without an error.
 *
 * A file consists of blocks. A block contains whole records, and up to 6 bytes of padding (db/log_format.h):
 *
 *     u32 masked CRC32C of type and content, u16 length of the content, u8 type, content
 */
import { open, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32c } from '@node-rs/crc32'
import { runStorageJob } from '../../lib/pacing/thread-pool.ts'

const blockBytes = 32 * 1024
const lengthOffset = 4
const typeOffset = 6
const headerBytes = 7

interface BadRecord {
  offset: number
  /** The bytes from the record to the end of its block. */
  rest: Buffer
  /** True if the file ends within the record. */
  isCut: boolean
}

/**
 * Verifies all records in the copy of a running database. Only the newest log can end within a record, because the
 * database may have been writing to it.
 *
 * @throws Error with the file and the offset
 */
export async function verifyRecords (directory: string): Promise<void> {
  const names = await readdir(directory)
  const logs = names.filter((name) => /^\d+\.log$/.test(name)).sort((a, b) => parseInt(a) - parseInt(b))
  for (const name of [await manifestName(directory), ...logs]) {
    const bad = await findBadRecord(join(directory, name))
    if (bad === null || (bad.isCut && name === logs.at(-1))) continue
    throw new Error(describe(name, bad))
  }
}

/**
 * Describes a record of the manifest that is complete, but has a wrong length. An interrupted write cannot cause this,
 * so the check also suits a database after a crash. Returns null if there is no such record, or no readable manifest.
 */
export async function findManifestDamage (directory: string): Promise<string | null> {
  try {
    const name = await manifestName(directory)
    const bad = await findBadRecord(join(directory, name))
    return bad !== null && matchesAtAnyLength(bad.rest) ? describe(name, bad) : null
  } catch {
    // RocksDB reports files that are missing or unreadable.
    return null
  }
}

export async function manifestName (directory: string): Promise<string> {
  return (await readFile(join(directory, 'CURRENT'), 'utf8')).trim()
}

async function findBadRecord (path: string): Promise<BadRecord | null> {
  const buffer = Buffer.alloc(blockBytes)
  const file = await open(path, 'r')
  try {
    for (let start = 0; ; start += blockBytes) {
      const { bytesRead } = await runStorageJob(() => file.read(buffer, 0, blockBytes, start))
      for (let at = 0; at < bytesRead && at + headerBytes <= blockBytes;) {
        const rest = buffer.subarray(at, bytesRead)
        const bytes = headerBytes + (rest.length < headerBytes ? 0 : rest.readUInt16LE(lengthOffset))
        const isIntact = bytes <= rest.length && matches(rest, crc32c(rest.subarray(typeOffset, bytes)))
        if (!isIntact) return { offset: start + at, rest, isCut: bytes > rest.length && at + bytes <= blockBytes }
        at += bytes
      }
      if (bytesRead < blockBytes) return null
    }
  } finally {
    await file.close()
  }
}

function matchesAtAnyLength (record: Buffer): boolean {
  let checksum = 0
  for (let at = typeOffset; at < record.length; at++) {
    checksum = crc32c(record.subarray(at, at + 1), checksum)
    if (matches(record, checksum)) return true
  }
  return false
}

/** RocksDB masks a checksum before it stores it (util/crc32c.h). */
function matches (record: Buffer, checksum: number): boolean {
  const rotated = (checksum >>> 15) | (checksum << 17)
  return record.readUInt32LE() === (rotated + 0xa282ead8) >>> 0
}

function describe (name: string, { offset }: BadRecord): string {
  return `corrupt record at byte ${offset} of ${name}`
}
