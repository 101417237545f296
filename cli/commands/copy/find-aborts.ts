/* In a mark, an abort and an undo look the same. The records of the rollouts show the difference. */
import { hashOf, keyOf } from '../../../formats/mark/item.ts'
import type { ProposalSummary, RolloutPage } from '../../../presentation/responses.ts'
import { callOf, type StreamCall } from '../../api/call.ts'
import type { Abort, TakenBackWrite } from '../../tree/taken-back.ts'
import { readChangesOf, resultOf } from './pending.ts'

/** Finds the writes whose rollouts were aborted, or undone by the cluster. The others count as undone by a person. */
export async function findAborts (
  send: StreamCall, top: string, writes: TakenBackWrite[]
): Promise<Map<TakenBackWrite, Abort | null>> {
  const found = new Map<TakenBackWrite, Abort | null>()
  if (writes.length === 0) return found
  const since = Math.min(...writes.map(({ previousRevision }) => previousRevision))
  for await (const { id, state } of rolloutsSince(send, top, since)) {
    if (state !== 'aborted' && state !== 'undone') continue
    const { events, changes } = await readChangesOf(send, id)
    const end = events.findLast(({ type }) => type === state)!
    const hashes = new Map(changes.map((change) => [keyOf(change), hashOf(resultOf(change))]))
    // The undo of a person has no reason.
    const abort = state === 'aborted' || end.reason !== undefined ? { failedTenant: end.failedTenant } : null
    for (const write of writes.filter((each) => !found.has(each) && each.previousRevision <= end.revision)) {
      if (write.units.flat().some(({ id, entry: [hash] }) => hashes.get(id) === hash)) found.set(write, abort)
    }
    if (found.size === writes.length) break
  }
  return found
}

/** Lists the newest first. Ends with the page that has a rollout which was applied before a revision. */
async function * rolloutsSince (send: StreamCall, tenant: string, since: number): AsyncGenerator<ProposalSummary> {
  const query = new URLSearchParams({ tenant, all: 'true' })
  for (;;) {
    const { rollouts, next } = (await callOf(send)<RolloutPage>('GET', `/rollouts?${query}`)).body
    yield * rollouts
    if (next === null || rollouts.some(({ revision = Infinity }) => revision <= since)) return
    query.set('before', String(next))
  }
}
