import type { Consumer } from '../../model/consumer.ts'
import type { StreamCall } from '../api/call.ts'
import { inheriting } from '../api/inheritance.ts'
import { readSubtree, type SubtreeName } from '../api/subtree.ts'
import { isTemporary } from '../terminal/expiry.ts'

/** The revision of each key. A deleted key has 0. */
export type KeyRevisions = Map<string, number>

export interface ListedValue {
  collection: string
  key: string
  revision: number
  /** The value belongs to a descendant of the listed tenant. */
  isInChild: boolean
  isTemporary: boolean
}

/** Returns the revisions of the values. Runs only if a consumer is behind. */
type ReadRevisions = () => Promise<Iterable<number>>

/**
 * The values that a command promises, but that are not in its atomic write, because they were
 * unchanged or written in parts. The list of the consumers of a write says nothing about them.
 */
export class OtherValues {
  readonly #send: StreamCall
  readonly #collection: string | undefined
  readonly #readRevisions: ReadRevisions
  #revisions: Set<number> | null = null
  /** Those of the values that the consumers of a tenant can read. */
  readonly #visible = new Map<string, ListedValue[]>()

  constructor (send: StreamCall, collection: string | undefined, readRevisions: ReadRevisions) {
    this.#send = send
    this.#collection = collection
    this.#readRevisions = readRevisions
  }

  /** Returns the consumers that have not applied one of these values. */
  async findLacking (consumers: Consumer[]): Promise<Consumer[]> {
    const lacking: Consumer[] = []
    for (const consumer of consumers) {
      if (await this.#lacksValue(consumer)) lacking.push(consumer)
    }
    return lacking
  }

  async #lacksValue (consumer: Consumer): Promise<boolean> {
    const { state, lag, rejected } = consumer
    if (lag === 0 || state === 'silent' || !reads(consumer, this.#collection)) return false
    // A program that had failed before a value was written has not failed because of it.
    const last = state === 'failed' ? rejected!.revision : Infinity
    const visible = await this.#visibleTo(consumer)
    return visible.some(({ collection, revision }) => (
      reads(consumer, collection) && revision > consumer.revision && revision <= last))
  }

  async #visibleTo ({ tenant, inherit }: Consumer): Promise<ListedValue[]> {
    const id = `${inherit} ${tenant}`
    if (!this.#visible.has(id)) {
      const revisions = this.#revisions ??= new Set(await this.#readRevisions())
      const send = inheriting(this.#send, !inherit)
      const values = await listValues(send, { tenant, collection: this.#collection })
      const own = values.filter(({ isInChild }) => !isInChild)
      this.#visible.set(id, own.filter(({ revision }) => revisions.has(revision)))
    }
    return this.#visible.get(id)!
  }
}

/** Returns false only if a consumer names its collections, and omits this one. */
export function reads ({ collections }: Consumer, collection: string | undefined): boolean {
  return collection === undefined || collections?.includes(collection) !== false
}

/** Returns a key that a later write or an expiry has changed. */
export async function findReplaced (
  send: StreamCall, subtree: SubtreeName, expected: KeyRevisions
): Promise<string | undefined> {
  const values = await listValues(send, subtree)
  const current = new Map(values.map(({ key, revision }) => [key, revision]))
  return [...expected].find(([key, revision]) => (current.get(key) ?? 0) !== revision)?.[0]
}

/** Lists the values of a subtree without their data. */
export async function listValues (send: StreamCall, subtree: SubtreeName): Promise<ListedValue[]> {
  const values: ListedValue[] = []
  let top: string | undefined
  for await (const { tenant, collection, value } of readSubtree(send, subtree)) {
    top ??= tenant
    if (value === undefined) continue
    values.push({
      collection: collection!,
      key: value.key,
      revision: value.revision!,
      isInChild: tenant !== top,
      isTemporary: isTemporary(value),
    })
  }
  return values
}
