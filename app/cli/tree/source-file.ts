import { readFileSync, statSync } from 'node:fs'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Path } from '../../../formats/config/parse/locate.ts'
import { formatOf, toMembers } from '../files/format.ts'

/** A file with an object, in any format of `import`. */
export class SourceFile {
  readonly path: string
  /** JSON texts by name. */
  readonly members: Map<string, Buffer>
  readonly #content: Buffer
  #lineOf: ((path: Path) => number) | undefined

  constructor (path: string, content: Buffer, members: Map<string, Buffer>) {
    this.path = path
    this.members = members
    this.#content = content
  }

  /** @throws ExplainedError; any error of the file system */
  static async read (path: string, warn: (warning: string) => void): Promise<SourceFile> {
    // A pipe would block the command.
    if (!statSync(path).isFile()) throw new ExplainedError(`${path} is not a regular file. Remove or hide it.`)
    // For many small files, the thread pool would cost more time than the reads.
    const content = readFileSync(path)
    const members = await toMembers(content, formatOf(path)!, path, { warn })
    if (members === null) throw new ExplainedError(`${path}:1: the file must contain an object. For an empty one, write {}`)
    return new SourceFile(path, content, members)
  }

  /** Returns the file and the line of a part, such as `config/web.yaml:12`. Parses the file again. */
  async placeOf (...path: Path): Promise<string> {
    const { locator } = await import('../../../formats/config/parse/locate.ts')
    this.#lineOf ??= locator(this.#content, formatOf(this.path)!)
    return `${this.path}:${this.#lineOf(path)}`
  }
}
