import { useRef } from 'preact/hooks'
import type { ProposalDetails, ProposalPage, ProposalSummary, RolloutDetails } from '../../presentation/responses.ts'
import { get, url } from './call.ts'
import { callExact } from './exact.ts'
import { useLoaded, type Loaded, type Page } from './load.ts'

/** Both lists share their ids. An approved proposal with stages is in both. */
export type ProposalKind = 'proposals' | 'rollouts'

/** A proposal or a rollout, with its values as JSON text. */
export interface Proposal extends ProposalDetails<string> {
  /** Set if it has stages. */
  rollout?: RolloutDetails
  /** True if the present verdict says that instances run well with its write. */
  isRunning?: boolean
}

const updateSeconds = 2

export async function readProposals (
  kind: ProposalKind, query: Record<string, string>, signal: AbortSignal
): Promise<Page<ProposalSummary, number>> {
  const page = await get<ProposalPage & Record<ProposalKind, ProposalSummary[]>>(`${kind}?${new URLSearchParams(query)}`, signal)
  return { items: page[kind], next: page.next }
}

/** Reads a page of the proposals and the rollouts as one list. */
export async function readBothKinds (
  query: Record<string, string>, signal: AbortSignal
): Promise<Page<ProposalSummary, number>> {
  const pages = await Promise.all([readProposals('proposals', query, signal), readProposals('rollouts', query, signal)])
  // Below the end of one page, the items of its kind would be missing.
  const last = Math.max(...pages.map(({ next }) => next ?? 0))
  const byId = new Map(pages.flatMap(({ items }) => items).map((item) => [item.id, item]))
  const items = [...byId.values()].filter(({ id }) => id >= last).sort((a, b) => b.id - a.id)
  return { items, next: last === 0 ? null : last }
}

/** Follows a proposal. Its changes can have several megabytes, so they are read again only after an event. */
export function useProposal (id: string): Loaded<Proposal> {
  const known = useRef<{ plan?: string, details?: ProposalDetails<string> }>({}).current
  const loaded = useLoaded(async (signal) => {
    const unchanged = known.details && await withProgress(known.details, signal)
    if (unchanged) return unchanged
    const details = await callExact<ProposalDetails<string>>(url`proposals/${id}`, { signal })
    // A restored cluster can use an id again. The changes must not be replaced while a person reviews them.
    known.plan ??= details.plan
    if (details.plan !== known.plan && details.erasedAt === undefined) throw new Error('This id now belongs to other changes. Reload the page to see them.')
    known.details = details
    return await withProgress(details, signal) ?? details
  }, [], updateSeconds)
  const reload = (): void => {
    delete known.details
    loaded.reload()
  }
  return { ...loaded, reload }
}

/** Adds the fields that change without an event. Returns null if there has been an event. */
async function withProgress (details: ProposalDetails<string>, signal: AbortSignal): Promise<Proposal | null> {
  const { id, stages, state, updatedAt } = details
  const rollout = stages && await get<RolloutDetails>(url`rollouts/${id}`, signal)
  const summary = rollout ?? (await readProposals('proposals', { all: 'true', before: String(id + 1), limit: '1' }, signal)).items[0]
  if (summary?.id !== id || summary.state !== state || summary.updatedAt !== updatedAt) return null
  if (summary.erasedAt !== details.erasedAt) return null
  // A good watch, a withdrawal and live figures end without an event, and the summary then omits their fields.
  const { isWatched, returning, requests, ...unchanged } = details
  return { ...unchanged, ...summary, ...rollout && { rollout, stages: rollout.stages } }
}

export function isActive (proposal: ProposalSummary): boolean {
  return proposal.state === 'open' || proposal.state === 'outdated' || isRolling(proposal) || proposal.isWatched === true
}

export function isRolling ({ state }: Pick<ProposalSummary, 'state'>): boolean {
  return state === 'running' || state === 'paused'
}
