/**
 * Types for the part of rocksdb-native 3.18.1 that storage/engine uses. The package does not include types.
 */
declare module 'rocksdb-native' {
  interface RangeOptions {
    gte?: Buffer
    lt?: Buffer
    reverse?: boolean
    limit?: number
    capacity?: number
  }

  /** A streamx stream. */
  interface RowStream extends AsyncIterable<{ key: Buffer, value: Buffer }> {
    readonly destroyed: boolean
    /** Returns the next buffered row, or null. */
    read (): { key: Buffer, value: Buffer } | null
    on (event: 'readable' | 'close', listener: () => void): void
    on (event: 'error', listener: (error: Error) => void): void
    destroy (): void
    /** The steps of the stream. Each step runs one job in the thread pool. */
    _open (done: (error: Error | null) => void): void
    _read (done: (error: Error | null) => void): void
    _destroy (done: (error: Error | null) => void): void
  }

  interface ReadBatch {
    readonly _operations: NativeOperation[]
    /** Receives the result of each operation. */
    readonly _promises: Array<{ resolve: (value: Buffer | null) => void, reject: (error: Error) => void }>
    _resize (): void
    get (key: Buffer): Promise<Buffer | null>
    tryFlush (): void
    destroy (): void
  }

  /** An operation of a batch. `type` determines which other properties the module reads. */
  interface NativeOperation {
    type: unknown
    columnFamily: unknown
    key?: Buffer
    value?: Buffer
    start?: Buffer
    end?: Buffer
  }

  interface WriteBatch {
    _db: RocksDB
    readonly _operations: NativeOperation[]
    /** Must be called after operations were added to `_operations`. */
    _resize (): void
    tryPut (key: Buffer, value: Buffer): void
    tryDelete (key: Buffer): void
    tryDeleteRange (start: Buffer, end: Buffer): void
    flush (): Promise<void>
    destroy (): void
  }

  export class ColumnFamily {
    constructor (name: string, options?: { writeBufferSize?: number, filterPolicy?: null })
  }

  export default class RocksDB {
    static ColumnFamily: typeof ColumnFamily
    constructor (path: string, options?: {
      columnFamilies?: Array<string | ColumnFamily>
      maxBackgroundJobs?: number
      readOnly?: boolean
      /** Opens the newest state for which all files exist. Ignores the write-ahead log. */
      bestEffortsRecovery?: boolean
    })
    readonly _columnFamily: { readonly _handle: unknown }
    readonly _state: {
      readonly closing: Promise<void> | null
      compactRange (session: RocksDB, start: Buffer, end: Buffer, options: object): Promise<void>
    }

    readonly closed: boolean
    ready (): Promise<void>
    close (): Promise<void>
    columnFamily (name: string): RocksDB
    snapshot (): RocksDB
    get (key: Buffer): Promise<Buffer | null>
    read (options?: { capacity?: number, autoDestroy?: boolean }): ReadBatch
    write (options?: { capacity?: number, autoDestroy?: boolean }): WriteBatch
    iterator (range: RangeOptions): RowStream
    flush (): Promise<void>
    deleteRange (start: Buffer, end: Buffer): Promise<void>
    compact (): Promise<void>
    approximateSize (start: Buffer, end: Buffer): Promise<number>
    getProperty (name: string): Promise<string | null>
  }
}
