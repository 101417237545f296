import { accessSync, constants, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { stderr } from 'node:process'
import { ExplainedError } from '../../../lib/explained-error.ts'

/** The file of `--mark-ready`, which exists while the program should get requests. */
export class ReadyMark {
  readonly #path: string
  /** A killed process leaves its file, so the first call must delete it. */
  #isSet = true

  constructor (path: string) {
    this.#path = path
  }

  get isSet (): boolean {
    return this.#isSet
  }

  /** After a failure, the next call tries again. */
  set (isReady: boolean): void {
    if (isReady === this.#isSet) return
    try {
      if (isReady) writeFileSync(this.#path, '')
      else rmSync(this.#path, { force: true })
      this.#isSet = isReady
    } catch (error) {
      stderr.write(`changewell: --mark-ready failed: ${(error as Error).message}\n`)
    }
  }
}

/** @throws ExplainedError if the command cannot write the file, or would delete data */
export function assertMarkable (path: string): void {
  try {
    accessSync(dirname(path), constants.W_OK)
    const found = statSync(path, { throwIfNoEntry: false })
    if (found === undefined || (found.isFile() && found.size === 0)) return
  } catch (error) {
    const { message } = error as Error
    throw new ExplainedError(`--mark-ready needs a file in a writable folder: ${message}`, 2)
  }
  throw new ExplainedError(`--mark-ready would delete ${path}. Choose an unused path.`, 2)
}
