/*
 * Stores 16 consecutive changes in one RocksDB row, called a block, because RocksDB has a high cost per row and does
 * not compress (docs/decisions/0071). Blocks are not visible outside the store: reads return a row for each change.
 *
 * A block starts at a revision that is a multiple of 16, and has the key of its last change. In `tenant_changes`, all
 * its changes belong to one tenant.
 */
import { blockChanges, compressedBlock, decodeBlock, fitsInBlock, isBlock, plainBlock } from './block-format.ts'
import { StoredChange } from '../rows/change.ts'
import { TenantChangeRow } from '../rows/change-rows.ts'
import { isInRange } from '../rows/keys.ts'
import type { Family, Range, Row, RowKey, RowOperation, ScanOptions } from '../rows/store.ts'

/** The families with blocks, and the size of their keys. Each key ends with a revision. */
const keyBytes: Partial<Record<Family, number>> = { changes: 8, tenant_changes: 16 }

/** Returns the stored rows with these keys. */
type Read = (rows: RowKey[]) => Promise<Array<Buffer | null>>

/** The rows as RocksDB has them. */
interface StoredRows {
  read: Read
  write: (operations: RowOperation[]) => Promise<void>
}

/** Number of blocks that one write splits. This takes about 10 ms on the main thread. */
const blocksPerSplit = 100

/** The put of a change that can become part of a block. */
type NewRow = StoredChange | TenantChangeRow

/** A block, and one bit for each of its changes that a write deletes individually. */
interface TouchedBlock extends RowKey {
  deleted: number
}

export function hasBlocks (family: Family): boolean {
  return keyBytes[family] !== undefined
}

/** Returns the key of the block that can contain a change. A shorter key stays as it is. */
function blockKeyOf (family: Family, key: Buffer): Buffer {
  const last = Buffer.from(key.subarray(0, keyBytes[family]))
  if (last.length === keyBytes[family]) last[last.length - 1]! |= blockChanges - 1
  return last
}

/** Returns the position of a change in its block. */
function placeOf (key: Buffer): number {
  return key[key.length - 1]! % blockChanges
}

/** The keys of the two families differ in size, so the name needs no family. */
function nameOf (blockKey: Buffer): string {
  return blockKey.toString('latin1')
}

/** Reads rows of any families. Reads and decodes each block only once. */
export async function readRows (rows: RowKey[], read: Read): Promise<Array<Buffer | null>> {
  const blocks = new Map<string, RowKey>()
  const names = rows.map(({ family, key }) => {
    if (key.length !== keyBytes[family]) return null
    const block = { family, key: blockKeyOf(family, key) }
    blocks.set(nameOf(block.key), block)
    return nameOf(block.key)
  })
  const values = await read([...rows, ...blocks.values()])
  const decoded = new Map<string | null, Buffer[]>()
  for (const [at, name] of [...blocks.keys()].entries()) {
    const value = values[rows.length + at]!
    if (value !== null && isBlock(value)) decoded.set(name, decodeBlock(value))
  }
  return rows.map(({ key }, at) => {
    const row = decoded.get(names[at]!)?.[placeOf(key)]
    // Copies the row, so that it does not keep the block in memory.
    return row === undefined ? values[at]! : Buffer.from(row)
  })
}

/**
 * Prepares a write, and returns its operations for RocksDB. New changes become blocks where possible. Blocks that will
 * lose only some of their changes become single rows first.
 *
 * @param operations all operations of one write in the families with blocks. Earlier writes must be complete.
 * @param isCompressed false if the previous release must be able to read the blocks
 */
export async function packRows (
  operations: RowOperation[], stored: StoredRows, isCompressed: boolean
): Promise<RowOperation[]> {
  const touched = touchedBlocks(operations)
  await splitBlocks([...touched.values()].filter(({ deleted }) => deleted !== 2 ** blockChanges - 1), stored)
  // The blocks are written last, so no other operation may affect their changes.
  const runs = operations.some((operation) => 'range' in operation)
    ? []
    : completeRuns(operations).filter((run) => touched.size === 0 || !touched.has(nameOf(run.at(-1)!.key)))
  const packed = new Set<RowOperation>()
  // A bulk write adds the same block to both families.
  const values = new Map<number, Buffer>()
  const blocks: RowOperation[] = []
  for (const run of runs) {
    const { family, key, revision } = run.at(-1)!
    const changes = run.map((row) => row instanceof StoredChange ? row : row.change)
    if (!fitsInBlock(changes) || (family === 'tenant_changes' && !isCompressed)) continue
    const value = values.get(revision) ?? (isCompressed ? compressedBlock : plainBlock)(changes)
    values.set(revision, value)
    blocks.push({ family, key, value })
    for (const row of run) packed.add(row)
  }
  return operations.filter((operation) => !packed.has(operation)).concat(blocks)
}

