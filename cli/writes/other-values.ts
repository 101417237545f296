import type { Consumer } from '../../model/consumer.ts'
import type { StreamCall } from '../api/call.ts'
import { inheriting } from '../api/inheritance.ts'
import { readPlace } from '../api/place.ts'
import { isTemporary } from '../terminal/expiry.ts'

/** The revision of each key. A deleted key has 0. */
export type KeyRevisions = Map<string, number>

/** A collection, or a tenant with its descendants. */
export interface ListedPlace {
  tenant: string
  collection?: string | undefined
}

export interface ListedValue {
  collection: string
  key: string
  revision: number
  /** The value belongs to a descendant of the listed tenant. */
  isInChild: boolean
  isTemporary: boolean
}

/**
 * The values that a command promises, but that are not in its atomic write, because they were unchanged or written in
 * parts. The list of the consumers of a write says nothing about them.
 */
export class OtherValues {
  readonly #send: StreamCall
  readonly #collection: string | undefined
  readonly #readRevisions: () => Promise<Iterable<number>>
  #revisions: Set<number> | null = null
  /** Those of the values that the consumers of a tenant can read. */
  readonly #visible = new Map<string, ListedValue[]>()

  /** @param readRevisions returns the revisions of the values. Runs only if a consumer is behind. */
  constructor (send: StreamCall, collection: string | undefined, readRevisions: () => Promise<Iterable<number>>) {
    this.#send = send
    this.#collection = collection
    this.#readRevisions = readRevisions
  }

  /** Returns the consumers that have not applied one of these values. */
  async findLacking (consumers: Consumer[]): Promise<Consumer[]> {
    const lacking: Consumer[] = []
    for (const consumer of consumers) {
      const { state, lag, collections, rejected } = consumer
      const reads = (name?: string): boolean => name === undefined || collections?.includes(name) !== false
      if (lag === 0 || state === 'silent' || !reads(this.#collection)) continue
      // A program that had failed before a value was written has not failed because of it.
      const last = state === 'failed' ? rejected!.revision : Infinity
      const visible = (await this.#visibleTo(consumer)).filter(({ collection }) => reads(collection))
      if (visible.some(({ revision }) => revision > consumer.revision && revision <= last)) lacking.push(consumer)
    }
    return lacking
  }

  async #visibleTo ({ tenant, inherit }: Consumer): Promise<ListedValue[]> {
    const id = `${inherit} ${tenant}`
    if (!this.#visible.has(id)) {
      this.#revisions ??= new Set(await this.#readRevisions())
      const values = await listValues(inheriting(this.#send, !inherit), { tenant, collection: this.#collection })
      this.#visible.set(id, values.filter(({ revision, isInChild }) => !isInChild && this.#revisions!.has(revision)))
    }
    return this.#visible.get(id)!
  }
}

/** Returns a key that a later write or an expiry has changed. */
export async function findReplaced (
  send: StreamCall, place: ListedPlace, expected: KeyRevisions
): Promise<string | undefined> {
  const current = new Map((await listValues(send, place)).map(({ key, revision }) => [key, revision]))
  return [...expected].find(([key, revision]) => (current.get(key) ?? 0) !== revision)?.[0]
}

/** Lists the values of a place without their data. */
export async function listValues (send: StreamCall, place: ListedPlace): Promise<ListedValue[]> {
  const values: ListedValue[] = []
  const name = { tenant: place.tenant, ...place.collection !== undefined && { collection: place.collection } }
  let top: string | undefined
  for await (const { tenant, collection, value } of readPlace(send, name)) {
    top ??= tenant
    if (value === undefined) continue
    const { key, revision } = value
    const isInChild = tenant !== top
    values.push({ collection: collection!, key, revision: revision!, isInChild, isTemporary: isTemporary(value) })
  }
  return values
}
