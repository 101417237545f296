import type { Outcome } from '../../../model/types.ts'
import type { Entry, Message, Status } from '../../../plugins/raft/core/index.ts'
import type { ApplyRequest, PersistRequest } from '../../../plugins/raft/runtime/driver.ts'
import type { SimNode } from '../nodes/node.ts'

/**
 * An invariant that is checked during the simulation. The simulator calls a hook for each event of a node, before other
 * nodes can observe the event. The hook throws a `Violation` if the invariant does not hold. Hooks must be fast,
 * because some of them run at every step.
 */
export interface Check {
  /** The node has started. */
  started? (node: SimNode): void
  /** The driver of the node has processed all pending events. */
  turned? (node: SimNode, status: Status): void
  /** The node is about to process a received message. */
  received? (node: SimNode, message: Message): void
  /** The node is about to write to its disk. */
  persisting? (node: SimNode, request: PersistRequest): void
  /** The node has requested a linearizable read with this context. */
  reading? (node: SimNode, context: string): void
  /** The node is about to send a message. */
  sending? (node: SimNode, message: Message): void
  applying? (node: SimNode, entries: readonly Entry[]): void
  applied? (node: SimNode, request: ApplyRequest, outcomes: ReadonlyArray<Outcome | null>): void
  /** The node has replaced its state machine with a snapshot. */
  installed? (node: SimNode): void
}
