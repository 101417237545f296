import { Problem } from '../../model/problem.ts'
import type {
  Batch, CompleteWrite, Family, GetOptions, Range, Row, RowKey, RowOperation, ScanOptions, Store, View,
} from '../rows/store.ts'

/** Stores all pending values, and runs a read. No value becomes pending until the read is complete. */
export type WithAllValues = <Result>(read: () => Promise<Result>) => Promise<Result>

/**
 * A store whose reads can be blocked while its rows are replaced. Readers therefore never see a mixture of old and new
 * rows. A read also fails if the store was blocked at any time during the read. Views are not blocked.
 *
 * Scans and views also wait for pending values. `get` and `getMany` do not, so use the cache to read single values.
 */
export class GatedStore implements Store {
  /** The store without the gate. */
  readonly inner: Store
  readonly #reason: string
  readonly #withAllValues: WithAllValues
  #isBlocked = false
  #blockCount = 0

  constructor (inner: Store, reason: string, withAllValues: WithAllValues) {
    this.#withAllValues = withAllValues
    this.inner = inner
    this.#reason = reason
  }

  /** Makes all reads fail with the problem NOT_READY until `unblock` is called. */
  block (): void {
    this.#isBlocked = true
    this.#blockCount++
  }

  unblock (): void {
    this.#isBlocked = false
  }

  async get (family: Family, key: Buffer): Promise<Buffer | null> {
    const entered = this.#begin()
    const value = await this.inner.get(family, key)
    this.#assertNotBlockedSince(entered)
    return value
  }

  async getMany (rows: RowKey[], options?: GetOptions): Promise<Array<Buffer | null>> {
    const entered = this.#begin()
    const values = await this.inner.getMany(rows, options)
    this.#assertNotBlockedSince(entered)
    return values
  }

  async * scan (family: Family, range: Range, options?: ScanOptions): AsyncGenerator<Row> {
    for await (const rows of this.scanChunks(family, range, options)) yield * rows
  }

  async * scanChunks (family: Family, range: Range, options?: ScanOptions): AsyncGenerator<Row[]> {
    const entered = this.#begin()
    let chunks: AsyncIterator<Row[]> | undefined
    const start = (): Promise<IteratorResult<Row[]>> => (
      (chunks = this.inner.scanChunks(family, range, options)[Symbol.asyncIterator]()).next())
    try {
      let next = await (family === 'entries' || family === 'tenant_changes' ? this.#withAllValues(start) : start())
      for (; next.done !== true; next = await chunks!.next()) {
        this.#assertNotBlockedSince(entered)
        yield next.value
      }
    } finally {
      await chunks?.return?.()
    }
    this.#assertNotBlockedSince(entered)
  }

  async view (): Promise<View> {
    const entered = this.#begin()
    const view = await this.#withAllValues(() => this.inner.view())
    try {
      this.#assertNotBlockedSince(entered)
    } catch (error) {
      await view.release()
      throw error
    }
    return view
  }

  batch (): Batch {
    return this.inner.batch()
  }

  writeLater (operations: readonly RowOperation[], complete: CompleteWrite): Promise<void> {
    return this.inner.writeLater(operations, complete)
  }

  flush (): Promise<void> {
    return this.inner.flush()
  }

  async copyFiles (directory: string): Promise<void> {
    const entered = this.#begin()
    await this.inner.copyFiles(directory)
    this.#assertNotBlockedSince(entered)
  }

  replaceFiles (directory: string): Promise<void> {
    return this.inner.replaceFiles(directory)
  }

  close (): Promise<void> {
    return this.inner.close()
  }

  /** Returns the number of calls of `block` so far. If this number changes during a read, the read fails. */
  #begin (): number {
    if (this.#isBlocked) throw new Problem('NOT_READY', { reason: this.#reason })
    return this.#blockCount
  }

  #assertNotBlockedSince (entered: number): void {
    if (this.#blockCount !== entered) throw new Problem('NOT_READY', { reason: this.#reason })
  }
}
