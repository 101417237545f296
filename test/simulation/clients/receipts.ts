import type { StoredOutcome } from '../../../storage/rows/outcomes.ts'
import type { History, IssuedReceipt, Operation } from '../../support/consistency/history.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import { startMillis } from '../nodes/initial-state.ts'
import type { SimNode } from '../nodes/node.ts'
import { forwardCommand } from './forward.ts'

/** Longer than any simulation, so outcomes are never deleted. */
const retentionMillis = 3_600_000

/** Possible durations between the acceptance of a write and its deadline. Queued writes have later deadlines. */
const deadlineMillis = [20, 200, 1000]
const queuedDeadlineMillis = [300, 2000]

/** The receipt of an accepted write, and the tag of the current attempt. */
export interface AcceptedWrite {
  issued: IssuedReceipt
  tag: string
}

/** Returns the later of the node's clock and its database clock, in milliseconds. */
export function clockOf ({ skewMillis, machine }: SimNode, nowMicros: number): number {
  return Math.max(startMillis + Math.floor(nowMicros / 1000) + skewMillis, machine.database.timestamp)
}

/** Lets a node accept an attempt of a write. All attempts of a queued write share the first receipt. */
export function acceptWrite (env: Environment, history: History, node: SimNode, operation: Operation): AcceptedWrite {
  const issued = operation.queued ?? issueReceipt(env, history, node, operation)
  return { issued, tag: history.addAttempt(issued) }
}

function issueReceipt (
  { random, events }: Environment, history: History, node: SimNode, operation: Operation
): IssuedReceipt {
  const id = Buffer.alloc(10)
  id.writeUInt32BE(history.receipts.length)
  const isDeduplicated = operation.receipts.length === 0 && random.chance(0.3)
  const deadline = clockOf(node, events.now) + random.pick(isDeduplicated ? queuedDeadlineMillis : deadlineMillis)
  const issued = history.addReceipt(operation, {
    id, deadline, keptUntil: deadline + retentionMillis, isDeduplicated, after: node.machine.applied.index, clusterId: '',
  })
  if (isDeduplicated) operation.queued = issued
  return issued
}

/**
 * Queries the outcome of a write from a node. If the database of the node does not contain the outcome, the node
 * catches up with the leader and looks again. If the deadline has passed on the node's clock, but not on the database
 * clock, the leader advances the database clock.
 */
export async function queryOutcome (
  env: Environment, cluster: Cluster, node: SimNode, { receipt }: IssuedReceipt,
  reply: (outcome: StoredOutcome | null) => void
): Promise<void> {
  const { code: { readReceipt }, events } = env
  const known = await readReceipt(node.machine.database, receipt)
  if (known !== null) return reply(known)
  if (!node.isUp) return reply(null)
  const isSent = node.requestRead(async (ready) => {
    if (ready === null) return reply(null)
    const found = await readReceipt(ready.machine.database, receipt)
    if (found !== null || clockOf(ready, events.now) <= receipt.deadline || !ready.isUp) return reply(found)
    const forget = (leader: SimNode) => ({ kind: 'forget' as const, timestamp: clockOf(leader, events.now) })
    forwardCommand(env, cluster, ready, forget, () => {
      const isResent = ready.isUp && ready.requestRead(async (caughtUp) => {
        reply(caughtUp === null ? null : await readReceipt(caughtUp.machine.database, receipt))
      })
      if (!isResent) reply(null)
    })
  })
  if (!isSent) reply(null)
}
