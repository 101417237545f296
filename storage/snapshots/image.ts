import { crc32c } from '@node-rs/crc32'
import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'
import { firstClusterVersion, supportedClusterVersion } from '../../model/cluster-version.ts'
import type { Database } from '../database/database.ts'
import { restoreRows } from '../database/restore-rows.ts'
import { isDatabaseFile } from '../engine/database-files.ts'
import {
  type AppliedConfiguration, decodeConfiguration, decodePosition, formatOf, readClusterVersion,
} from '../rows/meta.ts'
import { allKeys, metaKeys } from '../rows/keys.ts'
import { families, type FamilyRow, type View } from '../rows/store.ts'

/** Version of an image that contains rows. */
export const imageVersion = 1

/** Version of an image that lists files (`file-image.ts`). Needs cluster version 2. */
export const fileImageVersion = 2

/** A copy of the files of a database. Two copies at one log position can have different files. */
export interface DatabaseCopy {
  /** 16 random hex digits. */
  id: string
  files: Array<{ name: string, bytes: number }>
}

/** Describes an image. The header of a dump uses the same field names. */
export interface ImageHeader {
  version: number
  /** Version of the row layout. */
  format: number
  clusterVersion: number
  clusterId: string | null
  revision: number
  /** Time of the last change, as ISO 8601. */
  timestamp: string
  /** The last log entry that the image includes. */
  index: number
  term: number
  configuration: AppliedConfiguration | null
  /** Present only in `fileImageVersion`. */
  copy?: DatabaseCopy
}

/** Thrown if an image cannot be used. The message contains the reason. */
export class ImageError extends Error {
  /** IMAGE_SOURCE_DAMAGED: the files arrived unchanged, but their rows are damaged. */
  readonly code: 'IMAGE_DAMAGED' | 'IMAGE_SOURCE_DAMAGED' | 'IMAGE_VERSION' | 'IMAGE_TRUNCATED'
  constructor (code: ImageError['code'], message: string) {
    super(message)
    this.name = 'ImageError'
    this.code = code
  }
}

const magic = Buffer.from('CWIMAGE\n')
const kinds = { header: 1, rows: 2, end: 3 }

/** A block of rows is complete when its rows have at least this size. */
const blockBytes = 64 * 1024
/** Only a block that ends with a large row is longer. The sizes of all its rows are in this many bytes. */
const usualBytesMax = 1024 * 1024

/**
 * Exports all rows of all families at one log position. The leader sends an image to a node if the Raft log no
 * longer contains the entries that the node needs. The same view always gives the same bytes.
 *
 *     "CWIMAGE\n"
 *     blocks: u8 kind, u32 length, content, u32 CRC32C of all previous bytes of the image
 *       header: JSON
 *       rows:   for each row u8 family, u32 length, key, u32 length, value
 *       end:    u64 number of rows
 *
 * Each chunk is one block. The view is released when the caller has read all chunks or stops reading. A caller that
 * never reads the chunks must release the view.
 */
export async function createImage (view: View): Promise<{ header: ImageHeader, chunks: AsyncGenerator<Buffer> }> {
  try {
    const header = await readHeader(view)
    return { header, chunks: encodeImage(header, view) }
  } catch (error) {
    await view.release()
    throw error
  }
}

/** Returns the header for an image of these rows. */
export async function readHeader (view: Pick<View, 'get'>): Promise<ImageHeader> {
  const position = decodePosition(await view.get('meta', metaKeys.applied))
  const configuration = await view.get('meta', metaKeys.configuration)
  const clusterId = await view.get('meta', metaKeys.clusterId)
  const clusterVersion = await readClusterVersion(view)
  return {
    version: imageVersion,
    format: formatOf(clusterVersion),
    clusterVersion,
    clusterId: clusterId?.toString() ?? null,
    revision: position.revision,
    timestamp: new Date(position.timestamp).toISOString(),
    index: position.index,
    term: position.term,
    configuration: configuration === null ? null : decodeConfiguration(configuration),
  }
}

