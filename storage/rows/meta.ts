import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'
import { firstClusterVersion, supportedClusterVersion } from '../../model/cluster-version.ts'
import type { Store, View } from './store.ts'
import { metaKeys } from './keys.ts'
import { upgradeChunks } from './outcomes.ts'
import type { LostRange } from '../../model/types.ts'

/** The position of the database, stored in one row. Each batch updates this row. */
export interface Position {
  index: number
  term: number
  revision: number
  /** Time of the last change, in milliseconds since 1970. Never decreases. */
  timestamp: number
  /**
   * The clock for the expiry of idempotency keys. This clock follows `timestamp`, but each command advances it by at
   * most `retentionStepMsMax`. A wrong clock therefore cannot expire all keys at once.
   */
  retentionTime: number
  /** The oldest revision in the history. */
  firstRevision: number
  /** CRC32C of all row operations so far. Nodes that executed the same commands have the same value. */
  checksum: number
  /** False if the stored usage counters are missing or outdated, for example after an upgrade. */
  hasUsage: boolean
  /**
   * The oldest revision at which values can be read through the indexes of the history. It is the end of an atomic
   * write (docs/decisions/0063), and can differ between nodes. Null if the indexes are missing, for example after an
   * upgrade.
   */
  indexedSince: number | null
  /** The clock for the deadlines of keys and leases, in milliseconds (docs/decisions/0115). Never decreases. */
  expiryClock: number
}

/** The position of an empty database. */
export const initialPosition: Readonly<Position> = {
  index: 0,
  term: 0,
  revision: 0,
  timestamp: 0,
  retentionTime: 0,
  firstRevision: 1,
  checksum: 0,
  hasUsage: true,
  indexedSince: 0,
  expiryClock: 0,
}

export function encodePosition (position: Position): Buffer {
  const { index, term, revision, timestamp, retentionTime, firstRevision, checksum, hasUsage, indexedSince } = position
  const out = new BinaryWriter().u64(index).u64(term).u64(revision).u64(timestamp).u64(firstRevision).u32(checksum)
    .u64(retentionTime).u8(hasUsage ? 1 : 0).u64(indexedSince === null ? 0 : indexedSince + 1)
  // In cluster version 1, the row must equal that of the previous release.
  return (position.expiryClock === 0 ? out : out.u64(position.expiryClock)).finish()
}

export function decodePosition (row: Buffer | null): Position {
  if (row === null) return { ...initialPosition }
  const from = new BinaryReader(row)
  const position = {
    index: from.u64(), term: from.u64(), revision: from.u64(), timestamp: from.u64(), firstRevision: from.u64(),
  }
  // Earlier releases did not store all of the following fields.
  const checksum = from.done ? 0 : from.u32()
  const retentionTime = from.done ? position.timestamp : from.u64()
  const hasUsage = !from.done && from.u8() === 1
  const indexedSince = from.done ? -1 : from.u64() - 1
  const expiryClock = from.done ? 0 : from.u64()
  return {
    ...position,
    checksum,
    retentionTime,
    hasUsage,
    expiryClock,
    indexedSince: indexedSince === -1 ? null : indexedSince,
  }
}

/** Maximum advance of `retentionTime` by one command, in milliseconds. */
export const retentionStepMsMax = 3_600_000

/** Advances the clocks of the database to the timestamp of a command. */
export function advanceClocks (position: Pick<Position, 'timestamp' | 'retentionTime'>, timestamp: number): void {
  const step = timestamp - position.timestamp
  if (step <= 0) return
  // The first command has no previous time.
  if (position.timestamp === 0) position.retentionTime = timestamp
  else position.retentionTime += Math.min(step, retentionStepMsMax)
  position.timestamp = timestamp
}

/**
 * An applied Raft configuration: the encoded form, which the database does not interpret, and the ids of its members.
 */
export interface AppliedConfiguration {
  bytes: Buffer
  /** All current voters. A joint configuration contains the old and the new voters. */
  voters: readonly string[]
  /** Members without a vote. */
  learners: readonly string[]
}

/** Encodes the voter ids and the learner ids, each list prefixed with its length, followed by `bytes`. */
export function encodeConfiguration ({ bytes, voters, learners }: AppliedConfiguration): Buffer {
  const out = new BinaryWriter()
  for (const ids of [voters, learners]) {
    out.u16(ids.length)
    for (const id of ids) out.text(id)
  }
  return out.bytes(bytes).finish()
}

export function decodeConfiguration (row: Buffer): AppliedConfiguration {
  const from = new BinaryReader(row)
  const ids = (): string[] => Array.from({ length: from.u16() }, () => from.text())
  const voters = ids()
  const learners = ids()
  return { bytes: from.bytes(), voters, learners }
}

export function decodeLostRanges (row: Buffer | null): LostRange[] {
  return row === null ? [] : JSON.parse(row.toString()) as LostRange[]
}

/**
 * Version of the row layout. Version 1 had no indexes of the history; they are built after the upgrade. Versions 1
 * and 2 had no pending values, and used other keys for the chunks of outcomes. Version 4 adds compressed blocks, and
 * the row with the cluster version. Releases that do not know this row therefore refuse the data.
 */
export const formatVersion = 4
const upgradableVersions = ['1', '2']

/** A database keeps this format until the cluster version rises, so that the previous release can still open it. */
const firstClusterVersionFormat = 3

export function formatOf (clusterVersion: number): number {
  return clusterVersion === firstClusterVersion ? firstClusterVersionFormat : formatVersion
}

/** @param format the row `metaKeys.format` */
export function hasCompressedBlocks (format: Buffer | null): boolean {
  return Number(format?.toString()) > firstClusterVersionFormat
}

export async function readClusterVersion (view: Pick<View, 'get'>): Promise<number> {
  const row = await view.get('meta', metaKeys.clusterVersion)
  return row === null ? firstClusterVersion : Number(row.toString())
}

/** The data directory has a format that this release cannot read. */
export class FormatError extends Error {
  readonly code = 'FORMAT_VERSION'
}

/** Writes the format version to an empty or upgraded store, and rejects stores with an unsupported version. */
export async function checkFormat (store: Store): Promise<void> {
  const found = await store.get('meta', metaKeys.format)
  if (found === null || upgradableVersions.includes(found.toString())) {
    const batch = store.batch()
    if (found !== null) await upgradeChunks(store, batch)
    batch.put('meta', metaKeys.format, Buffer.from(String(firstClusterVersionFormat)))
    await batch.write()
    await store.flush()
    return
  }
  const version = Number(found.toString())
  if (version > formatVersion) {
    throw new FormatError(`the data directory has format ${version}, but this release supports only formats up to ${formatVersion}. Run the release that wrote it, or a newer one.`)
  }
  if (version !== formatVersion && version !== firstClusterVersionFormat) {
    throw new FormatError(`the data directory has format ${found.toString()}, but this release supports only ` +
      `formats 1 to ${formatVersion}. Make a dump with the release that wrote the directory, and load the dump.`)
  }
  const clusterVersion = await readClusterVersion(store)
  if (clusterVersion > supportedClusterVersion) {
    throw new FormatError(`the data directory has cluster version ${clusterVersion}, but this release supports only ` +
      `version ${supportedClusterVersion}. Run the release that wrote it, or a newer one.`)
  }
}
