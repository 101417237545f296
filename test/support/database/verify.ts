import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BinaryReader } from '../../../lib/binary.ts'
import { removeLeftovers } from '../../../storage/database/leftover-removal.ts'
import { recoverValues } from '../../../storage/engine/pending-values.ts'
import { auditRows } from '../../../storage/rows/access.ts'
import { decodeChange } from '../../../storage/rows/change.ts'
import { deadlineRows, leasedKeyRows } from '../../../storage/rows/expiry.ts'
import { leaseRows } from '../../../storage/rows/leases.ts'
import { decodeValue, isLive } from '../../../storage/rows/value.ts'
import { readCatalog } from '../../../storage/read/catalog.ts'
import { decodeLostRanges } from '../../../storage/rows/meta.ts'
import { metaKeys, nodeRows, usageRows, valueKeyName } from '../../../storage/rows/keys.ts'
import { decodeTrimmedVersion } from '../../../storage/rows/versions.ts'
import { decodeRequest } from '../../../storage/rows/outcomes.ts'
import { openRocksStore } from '../../../storage/engine/rocksdb.ts'
import type { Family, Range, Row, Store } from '../../../storage/rows/store.ts'
import { assertExpiryIndex } from './expiry-index.ts'
import { hex, Replay, type DerivedFamily } from './replay.ts'
import { assertUsage } from './usage.ts'

export interface Verified {
  /** Log index of the last applied command. */
  index: number
  revision: number
  /**
   * The JSON text of every change in order. The database does not contain trimmed changes, so their text comes from
   * `known`.
   */
  texts: string[]
  /** The oldest revision in the history. */
  firstRevision: number
  /** Number of stored idempotency keys. */
  requests: number
}

const all = { start: Buffer.of(0), end: Buffer.alloc(64, 0xff) }
const faultsShown = 10

/** The history has no nodes, audit records or leases. Other functions check the usage and the expiry index. */
const notReplayed = [nodeRows, auditRows, leaseRows, usageRows, deadlineRows, leasedKeyRows]

/**
 * Verifies a copy of the database of a stopped node, so that the original stays unchanged.
 *
 * @param known JSON texts of the first changes, including at least all trimmed ones
 * @throws Error if the families are inconsistent
 */
