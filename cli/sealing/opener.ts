import { stat } from 'node:fs/promises'
import { Option } from 'commander'
import { ExplainedError } from '../../lib/explained-error.ts'
import { compactJson } from '../../model/json/envelope.ts'
import { unseal } from '../../model/sealed/cipher.ts'
import { hasSealedPart, isSealed } from '../../model/sealed/format.ts'
import type { PrivateKey } from '../../model/sealed/recipient.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { readPrivateKey } from './key-files.ts'

export interface UnsealOptions {
  /** The paths of private keys. */
  unseal?: string[]
}

export interface KeyValue {
  key: string
  /** JSON text. */
  data: string
  /** The ancestor that shares the value. */
  from?: string | undefined
}

export function unsealOption (purpose = 'Open sealed values with the private key in this file.'): Option {
  return new Option('--unseal <file>', `${purpose} Can be repeated.`)
    .argParser((path, paths: string[] = []) => [...paths, path])
}

/** Opens the sealed values of one collection. Needs no node. */
export class Opener {
  /** True after the first opened value. */
  hasOpened = false
  readonly #collection: string
  readonly #keys: PrivateKey[]
  readonly #warned = new Set<string>()

  constructor (collection: string, keys: PrivateKey[]) {
    this.#collection = collection
    this.#keys = keys
  }

  /** Reads each file once, so it can be a pipe. */
  static async of (collection: string, { unseal: paths = [] }: UnsealOptions): Promise<Opener> {
    return new Opener(collection, await Promise.all(paths.map(readPrivateKey)))
  }

  get hasKeys (): boolean {
    return this.#keys.length > 0
  }

  /**
   * Returns a value that is not sealed as it is.
   *
   * @throws ExplainedError
   */
  async openBytes (key: string, data: Buffer): Promise<Buffer> {
    this.assertNoSealedParts([{ key, data: data.toString() }])
    if (!isSealed(data)) return data
    const json = await unseal(data.toString(), { collection: this.#collection, key }, this.#keys)
    this.hasOpened = true
    return compactJson(Buffer.from(json))
  }

  /** Like `openBytes`. Without keys, sealed values stay sealed, with one warning for each. */
  async openAll (values: KeyValue[]): Promise<KeyValue[]> {
    this.assertNoSealedParts(values)
    const opened: KeyValue[] = []
    for (const value of values) opened.push(isSealed(value.data) ? await this.#openOrWarn(value) : value)
    return opened
  }

  /** The program would get ciphertext, although the user has asked to open the values. */
  assertNoSealedParts (values: KeyValue[]): void {
    const found = this.hasKeys ? values.find(({ data }) => hasSealedPart(data)) : undefined
    if (found === undefined) return
    throw new ExplainedError(`cannot open the key ${JSON.stringify(found.key)}: only a part of its value is sealed. ` +
      'Give the secret its own key, or seal the whole value.')
  }

  async #openOrWarn (value: KeyValue): Promise<KeyValue> {
    const { key, data } = value
    if (this.hasKeys) return { ...value, data: (await this.openBytes(key, Buffer.from(data))).toString() }
    if (!this.#warned.has(key)) printWarning(`the key ${JSON.stringify(key)} is sealed, so the program gets its ciphertext. To open it, add --unseal.`)
    this.#warned.add(key)
    return value
  }
}

/** Warns and returns true if a file for opened values exists, and everyone can read it. */
export async function warnIfPublic (path: string): Promise<boolean> {
  const found = await stat(path).catch(() => null)
  const isPublic = found?.isFile() === true && (found.mode & 0o004) !== 0
  if (isPublic) printWarning(`${path} gets opened values, and keeps a mode that lets every user read it. To change that, run: chmod o-r`)
  return isPublic
}
