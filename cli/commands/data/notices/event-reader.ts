import type { ProposalDetails, ProposalEventPage, Tenant } from '../../../../presentation/responses.ts'
import { nullIfRefused } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'
import type { LineChange } from '../../../writes/change-line.ts'
import { parseWithChanges } from '../../../writes/listed-changes.ts'
import { missedNotice, type Notice } from './notice.ts'
import type { Watched } from './watched.ts'
import { lacksProposals } from '../../../api/old-node.ts'

export type ProposalEvent = ProposalEventPage['events'][number]

/** Has only the changes that concern the reader. */
export type SeenProposal = Omit<ProposalDetails, 'changes'> & { changes: LineChange[] }

type Describe = (event: ProposalEvent, proposal: SeenProposal) => Promise<Notice | null>

/** Reads the events of the proposals and rollouts that change a place. */
export class EventReader {
  /** All events up to this number have been returned. If it is undefined, the first read skips to the newest event. */
  sequence: number | undefined
  readonly #watched: Watched
  /** A proposal keeps the names that its tenants had, so the filter of the node would hide it after a rename. */
  readonly #names: Set<string>
  #isInGap = false

  constructor (watched: Watched, sequence: number | undefined) {
    this.sequence = sequence
    this.#watched = watched
    this.#names = new Set([watched.tenant])
  }

  /** @param revision the end of a write. Events after this write are left for the next call. */
  async * read (describe: Describe, revision = Infinity): AsyncGenerator<Notice> {
    for (let atEnd = false; !atEnd;) {
      const page = await this.#readPage()
      if (page.missed && !this.#isInGap) yield missedNotice('the cluster has deleted old proposals with their events.')
      this.#isInGap = page.missed === true
      if (page.events.length > 0) await this.#learnName()
      for (const event of page.events) {
        if ((event.previous ?? event.revision) >= revision) return
        const notice = await this.#noticeOf(event, describe)
        this.sequence = event.sequence
        if (notice !== null) yield notice
      }
      this.sequence = page.last
      atEnd = page.atEnd
    }
  }

  /** Returns null if the proposal is hidden, or does not concern the place. */
  async readProposal (id: number): Promise<SeenProposal | null> {
    const body = await this.#watched.read(`/proposals/${id}`).catch(nullIfRefused)
    return body && this.#seenPart(body)
  }

  async #readPage (): Promise<ProposalEventPage> {
    try {
      const query = this.sequence === undefined ? '' : `?since=${this.sequence}`
      return JSON.parse((await this.#watched.read(`/proposals/events${query}`)).toString()) as ProposalEventPage
    } catch (error) {
      if (!lacksProposals(error)) throw error
      return { events: [], last: this.sequence ?? 0, atEnd: true }
    }
  }

  async #learnName (): Promise<void> {
    const body = await this.#watched.read(tenantPath(this.#watched.tenantId)).catch(nullIfRefused)
    if (body !== null) this.#names.add((JSON.parse(body.toString()) as Tenant).name)
  }

  async #noticeOf (event: ProposalEvent, describe: Describe): Promise<Notice | null> {
    const { id, tenants } = event.proposal
    if (!tenants.some((tenant) => this.#concerns(tenant))) return null
    const body = await this.#watched.read(`/proposals/${id}`).catch(nullIfRefused)
    if (body === null) return missedNotice(`proposal ${id} has the event "${event.type}", but can no longer be read.`)
    const proposal = this.#seenPart(body)
    return proposal && await describe(event, proposal)
  }

  #seenPart (body: Buffer): SeenProposal | null {
    const { collection } = this.#watched
    const proposal = parseWithChanges<SeenProposal>(body)
    const changes = proposal.changes
      .filter((change) => this.#concerns(change.tenant))
      .filter((change) => collection === undefined || change.collection === collection)
    return changes.length === 0 ? null : { ...proposal, changes }
  }

  #concerns (tenant: string): boolean {
    const { collection, inherits } = this.#watched
    return [...this.#names].some((name) => {
      if (tenant === name) return true
      return inherits ? name.startsWith(`${tenant}/`) : collection === undefined && tenant.startsWith(`${name}/`)
    })
  }
}