/**
 * Replaces all rows of a database with the rows of an image. If the header of the image is invalid, no row changes.
 *
 * @throws ImageError, and see `Database.restore`
 */
export function installImage (database: Database, chunks: AsyncIterable<Buffer>): Promise<void> {
  return database.restore(async () => {
    const { header, rows } = await readImage(chunks)
    if (header.copy !== undefined) throw new ImageError('IMAGE_VERSION', 'the snapshot image lists files, and has no rows')
    return (store) => restoreRows(store, rows)
  })
}

/** @param view null for an image without rows */
export async function * encodeImage (header: ImageHeader, view: View | null): AsyncGenerator<Buffer> {
  try {
    let checksum = crc32c(magic)
    const block = (kind: number, content: Buffer): Buffer => {
      const bytes = Buffer.allocUnsafe(content.length + 9)
      content.copy(bytes, bytes.writeUInt32BE(content.length, bytes.writeUInt8(kind)))
      checksum = crc32c(bytes.subarray(0, -4), checksum)
      bytes.writeUInt32BE(checksum, bytes.length - 4)
      // Checksums also cover the checksums of previous blocks.
      checksum = crc32c(bytes.subarray(-4), checksum)
      return bytes
    }
    yield Buffer.concat([magic, block(kinds.header, encodeHeader(header))])
    let count = 0
    let rows: FamilyRow[] = []
    let bytes = 0
    for (const family of families) {
      for await (const piece of view?.scanChunks(family, allKeys) ?? []) {
        for (const { key, value } of piece) {
          rows.push({ family, key, value })
          count++
          bytes += key.length + value.length + 9
          if (bytes < blockBytes) continue
          yield block(kinds.rows, encodeRows(rows))
          rows = []
          bytes = 0
        }
      }
    }
    if (rows.length > 0) yield block(kinds.rows, encodeRows(rows))
    yield block(kinds.end, new BinaryWriter().u64(count).finish())
  } finally {
    await view?.release()
  }
}

/**
 * Reads the header of an image, then its rows. Rows are returned after their checksum was verified. The sequence ends
 * without an error only if the image is complete. A caller that does not read the rows must close `chunks`.
 *
 * @throws ImageError, also while reading rows, and any error of `chunks`
 */
export async function readImage (
  chunks: AsyncIterable<Buffer>
): Promise<{ header: ImageHeader, rows: AsyncGenerator<FamilyRow[]> }> {
  const source = new BlockReader(chunks)
  try {
    if (!(await source.take(magic.length)).equals(magic)) {
      throw new ImageError('IMAGE_DAMAGED', 'not a snapshot image: the header is missing')
    }
    const { kind, content } = await source.block()
    if (kind !== kinds.header) throw damaged()
    return { header: decodeHeader(content), rows: readRows(source) }
  } catch (error) {
    await source.close()
    throw error
  }
}

async function * readRows (source: BlockReader): AsyncGenerator<FamilyRow[]> {
  try {
    for (let count = 0; ;) {
      const { kind, content } = await source.block()
      if (kind === kinds.rows) {
        const rows = decodeRows(content)
        count += rows.length
        yield rows
      } else if (kind === kinds.end) {
        if (new BinaryReader(content).u64() !== count) throw damaged()
        await source.end()
        return
      } else throw damaged()
    }
  } finally {
    await source.close()
  }
}

function encodeHeader (header: ImageHeader): Buffer {
  const { configuration } = header
  const bytes = configuration?.bytes.toString('base64')
  return Buffer.from(JSON.stringify({ ...header, configuration: configuration && { ...configuration, bytes } }))
}

