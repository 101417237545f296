import type RocksDB from 'rocksdb-native'
import type { NativeOperation } from 'rocksdb-native'
import { pinnedVersion, StorageOpenError } from './native-database.ts'
import { families, type Family, type RowKey, type RowOperation } from '../rows/store.ts'

/**
 * Sets the column family of the next operation in a batch. This allows atomic batches over several families.
 *
 * The public interface of rocksdb-native does not support this. Internally, a batch points to a session, and each added
 * operation gets the column family of this session.
 */
function inFamily<B extends { _db: RocksDB }> (batch: B, session: RocksDB): B {
  batch._db = session
  return batch
}

/**
 * Converts row operations to the objects that the native module reads. The methods of a native batch create the same
 * objects, but with accessors, which the module reads several times more slowly.
 */
export class NativeOperations {
  readonly #families: Record<Family, unknown>
  readonly #types: { get: unknown, put: unknown, delete: unknown, deleteRange: unknown }

  /** Reads the types from a test batch, which is never written. Also checks that `inFamily` works. */
  constructor (sessions: Record<Family, RocksDB>) {
    const handles = families.map((name) => [name, sessions[name]._columnFamily?._handle])
    this.#families = Object.fromEntries(handles) as Record<Family, unknown>
    const batch = sessions.meta.write()
    const probe = Buffer.from('shape')
    for (const family of families) inFamily(batch, sessions[family]).tryPut(probe, probe)
    batch.tryDelete(probe)
    batch.tryDeleteRange(probe, probe)
    const operations = [...batch._operations]
    inFamily(batch, sessions.meta).destroy()
    const [put, deletion, rangeDeletion] = [operations[0], operations.at(-2), operations.at(-1)]
    const reads = sessions.meta.read()
    reads.get(probe).catch(() => {})
    const [get] = reads._operations
    reads.destroy()
    this.#types = { get: get?.type, put: put?.type, delete: deletion?.type, deleteRange: rangeDeletion?.type }
    const { get: getType, ...writeTypes } = this.#types
    const types = Object.values(writeTypes)
    const hasTypes = new Set(types).size === types.length && ![getType, ...types].includes(undefined)
    const hasFamilies = families.every((family, at) => {
      const handle = this.#families[family]
      return handle !== undefined && operations[at]?.columnFamily === handle
    })
    const fields = [get?.key, put?.key, put?.value, deletion?.key, rangeDeletion?.start, rangeDeletion?.end]
    if (!hasTypes || !hasFamilies || !fields.every((field) => field === probe) || typeof batch._resize !== 'function') {
      throw new StorageOpenError('NATIVE_MODULE',
        `the installed rocksdb-native is not compatible with this release. Install version ${pinnedVersion}: npm install rocksdb-native@${pinnedVersion}`)
    }
  }

  read ({ family, key }: RowKey): NativeOperation {
    return { type: this.#types.get, columnFamily: this.#families[family], key }
  }

  of (operation: RowOperation): NativeOperation {
    const columnFamily = this.#families[operation.family]
    if ('range' in operation) {
      const { start, end } = operation.range
      return { type: this.#types.deleteRange, columnFamily, start, end }
    }
    const { key, value } = operation
    if (value === null) return { type: this.#types.delete, columnFamily, key }
    return { type: this.#types.put, columnFamily, key, value }
  }
}
