import { lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { constants, inflateRawSync } from 'node:zlib'
import { openRocksStore } from '../../../storage/engine/rocksdb.ts'
import { families } from '../../../storage/rows/store.ts'

const gzipStart = Buffer.of(0x1f, 0x8b, 0x08)

/** Returns true if the data has an ASCII marker in a common encoding, also inside gzip data at any offset. */
export function contains (data: Buffer, marker: string): boolean {
  if (formsOf(marker).some((form) => data.includes(form))) return true
  for (let at = data.indexOf(gzipStart); at !== -1; at = data.indexOf(gzipStart, at + 1)) {
    if (contains(unzipped(data.subarray(at)), marker)) return true
  }
  return false
}

/** Unlike `gunzipSync`, accepts other data after the end (RFC 1952, section 2.3). */
function unzipped (data: Buffer): Buffer {
  try {
    const [hasExtra, hasName] = [data[3]! & 4, data[3]! & 8]
    const nameStart = hasExtra ? 12 + data.readUInt16LE(10) : 10
    const start = hasName ? data.indexOf(0, nameStart) + 1 : nameStart
    return inflateRawSync(data.subarray(start), { finishFlush: constants.Z_SYNC_FLUSH })
  } catch {
    // Random data can also start like gzip.
    return Buffer.alloc(0)
  }
}

function formsOf (marker: string): Array<string | Buffer> {
  const bytes = Buffer.from(marker)
  const hex = bytes.toString('hex')
  const escaped = [hex, hex.toUpperCase()].flatMap((digits) => ['$&', '%$&', '\\u00$&'].map((form) => digits.replace(/../g, form)))
  // Base64 encodes groups of three bytes, and the marker can start anywhere in a group.
  const base64 = [0, 1, 2].flatMap((start) => (
    (['base64', 'base64url'] as const).map((encoding) => bytes.subarray(start).toString(encoding).slice(0, -4))))
  return [marker, Buffer.from(marker, 'utf16le'), bytes.join(), ...escaped, ...base64]
}

/** Returns the paths of the files below a folder that have a marker in their name or content. */
export function filesContaining (folder: string, marker: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()
    .filter((path) => lstatSync(join(folder, path)).isFile())
    .filter((path) => contains(Buffer.from(path), marker) || contains(readFileSync(join(folder, path)), marker))
}

/** Returns all rows of a stopped node. The store unpacks the blocks that it has compressed with Brotli. */
export async function rowsOf (dataDir: string): Promise<Buffer> {
  const store = await openRocksStore(join(dataDir, 'db'))
  const parts: Buffer[] = []
  const all = { start: Buffer.alloc(0), end: Buffer.alloc(32, 0xff) }
  for (const family of families) {
    for await (const { key, value } of store.scan(family, all)) parts.push(Buffer.concat([key, value]))
  }
  await store.close()
  return Buffer.concat(parts)
}
