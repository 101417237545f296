import type { FastifyInstance } from 'fastify'
import { Problem, type ProblemCode } from '../../../model/problem.ts'
import { decodeReceipt, encodeReceipt } from '../../../model/receipt.ts'
import type { ExpectedTenantName, Outcome, WriteDraft } from '../../../model/types.ts'

type App = Pick<FastifyInstance, 'raft' | 'database'>
type Origin = NonNullable<Parameters<App['raft']['propose']>[1]>

/** Errors after which a write may still be applied. */
const uncertainCodes: readonly ProblemCode[] = ['WRITE_TIMEOUT', 'OUTCOME_UNKNOWN', 'INTERNAL']

/**
 * Proposes independent writes. The writes share one entry of the Raft log and are applied in the given order.
 *
 * @returns the outcome of each write, or the reason why it is unknown
 * @throws Problem if nothing was written
 */
export async function proposeInOrder (
  { raft, database }: App, writes: WriteDraft[], origin: Origin
): Promise<Array<Outcome | Problem>> {
  try {
    const outcome = await raft.propose(writes.length === 1 ? writes[0]! : combine(writes), origin)
    if (outcome.ok) return outcome.parts ?? [outcome]
    // The deadline applies to all writes together.
    if (outcome.code === 'WRITE_EXPIRED') throw new Problem<ProblemCode>(outcome.code, outcome.params)
    return [outcome]
  } catch (error) {
    const problem = error instanceof Problem ? error : new Problem('INTERNAL', { requestId: origin.requestId }, { cause: error })
    if (!uncertainCodes.includes(problem.code)) throw problem
    return writes.map((write, part) => writes.length === 1 ? problem : withOwnReceipt(problem, write, part, database.clusterId ?? ''))
  }
}

function combine (writes: WriteDraft[]): WriteDraft {
  const expected = new Map<string, ExpectedTenantName>()
  const parts: NonNullable<WriteDraft['parts']> = []
  const combined: WriteDraft = { kind: 'write', compare: [], then: [], parts }
  for (const { compare, then, idempotency, expectedTenantNames = [] } of writes) {
    for (const each of expectedTenantNames) expected.set(`${each.id} ${each.name}`, each)
    for (const each of compare) combined.compare.push(each)
    for (const each of then) combined.then.push(each)
    parts.push(idempotency === undefined
      ? { compare: compare.length, then: then.length }
      : { compare: compare.length, then: then.length, idempotency })
  }
  const { author, attribution } = writes[0]!
  if (author !== undefined) combined.author = author
  if (attribution !== undefined) combined.attribution = attribution
  if (writes.some(({ isBlind }) => isBlind)) combined.isBlind = true
  if (expected.size > 0) combined.expectedTenantNames = [...expected.values()]
  return combined
}

/** Replaces the receipt in a problem. The new receipt identifies one part of the combined write. */
function withOwnReceipt (problem: Problem, { idempotency }: WriteDraft, part: number, clusterId: string): Problem {
  const { receipt } = problem.params as { receipt?: string }
  if (receipt === undefined) return problem
  const own = { ...decodeReceipt(receipt, clusterId), part, ...(idempotency === undefined ? {} : { idempotency }) }
  return new Problem(problem.code, { ...problem.params, receipt: encodeReceipt(own) }, { cause: problem })
}