function decodeHeader (content: Buffer): ImageHeader {
  const header = JSON.parse(content.toString()) as Omit<ImageHeader, 'configuration' | 'clusterVersion'> & {
    clusterVersion?: number
    configuration: { bytes: string, voters: string[], learners: string[] } | null
  }
  const { version, format, clusterVersion = firstClusterVersion, configuration, copy } = header
  const expected = copy === undefined ? imageVersion : fileImageVersion
  if (version !== expected || clusterVersion > supportedClusterVersion || format !== formatOf(clusterVersion)) {
    throw new ImageError('IMAGE_VERSION', `this release cannot read a snapshot image with version ${version}, database format ` +
      `${format} and cluster version ${clusterVersion}. Run the same release on all nodes.`)
  }
  // The id and the names become paths.
  if (copy !== undefined && !(/^[0-9a-f]{16}$/.test(copy.id) && copy.files.every(({ name }) => isDatabaseFile(name)))) {
    throw new ImageError('IMAGE_DAMAGED', 'the snapshot image is damaged: invalid file name')
  }
  const bytes = Buffer.from(configuration?.bytes ?? '', 'base64')
  return { ...header, clusterVersion, configuration: configuration && { ...configuration, bytes } }
}

function encodeRows (rows: readonly FamilyRow[]): Buffer {
  const out = new BinaryWriter()
  for (const { family, key, value } of rows) out.u8(families.indexOf(family)).bytes(key).bytes(value)
  return out.finish()
}

function decodeRows (content: Buffer): FamilyRow[] {
  const from = new BinaryReader(content)
  const rows: FamilyRow[] = []
  while (!from.done) {
    const family = families[from.u8()]
    if (family === undefined) throw damaged()
    rows.push({ family, key: from.bytes(), value: from.bytes() })
  }
  return rows
}

/** Returns true if the rows whose sizes are in the start of a block end exactly at `length`. */
function rowsEndAt (start: Buffer, length: number): boolean {
  const skipBytes = (at: number): number => at + 4 > usualBytesMax ? Infinity : at + 4 + start.readUInt32BE(at)
  let at = 0
  while (at < length) at = skipBytes(skipBytes(at + 1))
  return at === length
}

function damaged (): ImageError {
  return new ImageError('IMAGE_DAMAGED',
    'the snapshot image is damaged: checksum mismatch. Create or transfer it again.')
}

/** Reads blocks from chunks of any size and verifies the checksum. */
class BlockReader {
  #checksum = 0
  readonly #chunks: AsyncIterator<Buffer>
  #waiting: Buffer[] = []
  #waitingBytes = 0

  constructor (chunks: AsyncIterable<Buffer>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /** Returns at least `length` bytes, without consuming them. */
  async #peek (length: number): Promise<Buffer> {
    while (this.#waitingBytes < length) {
      const { done, value } = await this.#chunks.next()
      if (done === true) {
        throw new ImageError('IMAGE_TRUNCATED', 'the snapshot image is truncated. Create or transfer it again.')
      }
      this.#waiting.push(value)
      this.#waitingBytes += value.length
    }
    if (this.#waiting.length !== 1) this.#waiting = [Buffer.concat(this.#waiting)]
    return this.#waiting[0]!
  }

  async take (length: number): Promise<Buffer> {
    const whole = await this.#peek(length)
    const taken = whole.subarray(0, length)
    this.#waiting = [whole.subarray(length)]
    this.#waitingBytes = whole.length - length
    this.#checksum = crc32c(taken, this.#checksum)
    return taken
  }

  async block (): Promise<{ kind: number, content: Buffer }> {
    const head = await this.take(5)
    const kind = head.readUInt8(0)
    const length = head.readUInt32BE(1)
    // The checksum would reveal a wrong length only after that many bytes are in memory.
    const isPlausible = length <= usualBytesMax ||
      (kind === kinds.rows && rowsEndAt(await this.#peek(usualBytesMax), length))
    if (!isPlausible) throw damaged()
    const content = await this.take(length)
    const expected = this.#checksum
    if ((await this.take(4)).readUInt32BE() !== expected) throw damaged()
    return { kind, content }
  }

  /** Verifies that no data follows. */
  async end (): Promise<void> {
    let rest = this.#waitingBytes
    for (let next = await this.#chunks.next(); next.done !== true; next = await this.#chunks.next()) {
      rest += next.value.length
    }
    if (rest > 0) throw new ImageError('IMAGE_DAMAGED', 'the snapshot image is damaged: unexpected data after the end')
  }

  async close (): Promise<void> {
    await this.#chunks.return?.()
  }
}
