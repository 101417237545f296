import fs from 'node:fs'
import { join } from 'node:path'
import { syncDirectory } from '../../../lib/disk/directory.ts'
import { damagedError, LogError } from './errors.ts'
import {
  checksumSeed, decodeHeader, formatVersion, headerBytes, readRecord, recordKinds, recordToHardState, type LogRecord,
} from './format.ts'
import { listDirectory, Segment, segmentFlags, Segments, writeDurably, type SegmentFile } from './segment.ts'
import type { HardState, LogEvent } from './types.ts'

/**
 * Opens and checks all segments. Returns undefined if there are none. No file is changed before all segments are read,
 * so a damaged log stays unchanged. Rejects with LOG_DAMAGED or LOG_FORMAT_NEWER.
 */
export async function recover (directory: string, onEvent: (event: LogEvent) => void): Promise<Segments | undefined> {
  const files = listDirectory(directory)
  const opened: Segment[] = []
  try {
    openSegments(directory, files.segments, opened)
    const [first, ...others] = opened
    const segments = first === undefined ? undefined : new Segments(first)
    if (segments !== undefined) await truncateTail(segments, replay(segments, others), onEvent)
    const obsolete = files.segments.slice(0, files.segments.length - opened.length).map(({ name }) => name)
    for (const name of [...files.unfinished, ...obsolete]) fs.rmSync(join(directory, name))
    await syncDirectory(directory)
    return segments
  } catch (error) {
    for (const segment of opened) segment.close()
    throw error
  }
}

/**
 * Opens the segments in reverse order, from the newest segment to the first segment of the log. Adds the segments to
 * `opened`, sorted from the oldest to the newest.
 */
function openSegments (directory: string, files: SegmentFile[], opened: Segment[]): void {
  for (const file of files.toReversed()) {
    const segment = openSegment(join(directory, file.name), file)
    const next = opened[0]
    opened.unshift(segment)
    if (next !== undefined && next.header.sequence !== segment.header.sequence + 1) {
      throw damagedError(segment.file, segment.header.capacity, next.header.previousEntry.index,
        `the next segment, ${segment.header.sequence + 1}, is missing`)
    }
    if (segment.header.startsLog) return
  }
}

/** @throws LogError LOG_DAMAGED, LOG_FORMAT_NEWER */
export function openSegment (file: string, { sequence, firstIndex }: SegmentFile, flags = segmentFlags): Segment {
  const fd = fs.openSync(file, flags)
  try {
    const bytes = Buffer.alloc(headerBytes)
    fs.readSync(fd, bytes, 0, headerBytes, 0)
    const header = decodeHeader(bytes)
    if (header === null) throw damagedError(file, 0, firstIndex - 1, 'invalid segment header')
    if ('newerVersion' in header) {
      throw new LogError('LOG_FORMAT_NEWER',
        `the Raft log ${file} has format ${header.newerVersion}, but this release only supports formats up to ` +
        `${formatVersion}. Run the release that wrote the log, or a later release.`)
    }
    if (header.sequence !== sequence || header.previousEntry.index + 1 !== firstIndex) {
      throw damagedError(file, 0, firstIndex - 1, 'the segment header does not match the file name')
    }
    return new Segment(file, fd, header, checksumSeed(bytes))
  } catch (error) {
    fs.closeSync(fd)
    throw error
  }
}

/**
 * Reads the records of the first segment, then adds the other segments and reads their records. After an error,
 * `segments` contains all entries before the damage.
 *
 * @returns the result for the last segment
 * @throws LogError LOG_DAMAGED
 */
export function replay (segments: Segments, others: readonly Segment[]): ScanResult {
  let scan = replayActive(segments)
  for (const segment of others) {
    if (scan.dataEnd > scan.end) {
      // The next segment is created only when all batches of this one are durable, so a crash cannot cause this damage.
      throw damagedError(segments.active.file, scan.end, segments.lastIndex, 'invalid record in a completed segment')
    }
    checkContinuity(segments, segment)
    segments.add(segment)
    scan = replayActive(segments)
  }
  return scan
}

