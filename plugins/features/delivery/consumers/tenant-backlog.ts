import type { TenantNode } from '../../../../storage/rows/catalog.ts'
import { Backlog, type Lag } from './backlog.ts'
import { Reading, type Pending, type ReadingContext, type Selection } from './reading.ts'

/** Like `Backlog`, for all consumers of a tenant. */
export class TenantBacklog {
  readonly #create: (selection: Selection) => Backlog
  readonly #backlogs = new Map<string, Backlog>()

  constructor (context: ReadingContext, tenant: TenantNode, end: Pending, countMax?: number) {
    this.#create = (selection) => new Backlog(new Reading(context, tenant, selection), end, countMax)
  }

  async after (revision: number, { inherit, collections }: Selection): Promise<Lag> {
    const lag = await this.#backlogOf({ inherit }).after(revision, collections)
    // A change of sharing interrupts the feed of the whole tenant, but not the feed of another collection.
    const hasOwnFeed = inherit && collections?.length === 1
    if (lag.isUnknown !== true || !hasOwnFeed) return lag
    return await this.#backlogOf({ inherit, collections }).after(revision, collections)
  }

  #backlogOf (selection: Selection): Backlog {
    const key = JSON.stringify(selection)
    if (!this.#backlogs.has(key)) this.#backlogs.set(key, this.#create(selection))
    return this.#backlogs.get(key)!
  }
}