export async function verifyDataDir (dataDir: string, known: readonly string[] = []): Promise<Verified> {
  const copy = mkdtempSync(join(tmpdir(), 'changewell-verify-'))
  try {
    cpSync(join(dataDir, 'db'), copy, { recursive: true })
    const store = await openRocksStore(copy)
    try {
      await recoverValues(store, await readCatalog(store))
      await removeLeftovers({ store, ...await positionOf(store) }, async (family, keys) => {
        const batch = store.batch()
        for (const key of keys) batch.delete(family, key)
        await batch.write()
      })
      return await verifyStore(store, known)
    } finally {
      await store.close()
    }
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
}

/**
 * Replays the history and compares the result with every family.
 *
 * @param known as for `verifyDataDir`
 * @throws Error if the families are inconsistent
 */
export async function verifyStore (store: Store, known: readonly string[] = []): Promise<Verified> {
  const faults: string[] = []
  const { index, revision, timestamp, firstRevision } = await positionOf(store)
  const texts = known.slice(0, firstRevision - 1)
  if (texts.length !== firstRevision - 1) {
    throw new Error(`cannot replay the history: it starts at ${firstRevision}, but only ${known.length} changes are known`)
  }
  const replay = new Replay()
  for (const text of texts) replay.apply(text)
  replay.rows.tags.clear()
  const lostRanges = decodeLostRanges(await store.get('meta', metaKeys.lostRanges))
  /** Skips revisions that a previous cluster may have used. */
  const skipLost = (last: number): number => lostRanges.find(({ after }) => after === last)?.until ?? last
  let lastRevision = skipLost(texts.length)
  let lastTimestamp = 0
  for (const { key, value } of await rowsOf(store, 'changes')) {
    const next = lastRevision + 1
    lastRevision = skipLost(next)
    const { scope: { expiry, ...scope }, text } = decodeChange(next, value)
    const { change, tenants, collection } = replay.apply(text.toString())
    texts.push(text.toString())
    if (key.toString('hex') !== hex(next) || change.revision !== next) {
      throw new Error(`change ${next} is in row ${key.toString('hex')} and has revision ${change.revision}`)
    }
    const { type, key: name = null, tags = [] } = change
    compare(`scope of ${next}`, JSON.stringify(scope), JSON.stringify({ type, tenants, collection, key: name, tags }), faults)
    if (Date.parse(change.timestamp) < lastTimestamp) faults.push(`change ${next} is older than the previous one`)
    lastTimestamp = Date.parse(change.timestamp)
  }
  replay.trim(firstRevision)
  if (lastRevision !== revision) faults.push(`the position has revision ${revision}, but the history ends at ${lastRevision}`)
  if (timestamp < lastTimestamp) faults.push(`the position has timestamp ${timestamp}, but the last change has ${lastTimestamp}`)
  for (const family of Object.keys(replay.rows) as DerivedFamily[]) {
    await compareFamily(store, family, replay.rows[family], faults)
  }
  const requests = await verifyRequests(store, revision, replay, faults)
  await assertUsage(store)
  await assertExpiryIndex(store)
  if (faults.length > 0) {
    throw new Error(`Inconsistent families at revision ${revision} (${faults.length} errors):\n` +
      faults.slice(0, faultsShown).join('\n'))
  }
  return { index, revision, texts, firstRevision, requests }
}

type Rows = Map<string, string>

async function compareFamily (store: Store, family: DerivedFamily, expected: Rows, faults: string[]): Promise<void> {
  const missing = new Map(expected)
  for (const { key, value } of await rowsOf(store, family)) {
    const name = key.toString('hex')
    if (family === 'catalog' && notReplayed.some((range) => isWithin(key, range))) continue
    compare(`${family} ${name}`, shown(family, key, value), expected.get(name) ?? 'nothing', faults)
    missing.delete(name)
  }
  for (const [name, value] of missing) compare(`${family} ${name}`, 'nothing', value, faults)
}

function shown (family: DerivedFamily, key: Buffer, value: Buffer): string {
  if (family === 'tenant_changes') return decodeChange(0, value).text.toString()
  if (family === 'history') return shownIndexRow(key, value)
  if (family !== 'entries') return value.toString()
  const { revision, timestamp, data } = decodeValue(valueKeyName(key), value)
  return `${isLive(value) ? 'live' : 'deleted'} ${revision} ${timestamp} ${data.toString()}`
}

function shownIndexRow (key: Buffer, value: Buffer): string {
  const kind = String.fromCharCode(key[0]!)
  // The history does not show when changes were trimmed, so a replay cannot compute `trimmedRevision`.
  if (kind === 'c') return value.toString().replace(/"trimmedRevision":\d+/g, '"trimmedRevision":0')
  if (kind === 't' || value.length === 0) return value.toString('hex')
  const { revision, text } = decodeTrimmedVersion(value)
  return `${revision} ${text.toString()}`
}

/**
 * Verifies that each idempotency key is also indexed by expiry time. Verifies that no outcome has a future revision.
 * Returns the number of idempotency keys.
 */
async function verifyRequests (store: Store, lastRevision: number, replay: Replay, faults: string[]): Promise<number> {
  const byKey: string[] = []
  const byTime: string[] = []
  for (const { key, value } of await rowsOf(store, 'requests')) {
    if (key[0] === 'o'.charCodeAt(0)) {
      verifyChunk(value, lastRevision, faults)
      continue
    }
    if (key[0] !== 'k'.charCodeAt(0)) {
      byTime.push(`${key.toString('utf8', 9)} ${key.toString('hex', 1, 9)}`)
      continue
    }
    const { expiresAt, outcome } = decodeRequest(value)
    byKey.push(`${key.toString('utf8', 1)} ${hex(expiresAt)}`)
    for (const { revision, created } of outcome.ok ? outcome.written : []) {
      if (created !== replay.created.has(revision)) faults.push(`a request has the wrong flag "created" for revision ${revision}`)
      if (revision > lastRevision) faults.push(`a request has the future revision ${revision}`)
    }
  }
  compare('requests', byTime.sort().join('\n'), byKey.sort().join('\n'), faults)
  return byKey.length
}

/** Verifies that a chunk of receipt outcomes contains no partial outcome and no future revision. */
function verifyChunk (row: Buffer, lastRevision: number, faults: string[]): void {
  const from = new BinaryReader(row)
  const [since, keptUntil] = [from.u64(), from.u64()]
  if (since === 0 || keptUntil === 0 || from.done) faults.push(`a chunk of outcomes is empty or has an invalid header: ${since}, ${keptUntil}`)
  while (!from.done) {
    from.raw(10)
    if (from.u8() === 0) JSON.parse(from.bytes().toString())
    else if (from.u64() > lastRevision) faults.push('a stored outcome has a future revision')
  }
}

async function positionOf (store: Store): Promise<Record<'index' | 'revision' | 'timestamp' | 'firstRevision', number>> {
  const row = await store.get('meta', Buffer.from('applied'))
  if (row === null) return { index: 0, revision: 0, timestamp: 0, firstRevision: 1 }
  const from = new BinaryReader(row)
  const [index, , revision, timestamp, firstRevision] = [from.u64(), from.u64(), from.u64(), from.u64(), from.u64()]
  return { index, revision, timestamp, firstRevision }
}

async function rowsOf (store: Store, family: Family): Promise<Row[]> {
  const rows: Row[] = []
  for await (const row of store.scan(family, all)) rows.push(row)
  return rows
}

function isWithin (key: Buffer, { start, end }: Range): boolean {
  return Buffer.compare(key, start) >= 0 && Buffer.compare(key, end) < 0
}

function compare (what: string, found: string, expected: string, faults: string[]): void {
  if (found !== expected) faults.push(`${what}: found ${found}, expected ${expected}`)
}
