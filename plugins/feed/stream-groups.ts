import type { Change } from '../../storage/rows/change.ts'

interface Member {
  /** Moves the cursor to `to`, if it is at `from` or later. */
  skip: (from: number, to: number) => void
}

/** The streams of one tenant. */
export interface Group<Stream> {
  /** Tenant ids from the top level down. Empty for the streams that can get any change. */
  readonly path: readonly number[]
  readonly streams: Set<Stream>
  /** No later change concerns these streams, although their cursors can still be here. */
  lastRevision: number
}

/**
 * Finds the streams that a write can concern: those of its tenant, and of the ancestors and descendants of this tenant.
 * A write thus costs nothing for the streams of other tenants.
 */
export class StreamGroups<Stream extends Member> {
  /** By the id of the tenant, or 0. */
  readonly #groups = new Map<number, Group<Stream>>()
  /** By the id of a tenant: the groups that have it in their path. */
  readonly #below = new Map<number, Set<Group<Stream>>>()
  /** The groups with changes whose delivery has not started. */
  readonly #due = new Set<Group<Stream>>()

  get isDue (): boolean {
    return this.#due.size > 0
  }

  /** Returns the group for a new stream, which the caller must add to `streams`. */
  groupOf (path: readonly number[], lastRevision: number): Group<Stream> {
    let group = this.#groups.get(path.at(-1) ?? 0)
    if (group !== undefined) return group
    group = { path, streams: new Set(), lastRevision }
    this.#groups.set(path.at(-1) ?? 0, group)
    for (const id of path) this.#below.set(id, (this.#below.get(id) ?? new Set()).add(group))
    return group
  }

  remove (group: Group<Stream>, stream: Stream): void {
    group.streams.delete(stream)
    if (group.streams.size > 0) return
    this.#groups.delete(group.path.at(-1) ?? 0)
    this.#due.delete(group)
    for (const id of group.path) {
      const below = this.#below.get(id)!
      below.delete(group)
      if (below.size === 0) this.#below.delete(id)
    }
  }

  /** Call this method for each batch of changes. They follow the revision `before`, and end at `after`. */
  publish (changes: readonly Change[], before: number, after: number): void {
    const seen = new Set<number>()
    this.#wake(this.#groups.get(0), before, after)
    for (const { scope: { tenants, type } } of changes) {
      const tenant = tenants.at(-1)
      // Steps of trials have no tenant, and a change to a tenant can change the rights for others.
      if (tenant === undefined || type.startsWith('tenant-')) return this.publishToAll(before, after)
      if (seen.has(tenant)) continue
      seen.add(tenant)
      for (const id of tenants) this.#wake(this.#groups.get(id), before, after)
      for (const group of this.#below.get(tenant) ?? []) this.#wake(group, before, after)
    }
  }

  publishToAll (before: number, after: number): void {
    for (const group of this.#groups.values()) this.#wake(group, before, after)
  }

  /** Returns the streams that have new changes. */
  takeDue (): Stream[] {
    const streams = [...this.#due].flatMap((group) => [...group.streams])
    this.#due.clear()
    return streams
  }

  #wake (group: Group<Stream> | undefined, before: number, after: number): void {
    if (group === undefined) return
    if (group.lastRevision < before) for (const stream of group.streams) stream.skip(group.lastRevision, before)
    group.lastRevision = after
    this.#due.add(group)
  }
}
