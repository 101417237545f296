import { readFileSync, statSync } from 'node:fs'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Selection } from '../../formats/config/parse/documents.ts'
import type { Path } from '../../formats/config/parse/locate.ts'
import { fitsMemory } from '../../formats/config/parse/memory.ts'
import { memoryBytes } from '../files/available-memory.ts'
import { formatOf, toMembers } from '../files/format.ts'

/** The keys of a collection, and their places for errors. */
export type CollectionSource = Pick<SourceFile, 'path' | 'members' | 'placeOf'> & { isBlank?: boolean }

/** A file with an object, in any format of `import`. */
export class SourceFile {
  readonly path: string
  /** JSON texts by name. */
  readonly members: Map<string, Buffer>
  readonly #content: Buffer
  #lineOf: Promise<((path: Path) => number) | null> | undefined

  constructor (path: string, content: Buffer, members: Map<string, Buffer>) {
    this.path = path
    this.members = members
    this.#content = content
  }

  /** @throws ExplainedError; any error of the file system */
  static async read (path: string, warn: (warning: string) => void, documents: Selection = 'only'): Promise<SourceFile> {
    // A pipe would block the command.
    if (!statSync(path).isFile()) throw new ExplainedError(`${path} is not a regular file. Remove or hide it.`)
    // For many small files, the thread pool would cost more time than the reads.
    const content = readFileSync(path)
    const members = await toMembers(content, formatOf(path)!, path, { warn, documents })
    if (members === null) throw new ExplainedError(`${path}:1: the file must contain an object. For an empty one, write {}`)
    return new SourceFile(path, content, members)
  }

  /** True if the file has no bytes. */
  get isBlank (): boolean {
    return this.#content.length === 0
  }

  /** Returns the file and the line of a part, such as `config/web.yaml:12`. Parses the file again. */
  async placeOf (...path: Path): Promise<string> {
    const lineOf = await (this.#lineOf ??= this.#locator())
    return lineOf === null ? this.path : `${this.path}:${lineOf(path)}`
  }

  /** Returns null for a large file. The lines of JSON come from the parser for YAML, which needs much more memory. */
  async #locator (): Promise<((path: Path) => number) | null> {
    const format = formatOf(this.path)!
    const fits = this.#content.length < memoryBytes / 16 &&
      await fitsMemory(this.#content.toString(), format === 'json' ? 'yaml' : format, memoryBytes / 2)
    return fits ? (await import('../../formats/config/parse/locate.ts')).locator(this.#content, format) : null
  }
}