/** Reads the records of the active segment. */
function replayActive (segments: Segments): ScanResult {
  const { active: segment, oldest } = segments
  const bytes = Buffer.allocUnsafeSlow(segment.header.capacity)
  // If the previous process was killed, the last batch may exist only in the page cache. Sync the file first.
  fs.fdatasyncSync(segment.fd)
  let fileBytes = 0
  for (let read = -1; read !== 0 && fileBytes < bytes.length; fileBytes += read) {
    read = fs.readSync(segment.fd, bytes, fileBytes, bytes.length - fileBytes, fileBytes)
  }
  bytes.fill(0, fileBytes)

  const scan = scanRecords(bytes, segment.checksumSeed, (record: LogRecord, offset: number) => {
    segment.end = offset
    if (record.kind === recordKinds.hardState) {
      segments.hardState = recordToHardState(record)
      return
    }
    const { index } = record
    if (index > segments.lastIndex + 1 || index <= oldest.header.previousEntry.index) {
      throw damagedError(segment.file, offset, segments.lastIndex, `the entries before entry ${index} are missing`)
    }
    segments.addEntry(index, record.term, offset)
  })
  segment.end = scan.end
  if (fileBytes < bytes.length) {
    throw damagedError(segment.file, fileBytes, segments.lastIndex, `the file is shorter than its original ${bytes.length} bytes`)
  }
  if (scan.laterRecord !== undefined) {
    throw damagedError(segment.file, scan.end, segments.lastIndex,
      `invalid record, although a later batch at offset ${scan.laterRecord} is valid`)
  }
  return scan
}

interface ScanResult {
  /** The end of the valid records. */
  end: number
  /** The offset after the last nonzero byte. If it is greater than `end`, invalid data follows the valid records. */
  dataEnd: number
  /** The offset of a valid record that proves damage at `end`. Undefined if a torn write explains the invalid bytes. */
  laterRecord: number | undefined
}

/**
 * Reads the records of a segment up to the first invalid record. `bytes` contains the whole segment.
 *
 * A batch is written only when the previous one is durable. A torn write therefore affects only the last batch, which
 * starts at or before the first invalid record. If a valid record belongs to a later batch, the file is damaged: the
 * invalid record was durable before that batch was written.
 */
function scanRecords (bytes: Buffer, seed: number, onRecord: (record: LogRecord, offset: number) => void): ScanResult {
  let at = headerBytes
  let batch = headerBytes
  for (;;) {
    const record = readRecord(bytes, at, seed)
    if (record === null || (record.batch !== at && record.batch !== batch)) break
    batch = record.batch
    onRecord(record, at)
    at += record.bytes
  }
  const dataEnd = findDataEnd(bytes)
  return { end: at, dataEnd, laterRecord: findLaterRecord(bytes, seed, at, dataEnd) }
}

function findLaterRecord (bytes: Buffer, seed: number, invalid: number, dataEnd: number): number | undefined {
  for (let at = invalid; at < dataEnd; at += 8) {
    const record = readRecord(bytes, at, seed)
    // The first invalid record can have a valid checksum if the start of its batch is missing.
    if (record !== null && (record.batch > invalid || at === invalid)) return at
  }
  return undefined
}

/** Returns the offset after the last byte that is not zero. */
function findDataEnd (bytes: Buffer): number {
  const zeros = Buffer.alloc(Math.min(bytes.length, 65_536))
  let end = bytes.length
  while (end > 0) {
    const start = Math.max(0, end - zeros.length)
    if (bytes.compare(zeros, 0, end - start, start, end) !== 0) break
    end = start
  }
  while (end > 0 && bytes[end - 1] === 0) end--
  return end
}

function checkContinuity (segments: Segments, next: Segment): void {
  const { active, lastEntry } = segments
  const { previousEntry, previousEnd, hardState } = next.header
  if (previousEnd !== active.end || previousEntry.index !== lastEntry.index || previousEntry.term !== lastEntry.term ||
    !isSameHardState(hardState, segments.hardState)) {
    throw damagedError(active.file, active.end, lastEntry.index,
      `missing records: ${next.file} continues after entry ${previousEntry.index}`)
  }
}

function isSameHardState (a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && a.commit === b.commit
}

/**
 * Overwrites a torn batch with zeros before new appends. Otherwise, the remaining records could look like a valid
 * continuation of a new batch.
 */
async function truncateTail (
  { active }: Segments, scan: ScanResult, onEvent: (event: LogEvent) => void
): Promise<void> {
  const bytes = scan.dataEnd - scan.end
  if (bytes <= 0) return
  await writeDurably(active.fd, Buffer.alloc(bytes), scan.end)
  onEvent({ type: 'tail-truncated', file: active.file, offset: scan.end, bytes })
}
