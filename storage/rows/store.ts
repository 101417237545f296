/** Column families of the store. Each family has its own ordered keys. */
export const families = ['meta', 'changes', 'tenant_changes', 'entries', 'catalog', 'tags', 'requests', 'history'] as const

export type Family = typeof families[number]

/** A half-open range of keys: includes `start`, excludes `end`. */
export interface Range {
  start: Buffer
  end: Buffer
}

export interface ScanOptions {
  /** Scan from the end of the range to its start. */
  reverse?: boolean
  /** Maximum number of rows. Unlimited if absent. */
  limit?: number
}

export interface GetOptions {
  /** True if no unfinished write changes the rows. The read then does not wait for these writes. */
  isUnchanged?: boolean
}

export interface Row {
  key: Buffer
  value: Buffer
}

export interface FamilyRow extends Row {
  family: Family
}

export interface RowKey {
  family: Family
  key: Buffer
}

/** One operation of a batch. A null value deletes the row. */
export type RowOperation =
  { family: Family, key: Buffer, value: Buffer | null } |
  { family: Family, range: Range }

/** A list of row operations. They take effect in this order. */
export class RowOperations {
  readonly list: RowOperation[]

  constructor (list: RowOperation[] = []) {
    this.list = list
  }

  put (family: Family, key: Buffer, value: Buffer): void {
    this.list.push({ family, key, value })
  }

  delete (family: Family, key: Buffer): void {
    this.list.push({ family, key, value: null })
  }

  deleteRange (family: Family, range: Range): void {
    this.list.push({ family, range })
  }
}

/** Operations that take effect together. */
export interface Batch extends RowOperations {
  /** Applies all operations atomically. They are visible to all later reads. Can be called only once. */
  write (): Promise<void>
}

/** Adds the last operations of a write. */
export type CompleteWrite = (operations: RowOperations) => void

/** Thrown by every read that reaches a damaged or unreadable file. Such a read never returns fewer rows instead. */
export class ReadError extends Error {
  readonly code = 'STORAGE_READ'

  constructor (cause: Error) {
    super(cause.message, { cause })
    this.name = 'ReadError'
  }
}

/** A consistent snapshot of the whole store. */
export interface View {
  get (family: Family, key: Buffer): Promise<Buffer | null>
  scan (family: Family, range: Range, options?: ScanOptions): AsyncIterable<Row>
  /** Like `scan`, but returns arrays of rows. */
  scanChunks (family: Family, range: Range, options?: ScanOptions): AsyncIterable<Row[]>
  /** Releases the view. Call this when the view is no longer needed, because the store keeps old rows for it. */
  release (): Promise<void>
}

/** Returns the first row of a range, or the last one if `reverse` is true. Null if the range is empty. */
export async function firstRow (
  store: Pick<View, 'scan'>, family: Family, range: Range, { reverse = false } = {}
): Promise<Row | null> {
  let found: Row | null = null
  for await (const row of store.scan(family, range, { reverse, limit: 1 })) found = row
  return found
}

/**
 * An ordered key-value store. Write batches are atomic across column families. A read sees every batch whose `write`
 * was called before the read. After a failed write, all reads fail.
 */
export interface Store {
  /** Returns the value or null. Reads of one turn of the event loop are sent together. */
  get (family: Family, key: Buffer): Promise<Buffer | null>
  /** Returns the values in the order of the keys, like `get`. */
  getMany (rows: RowKey[], options?: GetOptions): Promise<Array<Buffer | null>>
  /** Returns the rows as they were when the first row was read. */
  scan (family: Family, range: Range, options?: ScanOptions): AsyncIterable<Row>
  /**
   * Like `scan`, but returns arrays of rows. This is faster for thousands of rows, because awaiting a row takes longer
   * than reading it.
   */
  scanChunks (family: Family, range: Range, options?: ScanOptions): AsyncIterable<Row[]>
  batch (): Batch
  /**
   * Applies the operations atomically, like a batch. The write can wait briefly for other writes, but all later reads
   * see the operations. Just before the write, the store calls `complete`, which can add operations. If several calls
   * become one write, only the `complete` of the last call is used.
   *
   * Results of `encodeChange` must have new revisions in ascending order. Their rows must never be overwritten.
   */
  writeLater (operations: readonly RowOperation[], complete: CompleteWrite): Promise<void>
  /** Returns a view that later writes do not change. */
  view (): Promise<View>
  /** Makes everything written before the call durable, in all families. */
  flush (): Promise<void>
  /**
   * Copies the store to a new directory, with at least all earlier writes. Writes can continue meanwhile. Fails if the
   * copy would lack rows because of a damaged file.
   */
  copyFiles (directory: string): Promise<void>
  /**
   * Replaces all rows with those of a copy, atomically and durably. Existing views and scans then fail with the problem
   * NOT_READY. The caller must not read or write until the call is complete.
   */
  replaceFiles (directory: string): Promise<void>
  close (): Promise<void>
}
