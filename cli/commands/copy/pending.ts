/* Compares a folder with the rollouts and proposals that can still change its tenants. */
import { buffer } from 'node:stream/consumers'
import { decodeCollectionUpdate } from '../../../model/collection-update.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { isWithin } from '../../../model/names.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import type { ProposalDetails, ProposalPage, ProposalSummary, RolloutPage } from '../../../presentation/responses.ts'
import { callOf, RejectedError, type StreamCall } from '../../api/call.ts'
import type { Change } from '../../api/change.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { parseWithChanges } from '../../writes/listed-changes.ts'
import { subjectOf } from '../../tree/describe-plan.ts'
import { keyOf, present } from '../../../formats/mark/item.ts'
import { contentIn } from '../../tree/git/items.ts'
import { isRemoval } from '../../tree/plan.ts'
import type { Folder } from '../../tree/folder/read-folder.ts'
import { isSameJson } from '../../tree/tree.ts'
import { lacksProposals } from '../../api/old-node.ts'

/** A rollout or a proposal. The lists omit its changes of data that the folder does not manage. */
export interface Pending extends ProposalSummary {
  /** The results of `keyOf` for the changes that the folder also wants. */
  agreed: Set<string>
  /** The names of the data for which the folder wants something else. */
  contradicted: string[]
  /** The results of `keyOf` for `agreed` and `contradicted`. */
  touched: Set<string>
}

/**
 * Lists the rollouts that run or whose last write is being watched, and the newest open proposals. Call this before
 * reading the data, because a rollout that ends in between would be in neither.
 */
export async function listPending (send: StreamCall, tenant: string): Promise<ProposalSummary[]> {
  const get = async <Page>(path: string, query: Record<string, string> = {}): Promise<Page> => (
    await callOf(send)<Page>('GET', `${path}?${new URLSearchParams({ tenant, ...query })}`)).body
  try {
    // In this order, a proposal that moves on between two requests is still found.
    const found = (await get<ProposalPage>('/proposals')).proposals.filter(({ state }) => state === 'open')
    for (let query = {}; ;) {
      const { rollouts, next } = await get<RolloutPage>('/rollouts', query)
      found.push(...rollouts)
      if (next === null) break
      query = { before: String(next) }
    }
    found.push(...(await get<RolloutPage>('/rollouts', { all: 'true' })).rollouts)
    const newest = [...new Map(found.map((each) => [each.id, each])).values()]
    return newest.filter((each) => each.state === 'open' || isRolling(each) || each.isWatched)
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error
    // The read of the data explains a wrong name or a missing role.
    if (lacksProposals(error) || [400, 401, 403].includes(error.problem.status!)) return []
    throw error
  }
}

/**
 * @param deletes true if the folder also manages the data that it lacks
 * @param isLeftAlone returns true for the data that others may change, although the folder has it
 */
export async function comparePending (
  send: StreamCall, summary: ProposalSummary, folder: Folder, deletes: boolean, isLeftAlone: (change: Change) => boolean
): Promise<Pending> {
  const { changes } = await readChangesOf(send, summary.id)
  const pending: Pending = { ...summary, agreed: new Set(), contradicted: [], touched: new Set() }
  // The last change of a key counts.
  for (const [key, change] of new Map(changes.map((change) => [keyOf(change), change]))) {
    if (!isWithin(change.tenant, folder.top) || folder.unmanaged.covers(change.tenant, change.collection)) continue
    const wanted = contentIn(folder.tree, change)
    if (isTemporary(change) || (wanted === undefined && !deletes)) continue
    const result = resultOf(change)
    const isAgreed = wanted && result ? isSameJson(wanted, result) : wanted === result
    if (!isAgreed && isLeftAlone(change)) continue
    if (isAgreed) pending.agreed.add(key)
    else pending.contradicted.push(subjectOf(change))
    pending.touched.add(key)
  }
  return pending
}

export async function readChangesOf (
  send: StreamCall, id: number
): Promise<Pick<ProposalDetails<RawJson>, 'events'> & { changes: Change[] }> {
  const text = await buffer((await send('GET', `/proposals/${id}`)).body)
  const { events, changes } = parseWithChanges<ProposalDetails<RawJson>>(text)
  return { events, changes: changes.map(changeOf) }
}

/** Returns the content of an item after its change. */
export function resultOf (change: Change): Buffer | undefined {
  return isRemoval(change) ? undefined : change.data ?? change.schema ?? present
}

function changeOf ({ data, ...names }: ProposalDetails<RawJson>['changes'][number]): Change {
  const change = names as Change
  if (change.type !== 'collection-update') return { ...change, ...data && { data: data.bytes } }
  const update = decodeCollectionUpdate(data!.bytes)
  if ('shared' in update) return { ...change, ...update }
  return { ...change, pattern: update.pattern, schema: update.schema === null ? null : Buffer.from(update.schema) }
}