/** Returns the blocks from which the operations can delete some changes, by name. */
function touchedBlocks (operations: RowOperation[]): Map<string, TouchedBlock> {
  const touched = new Map<string, TouchedBlock>()
  for (const operation of operations) {
    if (isNewRow(operation) || ('value' in operation && operation.value !== null)) continue
    const { family } = operation
    for (const end of 'range' in operation ? [operation.range.start, operation.range.end] : [operation.key]) {
      const key = blockKeyOf(family, end)
      if (key.length !== keyBytes[family]) continue
      const block = touched.get(nameOf(key)) ?? { family, key, deleted: 0 }
      if ('key' in operation) block.deleted |= 1 << placeOf(end)
      touched.set(nameOf(key), block)
    }
  }
  return touched
}

/** A split changes no result of a read, so it needs no atomicity with the deletion. */
async function splitBlocks (keys: RowKey[], { read, write }: StoredRows): Promise<void> {
  if (keys.length === 0) return
  const blocks = (await read(keys))
    .flatMap((value, at) => value !== null && isBlock(value) ? { ...keys[at]!, value } : [])
  for (let at = 0; at < blocks.length; at += blocksPerSplit) {
    await write(blocks.slice(at, at + blocksPerSplit).flatMap((block) => (
      rowsOf(block).map(({ key, value }) => ({ family: block.family, key, value })))))
  }
}

function isNewRow (operation: RowOperation): operation is NewRow {
  return operation instanceof StoredChange || operation instanceof TenantChangeRow
}

/** Returns the groups of new rows that have all changes of a block. */
function completeRuns (operations: RowOperation[]): NewRow[][] {
  const runs: NewRow[][] = []
  let run: NewRow[] = []
  for (const row of operations) {
    if (!isNewRow(row)) continue
    const last = run.at(-1)
    if (row.revision % blockChanges === 0) run = [row]
    else if (last?.revision === row.revision - 1 && tenantOf(last) === tenantOf(row)) run.push(row)
    else run = []
    if (run.length === blockChanges) runs.push(run)
  }
  return runs
}

function tenantOf (row: NewRow): number | null {
  return row instanceof TenantChangeRow ? row.tenant : null
}

/**
 * Scans a family with blocks.
 *
 * @param scan returns the stored rows
 */
export async function * scanRows (
  scan: (range: Range, options: ScanOptions) => AsyncIterable<Row[]>, family: Family, range: Range,
  { reverse = false, limit }: ScanOptions = {}
): AsyncGenerator<Row[]> {
  // The key of the last block can be after the end of the range.
  const afterBlock = Buffer.concat([blockKeyOf(family, range.end), Buffer.of(0)])
  const stored = { start: range.start, end: afterBlock.compare(range.end) > 0 ? afterBlock : range.end }
  const options = limit === undefined ? { reverse } : { reverse, limit: reverse ? limit + blockChanges : limit }
  let left = limit ?? Infinity
  for await (const chunk of scan(stored, options)) {
    let rows: Row[] = []
    for (const row of chunk) {
      if (!isBlock(row.value)) rows.push(row)
      else rows.push(...reverse ? rowsOf(row).reverse() : rowsOf(row))
      // At most one block at the start is outside the range.
      if (rows.length >= left + blockChanges) break
    }
    while (rows.length > 0 && !isInRange(rows[0]!.key, range)) rows.shift()
    while (rows.length > 0 && !isInRange(rows.at(-1)!.key, range)) rows.pop()
    if (rows.length > left) rows = rows.slice(0, left)
    left -= rows.length
    if (rows.length > 0) yield rows
    if (left === 0) return
  }
}

function rowsOf (block: Row): Row[] {
  return decodeBlock(block.value).map((value, place) => {
    const key = Buffer.from(block.key)
    key[key.length - 1]! += place - (blockChanges - 1)
    return { key, value }
  })
}
