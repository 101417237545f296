import { assertName, assertOptions } from './checks.ts'
import { ChangewellError, reasonOf } from './error.ts'
import { Http } from './http.ts'
import { jsonTextOf } from './json-text.ts'
import { Replica, type ReplicaOptions } from './replica.ts'
import { Update } from './update.ts'
import { readValues, type Texts } from './values-file.ts'

/** Options of `localReplica`. */
export interface LocalOptions extends Pick<ReplicaOptions, 'validate' | 'decrypt'> {
  /** The name of the collection, for a file that `changewell export` has written. */
  collection?: string | undefined
}

/** A replica without a node, and the functions that change its values. */
export interface LocalReplica {
  /** Pass it to the code under test. Its writes and locks fail with the code `LOCAL_REPLICA`. */
  readonly replica: Replica
  /**
   * Sets a key in a new revision. Resolves when the replica has the value, and its listeners have finished.
   *
   * @param value any JSON value, or a `RawJson`
   * @throws ChangewellError `REJECTED` if `validate` rejects the change, which is then dropped, or if a listener
   * fails; `CLOSED`
   */
  readonly set: (collection: string, key: string, value: unknown) => Promise<void>
  /** Like `set`, but deletes the key. */
  readonly delete: (collection: string, key: string) => Promise<void>
}

const name = 'local'

class NoHttp extends Http {
  override async send (): Promise<never> {
    const message = 'A local replica has no node, so it cannot write or lock. To change a value, use set() of localReplica().'
    // With this status, no request is repeated.
    throw new ChangewellError({ code: 'LOCAL_REPLICA', message, status: 400 })
  }
}

/**
 * Creates a replica for tests and development. It uses no network, sends no reports and writes no file.
 *
 * @param values the values by collection and key, or the path of a JSON file with them
 * @throws ChangewellError `REJECTED` if `validate` rejects the values; Error if the file is invalid
 */
export async function localReplica (
  values: Readonly<Record<string, object>> | string | URL, options: LocalOptions = {}
): Promise<LocalReplica> {
  const isFile = typeof values === 'string' || values instanceof URL
  assertOptions(options, isFile ? ['validate', 'decrypt', 'collection'] : ['validate', 'decrypt'])
  const texts = isFile ? await readValues(values, options.collection) : textsOf(values)
  const connection = { url: 'http://local.invalid' }
  const { replica, apply } = Replica.local({ ...options, ...connection, tenant: name }, new NoHttp(connection))
  const first = new Update({ clusterId: name, id: name, name })
  for (const [collection, keys] of texts) {
    first.reset(collection, true)
    for (const [key, text] of keys) put(first, 1, collection, key, text)
  }
  await apply(1, first)

  // The calls of an async validator must not overlap.
  let last: Promise<unknown> = Promise.resolve()
  const change = async (collection: string, key: string, text: string | null): Promise<void> => {
    assertName('The name of the collection', collection)
    assertName('The key', key)
    const applied = last.then(() => {
      const [revision, update] = [replica.status.revision + 1, new Update()]
      if (text !== null) put(update, revision, collection, key, text)
      else if (replica.collection(collection).has(key)) update.set(collection, key, null)
      return apply(revision, update)
    })
    last = applied.catch(() => {})
    await Promise.all((await applied).map((result) => result.catch((error: unknown) => {
      throw new ChangewellError({ code: 'REJECTED', message: `A listener failed: ${reasonOf(error)}`, cause: error })
    })))
  }
  return {
    replica,
    set: async (collection, key, value) => await change(collection, key, jsonTextOf(value)),
    delete: async (collection, key) => await change(collection, key, null),
  }
}

function textsOf (values: object): Texts {
  return new Map(entriesOf('The values', values).map(([collection, keys]) => (
    [collection, new Map(entriesOf(`The collection "${collection}"`, keys).map(([key, value]) => [key, jsonTextOf(value)]))])))
}

function entriesOf (what: string, object: unknown): Array<[string, unknown]> {
  if (Object.prototype.toString.call(object) === '[object Object]') return Object.entries(object as object)
  throw new TypeError(`${what} must be an object. Example: localReplica({ settings: { workers: 4 } })`)
}

function put (update: Update, revision: number, collection: string, key: string, text: string): void {
  const bytes = Buffer.from(text)
  update.add({ type: 'put', revision, timestamp: new Date().toISOString(), collection, key }, { bytes, start: 0, end: bytes.length })
}
