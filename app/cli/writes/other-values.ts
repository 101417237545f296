import type { Consumer } from '../../../model/consumer.ts'
import type { StreamCall } from '../api/call.ts'
import { inheriting } from '../api/inheritance.ts'
import { readPlace } from '../api/place.ts'

/** The revision of each key. A deleted key has 0. */
export type KeyRevisions = Map<string, number>

/**
 * The values of an import that are not in its atomic write, because they were unchanged or written in parts. The list
 * of the consumers of a write says nothing about them.
 */
export class OtherValues {
  readonly #send: StreamCall
  readonly #collection: string
  readonly #expected: KeyRevisions
  /** The revisions of these values that the consumers of a tenant read. */
  readonly #visible = new Map<string, number[]>()

  constructor (send: StreamCall, collection: string, expected: KeyRevisions) {
    this.#send = send
    this.#collection = collection
    this.#expected = expected
  }

  /** Returns a key that a later write or an expiry has changed. */
  async findReplaced (tenantId: string): Promise<string | undefined> {
    const current = await this.#read(this.#send, tenantId)
    return [...this.#expected].find(([key, revision]) => (current.get(key) ?? 0) !== revision)?.[0]
  }

  /** Returns the consumers that have not applied one of these values. */
  async findLacking (consumers: Consumer[]): Promise<Consumer[]> {
    const lacking: Consumer[] = []
    for (const consumer of consumers) {
      const { state, lag, collections, rejected } = consumer
      if (lag === 0 || state === 'silent' || collections?.includes(this.#collection) === false) continue
      // A program that had failed before a value was written has not failed because of it.
      const last = state === 'failed' ? rejected!.revision : Infinity
      const visible = await this.#visibleTo(consumer)
      if (visible.some((revision) => revision > consumer.revision && revision <= last)) lacking.push(consumer)
    }
    return lacking
  }

  async #visibleTo ({ tenant, inherit }: Consumer): Promise<number[]> {
    const id = `${inherit} ${tenant}`
    if (!this.#visible.has(id)) {
      const read = await this.#read(inheriting(this.#send, !inherit), tenant)
      const imported = [...read].filter(([key, revision]) => this.#expected.get(key) === revision)
      this.#visible.set(id, imported.map(([, revision]) => revision))
    }
    return this.#visible.get(id)!
  }

  async #read (send: StreamCall, tenant: string): Promise<KeyRevisions> {
    const revisions: KeyRevisions = new Map()
    for await (const { value } of readPlace(send, { tenant, collection: this.#collection })) {
      if (value !== undefined) revisions.set(value.key, value.revision!)
    }
    return revisions
  }
}
