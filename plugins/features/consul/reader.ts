import type { FastifyInstance } from 'fastify'
import { indexesOf, type Indexes, type KnownIndex } from './indexes.ts'
import { keyPrefixIn, type Selection } from './paths.ts'
import { scanScope, type Item } from './scan.ts'
import { Scope } from './scope.ts'
import { BoundedMap } from '../../../lib/bounded-map.ts'

/** The selected keys at one revision. */
export interface Listing extends Indexes {
  items: Item[]
}

/** Number of keys and prefixes whose last index the node remembers. */
const knownMax = 20_000

/** Reads keys and their index from the copy on this node. */
export class Reader {
  readonly #app: FastifyInstance
  /** By the id of the scope, least recently read first. */
  readonly #known = new BoundedMap<string, KnownIndex>(knownMax)
  readonly #running = new Map<string, Promise<Listing>>()

  constructor (app: FastifyInstance) {
    this.#app = app
  }

  /**
   * Concurrent reads of the same keys share their result, because one write can wake thousands of requests. A
   * prefix is read in a turn of the owner.
   *
   * @throws Problem CONSUL_TENANT_MISSING, and as `scanScope`
   */
  read (tenant: string, selection: Selection, owner: string): Promise<Listing> {
    const { database, responses } = this.#app
    const id = JSON.stringify([database.revision, tenant, selection, selection.isPrefix && owner])
    let listing = this.#running.get(id)
    if (listing === undefined) {
      const read = (): Promise<Listing> => this.#read(tenant, selection)
      listing = (selection.isPrefix ? responses.turns.run(owner, read) : read()).finally(() => this.#running.delete(id))
      this.#running.set(id, listing)
    }
    return listing
  }

  async #read (tenant: string, selection: Selection): Promise<Listing> {
    const { database, config } = this.#app
    for (;;) {
      const scope = new Scope(database, tenant, selection)
      const known = this.#known.get(scope.id)
      const watched = { path: scope.lineage, selects: (name: string) => keyPrefixIn(selection, name) !== null }
      const { result: view, isOutdated } = await database.catalogWatch.during(watched, () => database.store.view())
      try {
        // The view must not be newer than a change of the scope.
        if (isOutdated || scope.trimmed !== new Scope(database, tenant, selection).trimmed) continue
        const scan = await scanScope(view, scope, config)
        const indexes = await indexesOf(this.#app, view, scope, scan, known)
        this.#remember(scope, indexes.index)
        return { ...indexes, items: scan.items }
      } finally {
        await view.release()
      }
    }
  }

  #remember ({ id, revision }: Scope, index: number): void {
    const other = this.#known.get(id) ?? { index, revision }
    this.#known.set(id, { index: Math.max(index, other.index), revision: Math.max(revision, other.revision) })
  }
}
