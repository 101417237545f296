import { hash } from 'node:crypto'
import { mkdir, readdir, readFile, unlink, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { cacheDirectory } from '../../../app/config.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { Target } from '../../api/target.ts'
import type { SubscriptionOptions } from './subscription.ts'

/**
 * The instance names under which a program is listed as failed, each in its own file. The next start takes one of them,
 * and so replaces that entry in the list of consumers.
 */
export class FailedInstances {
  readonly #folder: string | undefined

  constructor ({ url, name, instance, cache }: SubscriptionOptions, target: Target) {
    // With `--instance`, the next start has the same name.
    const parent = instance === undefined ? cache ?? cacheDirectory() : null
    const identity = hash('sha256', JSON.stringify([hostname(), url, target, name])).slice(0, 16)
    this.#folder = typeof parent === 'string' ? join(parent, `failed-${identity}`) : undefined
  }

  /** Returns a name that no other process gets, or undefined if there is none. */
  async take (): Promise<string | undefined> {
    if (this.#folder === undefined) return undefined
    for (const file of await readdir(this.#folder).catch(() => [])) {
      const path = join(this.#folder, file)
      const instance = await readFile(path, 'utf8').catch(() => '')
      const isValidName = /^\P{Cc}{1,128}$/u.test(instance)
      if (!isValidName) continue
      // Only one process can delete the file.
      const isTaken = await unlink(path).then(() => true, () => false)
      if (isTaken) return instance
    }
    return undefined
  }

  async add (instance: string): Promise<void> {
    if (this.#folder === undefined) return
    try {
      await mkdir(this.#folder, { recursive: true, mode: 0o700 })
      await writeFile(join(this.#folder, hash('sha256', instance).slice(0, 16)), instance)
    } catch (error) {
      printWarning(`cannot store the name of the failed instance: ${(error as Error).message}`)
    }
  }
}
