import { createHash, randomBytes } from 'node:crypto'
import { mkdir, open, readdir, readFile, rename, rm, stat, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import type { Copy } from '../copy.ts'
import { onNaturalEnd } from '../natural-end.ts'
import type { Update } from '../update.ts'
import { blocksOf, collectionRecord, decode, headerOf, keyRecord, tenantRecord, updateRecords, type WriteRecord } from './format.ts'
import { SharedFile } from './shared-file.ts'

const minuteMs = 60_000
/** Another process gets this time to save a change. This process then replaces the file. */
const checkMs = 2000
/** After this time, an unfinished file cannot belong to a running process. */
const unfinishedMs = 60 * minuteMs
/** Smaller files are not rewritten to save space. */
const compactBytesMin = 1024 * 1024

interface OwnFile {
  handle: FileHandle
  header: Buffer
  bytes: number
  /** Size after the file was created. */
  firstBytes: number
}

/**
 * The copy on disk. A process appends only to a file that it has created, and replaces the file of another process by
 * renaming a complete new file. Several processes can therefore use the same folder.
 */
export class CopyFile {
  /** The reason why the copy on disk is out of date, or null. */
  problem: string | null = null
  readonly #folder: string
  readonly #tenant: string
  readonly #path: string
  readonly #copy: Copy
  readonly #onProblem: () => void
  readonly #shared: SharedFile
  readonly #timers: NodeJS.Timeout[]
  #removeHook: (() => void) | undefined
  /** The file that this process has created, or null. */
  #own: OwnFile | null = null
  /** Changes that are not on disk yet. */
  #pending: Update | null = null
  #writtenAt = 0
  /** The revision of the last change of the copy. */
  #changedRevision = 0
  /** The revision that the file must have at the next check, or null if no check is due. */
  #dueRevision: number | null = null
  #isDue = false
  /** True while the copy contains only a part of the file. It must not be saved then. */
  #isLoading = false
  /** False until the first call of `save`. Until then, the file can contain a copy that could not be read. */
  #isSaved = false
  #isClosed = false
  #work: Promise<void> | null = null

  /**
   * @param tenant the result of `copyNameOf`
   * @param onProblem called when `problem` has changed
   */
  constructor (folder: string, tenant: string, copy: Copy, onProblem: () => void) {
    this.#folder = folder
    this.#tenant = tenant
    this.#path = join(folder, fileNameOf(tenant))
    this.#copy = copy
    this.#onProblem = onProblem
    this.#shared = new SharedFile(this.#path)
    let revision = 0
    const check = (): void => {
      // After a restore, the revision is lower than before.
      this.#check(Math.min(revision, this.#changedRevision))
      revision = this.#changedRevision
    }
    this.#timers = [setInterval(() => this.#everyMinute(), minuteMs).unref(), setInterval(check, checkMs).unref()]
  }

  /** Loads the file into the copy. The copy remains empty if there is no intact file. */
  async load (): Promise<void> {
    this.#isLoading = true
    try {
      await decode(await readFile(this.#path), this.#copy)
      // An administrator may have renamed the file.
      if (this.#copy.tenant?.name !== this.#tenant) this.#copy.clear()
      this.#writtenAt = this.#copy.confirmedAt
      this.#changedRevision = this.#copy.revision
    } catch (error) {
      this.#copy.clear()
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') this.#report(error)
    }
    this.#isLoading = false
  }

  /** Saves an update in the background. Call it after the update is applied. Deletes the file if the copy is empty. */
  save (update: Update): void {
    this.#isSaved = true
    this.#changedRevision = this.#copy.revision
    this.#removeHook ??= onNaturalEnd(() => this.#checkAtEnd())
    if (this.#pending === null) this.#pending = update
    else this.#pending.merge(update)
    // After an error, the timer retries.
    if (this.problem === null) this.#start()
  }

  /** Resolves when the current writes have ended. */
  async flush (): Promise<void> {
    await this.#work
  }

  /** Finishes all writes. */
  async close (): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer)
    if (this.#own !== null || (this.problem !== null && this.#isSaved)) this.#start()
    if (!this.#isClosed) this.#checkAtEnd()
    this.#isClosed = true
    await this.#work
    await this.#own?.handle.close()
    this.#own = null
  }

  #everyMinute (): void {
    if (this.#isLoading || (this.#copy.tenant === null && !this.#isSaved)) return
    if (this.problem !== null || this.#copy.confirmedAt > this.#writtenAt) this.#start()
  }

  #checkAtEnd (): void {
    // The check is new work, after which Node.js would call the hook again.
    this.#removeHook?.()
    this.#removeHook = undefined
    this.#check(this.#changedRevision)
  }

  /** Replaces the file if it lacks this revision, because the process that has created it has ended or is behind. */
  #check (revision: number): void {
    if (this.#isLoading || this.#copy.tenant === null || this.problem !== null) return
    this.#dueRevision = revision
    this.#work ??= this.#writeAll()
  }

  #start (): void {
    this.#isDue = true
    this.#work ??= this.#writeAll()
  }

  async #writeAll (): Promise<void> {
    try {
      while (this.#isDue || this.#dueRevision !== null) await (this.#isDue ? this.#write() : this.#takeOver())
      this.#work = null
      this.#report(null)
    } catch (error) {
      // The end of the file may be damaged, so the next attempt creates a new file with the complete copy.
      await this.#own?.handle.close().catch(() => {})
      this.#own = null
      this.#pending = null
      this.#dueRevision = null
      this.#work = null
      this.#report(error)
    }
  }

  async #write (): Promise<void> {
    this.#isDue = false
    this.#writtenAt = this.#copy.confirmedAt
    const own = this.#own
    if (this.#copy.tenant === null) return this.#remove()
    // The revisions of a reloaded copy can belong to another history, so a check cannot compare them with the file.
    const isReloaded = this.#pending?.tenant != null
    if (own === null || isReloaded || own.bytes > Math.max(compactBytesMin, 2 * own.firstBytes)) return this.#replace()
    own.bytes += await append(own.handle, blocksOf(this.#pendingRecords(), this.#copy))
  }

  async #takeOver (): Promise<void> {
    const revision = this.#dueRevision!
    this.#dueRevision = null
    const isBehind = await this.#shared.isBehind(this.#own?.header, revision, this.#copy.confirmedAt)
    if (isBehind && this.#copy.tenant !== null) await this.#replace()
  }

  /** Writes the complete copy to a new file, and replaces the old file. */
  async #replace (): Promise<void> {
    await mkdir(this.#folder, { recursive: true })
    await this.#removeUnfinished()
    const path = join(this.#folder, `replica.${randomBytes(4).toString('hex')}.new`)
    const handle = await open(path, 'wx', 0o600)
    try {
      const header = headerOf(randomBytes(8))
      await handle.appendFile(header)
      const bytes = await append(handle, blocksOf(this.#allRecords(), this.#copy))
      await handle.sync()
      await rename(path, this.#path)
      await this.#own?.handle.close()
      this.#own = { handle, header, bytes, firstBytes: bytes }
    } catch (error) {
      await handle.close()
      await rm(path, { force: true })
      throw error
    }
  }

  async #remove (): Promise<void> {
    this.#pending = null
    await this.#own?.handle.close()
    this.#own = null
    await rm(this.#path, { force: true })
  }

  /** Deletes new files of processes that ended before they renamed the file. */
  async #removeUnfinished (): Promise<void> {
    for (const name of await readdir(this.#folder)) {
      if (!/^replica\.[0-9a-f]{8}\.new$/.test(name)) continue
      const path = join(this.#folder, name)
      const { mtimeMs } = await stat(path).catch(() => ({ mtimeMs: Infinity }))
      if (mtimeMs < Date.now() - unfinishedMs) await rm(path, { force: true })
    }
  }

  /** Yields all committed data. Changes during the loop follow at the end, so the result is exact. */
  * #allRecords (): Generator<WriteRecord> {
    this.#pending = null
    const { tenant, tables } = this.#copy
    if (tenant !== null) yield tenantRecord(tenant)
    for (const name of tables.keys()) {
      if (this.#copy.isCommitted(name)) yield collectionRecord(name, true)
      for (const entry of this.#copy.committedEntries(name)) yield keyRecord(name, entry.key, entry)
    }
    yield * this.#pendingRecords()
  }

  * #pendingRecords (): Generator<WriteRecord> {
    while (this.#pending !== null) {
      const update = this.#pending
      this.#pending = null
      yield * updateRecords(update)
    }
  }

  #report (error: unknown): void {
    const problem = error === null
      ? null
      : `The copy in ${this.#folder} is out of date: ${(error as Error).message}. The replica continues in memory and retries every minute.`
    if (problem === this.problem) return
    this.problem = problem
    this.#onProblem()
  }
}

/** Each tenant has its own file. Its name contains a hash, because tenant names can be longer than file names. */
export function fileNameOf (tenant: string): string {
  return `replica-${createHash('sha256').update(tenant).digest('hex').slice(0, 16)}`
}

/** Appends the blocks and returns their size. The event loop can run between the blocks. */
async function append (handle: FileHandle, blocks: Iterable<Buffer>): Promise<number> {
  let bytes = 0
  for (const block of blocks) {
    await handle.appendFile(block)
    bytes += block.length
  }
  return bytes
}
