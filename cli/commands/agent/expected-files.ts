import { readFile, stat } from 'node:fs/promises'
import { stampOf, statIfEqual, type Destination, type Files } from './destination.ts'

/**
 * The files are compared at this interval. Many files get more, so that it takes a hundredth of the time. `fs.watch`
 * would lose a removed folder, and miss changes on network file systems.
 */
const intervalMsMin = 1000
const intervalMsMax = 30_000

/** The last good files, as the scripts and the program have left them. */
export class ExpectedFiles {
  /** The files that have passed the check last, or that were there at the start. */
  readonly written: Files
  intervalMs = intervalMsMin
  readonly #destination: Destination
  /** Null while the files are as written. Omits the files that were moved or deleted. */
  #altered: Files | null = null
  /** The metadata of the files when they were last as expected. */
  #intactStamp: string | null = null

  constructor (destination: Destination, written: Files) {
    this.#destination = destination
    this.written = written
  }

  get files (): Files {
    return this.#altered ?? this.written
  }

  get isAltered (): boolean {
    return this.#altered !== null
  }

  /** Expects the files as they were written. */
  reset (): void {
    this.#altered = this.#intactStamp = null
  }

  /** Expects the files as they are now. */
  async accept (): Promise<void> {
    this.reset()
    if (await this.findChange() !== null) this.#altered = await this.#read()
    this.#intactStamp = null
  }

  /** Returns true if each file still has the written words, as after a program has saved it in its own layout. */
  async keepsAllWords (): Promise<boolean> {
    const found = await this.#read()
    return [...this.files].every(([name, content]) => {
      const now = found.get(name)
      if (now === undefined) return false
      if (now.equals(content)) return true
      const [words, expected] = [wordsOf(now), wordsOf(content)]
      // A script can have replaced a word, and an addition such as a time can change.
      return [...wordsOf(this.written.get(name)!)].every((word) => words.has(word) || !expected.has(word))
    })
  }

  /** Returns the path of a file that is not as expected. Reads the files only if their metadata is new. */
  async findChange (): Promise<string | null> {
    const start = performance.now()
    const stamp = stampOf(this.#destination.pathsOf(this.files))
    this.intervalMs = Math.min(intervalMsMax, Math.max(intervalMsMin, (performance.now() - start) * 100))
    if (stamp !== null && stamp === this.#intactStamp) return null
    const path = await this.#compare().catch(() => this.#destination.pathOf(''))
    if (path === null) this.#intactStamp = stamp
    return path
  }

  async #compare (): Promise<string | null> {
    if (this.#altered === null) return await this.#destination.findDifference(this.written)
    // Only the content counts, because tools such as `sed -i` replace the links of a folder.
    for (const [name, content] of this.#altered) {
      const path = this.#destination.pathOf(name)
      if (await statIfEqual(path, content) === null) return path
    }
    return null
  }

  async #read (): Promise<Files> {
    const files: Files = new Map()
    for (const name of this.written.keys()) {
      const content = await readRegularFile(this.#destination.pathOf(name)).catch(() => null)
      if (content !== null) files.set(name, content)
    }
    return files
  }
}

/** A read of a named pipe would never end. */
async function readRegularFile (path: string): Promise<Buffer | null> {
  return (await stat(path)).isFile() ? await readFile(path) : null
}

function wordsOf (content: Buffer): Set<string> {
  return new Set(content.toString().match(/[\p{L}\p{N}]+/gu))
}
