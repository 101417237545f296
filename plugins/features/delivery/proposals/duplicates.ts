/* A repeated request gets the proposal or the rollout of the first one. The state machine knows nothing of this. */
import type { FastifyInstance } from 'fastify'
import { isRolling, type NewProposal, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Rollout } from '../../../../model/rollout-record.ts'
import { authorRefusal } from './author.ts'
import { abortWrite, stepWrite } from './step-writes.ts'

type Wanted = Pick<NewProposal, 'plan' | 'author' | 'needsApproval' | 'rollout'>

interface Stored {
  id: number
  existing?: true
}

/** The end of the last request that stores a plan, by node and plan. */
const lastStored = new Map<string, Promise<unknown>>()

/**
 * Returns the oldest open proposal or running rollout with the same author, changes, current data, stages and
 * intended effects.
 */
export function findDuplicate ({ database, access }: FastifyInstance, wanted: Wanted): ProposalRecord | undefined {
  return [...database.proposals.active.values()].filter((other) => (
    other.plan === wanted.plan && other.author.identity === wanted.author.identity &&
    other.needsApproval === wanted.needsApproval && hasStages(other, wanted) &&
    hasSameExpect(other.rollout, wanted.rollout) &&
    (other.state === 'open' || isRolling(other)) && authorRefusal(access, other) === null
  )).sort((a, b) => a.id - b.id)[0]
}

/**
 * Stores a proposal unless it exists. Equal requests to one node wait for each other. If two nodes store the same
 * proposal, the node with the later one ends it.
 *
 * @param store returns the id of the new proposal
 */
export async function storeOnce (app: FastifyInstance, wanted: Wanted, store: () => Promise<number>): Promise<Stored> {
  const key = `${app.raft.nodeId} ${wanted.plan} ${wanted.author.identity}`
  const attempt = async (): Promise<Stored> => {
    const existing = findDuplicate(app, wanted)
    return existing === undefined ? await keepFirst(app, await store()) : { id: existing.id, existing: true }
  }
  const result = lastStored.get(key)?.then(attempt, attempt) ?? attempt()
  lastStored.set(key, result)
  try {
    return await result
  } finally {
    if (lastStored.get(key) === result) lastStored.delete(key)
  }
}

async function keepFirst (app: FastifyInstance, id: number): Promise<Stored> {
  const own = app.database.proposals.active.get(id)
  const first = own && findDuplicate(app, own)
  if (own === undefined || first === undefined || first.id >= id) return { id }
  const reason = `it repeats ${first.needsApproval ? 'proposal' : 'rollout'} ${first.id}`
  const write = isRolling(own) ? abortWrite(own, { reason }) : stepWrite(own, { state: 'withdrawn', event: { type: 'withdrawn', reason } })
  // The proposal is stored, so an error here must not say that nothing was written.
  const outcome = await app.raft.propose(write).catch(() => null)
  return outcome?.ok === true ? { id: first.id, existing: true } : { id }
}

export function hasSameExpect (one: Rollout | undefined, other: Rollout | undefined): boolean {
  return one?.expect?.join() === other?.expect?.join()
}

/** A stage of a running rollout can have replaced its rings with picked processes. */
function hasStages (record: ProposalRecord, wanted: Wanted): boolean {
  const textOf = ({ rollout }: Wanted): string => JSON.stringify(rollout?.stages.map((stage) => (
    [stage.ring, stage.seconds, stage.check, record.state === 'open' && stage.rings.map(({ id }) => id)])) ?? [])
  return textOf(record) === textOf(wanted)
}
