/* Asks the cluster what has happened to the earlier writes of Git. In a mark, an abort and an undo look the same. */
import { hashOf, keyOf, type ItemName } from '../../../formats/mark/item.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import type { ProposalSummary, RolloutPage } from '../../../presentation/responses.ts'
import { callOf, isRejection, nullIfRefused, type StreamCall } from '../../api/call.ts'
import { keyPath } from '../../api/paths.ts'
import { readJson } from '../../api/raw-json.ts'
import type { Abort } from '../../tree/git/decisions.ts'
import type { Merge } from '../../tree/git/merge.ts'
import { findTakenBack, type TakenBackWrite } from '../../tree/git/taken-back.ts'
import { readChangesOf, resultOf } from './pending.ts'

/** Each earlier value needs a request. */
const pastReadsMax = 500

/**
 * Returns the writes that were taken back, each with its abort, or with null after the undo of a person.
 *
 * @param rolling the ids of the items whose rollouts have not ended
 */
export async function readTakenBack (
  send: StreamCall, { state, folder, current }: Merge, rolling: ReadonlySet<string>
): Promise<Map<TakenBackWrite, Abort | null>> {
  let readCount = 0
  const pastHashOf = async (key: ItemName, revision: number): Promise<string | null> => (
    ++readCount > pastReadsMax ? null : await readPastHash(send, key, revision))
  const writes = await findTakenBack(state.entries!, folder, { current, rolling, pastHashOf })
  const aborts = await findAborts(send, folder.top, writes)
  return new Map(writes.map((write) => [write, aborts.get(write) ?? null]))
}

async function readPastHash (send: StreamCall, item: ItemName, revision: number): Promise<string | null> {
  const path = keyPath({ tenant: item.tenant, collection: item.collection! }, item.key!)
  try {
    return hashOf((await readJson<{ data: RawJson }>(send, `${path}?revision=${revision}`)).data.bytes)
  } catch (error) {
    return isRejection(error, 'KEY_NOT_FOUND') ? hashOf(undefined) : nullIfRefused(error)
  }
}

/** An undo by the cluster counts as an abort. */
async function findAborts (
  send: StreamCall, top: string, writes: TakenBackWrite[]
): Promise<Map<TakenBackWrite, Abort | null>> {
  const found = new Map<TakenBackWrite, Abort | null>()
  if (writes.length === 0) return found
  const since = Math.min(...writes.map(({ previousRevision }) => previousRevision))
  const lostTenants = new Set(writes.flatMap(({ units }) => units.flat().map(({ tenant }) => tenant)))
  for await (const { id, state, tenants, revision = Infinity } of rolloutsSince(send, top, since)) {
    const hasEnded = state === 'aborted' || state === 'undone' || state === 'applied'
    if (!hasEnded || revision <= since || !tenants.some((tenant) => lostTenants.has(tenant))) continue
    const { events, changes } = await readChangesOf(send, id)
    const end = events.findLast(({ type }) => type === (state === 'applied' ? 'finished' : state))!
    const hashes = new Map(changes.map((change) => [keyOf(change), hashOf(resultOf(change))]))
    // The undo of a person has no reason. After the undo of a part, the rollout is still applied.
    const isAbort = state === 'aborted' || (state === 'undone' && end.reason !== undefined)
    const abort = isAbort ? { failedTenant: end.failedTenant } : null
    for (const write of writes.filter((each) => !found.has(each) && each.previousRevision <= end.revision)) {
      if (write.units.flat().some(({ id, hash }) => hashes.get(id) === hash)) found.set(write, abort)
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
