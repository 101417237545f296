import type { ProblemCode } from '../../../model/problem.ts'
import type { Operation as CommandOperation, Outcome, SingleCommand, WriteCommand } from '../../../model/types.ts'
import type { NodeId } from '../../../plugins/raft/core/index.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readPastValue } from '../../../storage/read/past-values.ts'
import { planRevert } from '../../../storage/plan/revert.ts'
import { readValue } from '../../../storage/read/values.ts'
import { Violation } from '../../support/consistency/violation.ts'
import type { IssuedReceipt, Operation, OperationKind, OperationResult } from '../../support/consistency/history.ts'
import { revertMessage } from '../checks/reverts.ts'
import type { Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import { collection, tenant } from '../nodes/initial-state.ts'
import type { SimNode, WriteCallback } from '../nodes/node.ts'
import { forwardCommand } from './forward.ts'
import { clockOf, type AcceptedWrite } from './receipts.ts'

/** The response of a node. `retry` asks the client to send the operation again, to `leader` if the leader is known. */
export type Reply =
  { kind: 'result', result: OperationResult } |
  { kind: 'retry', reason: string, leader: NodeId | null }

interface KeyPath {
  tenant: string
  collection: string
  key: string
}

/** Longer than any simulation, so a retry always finds the outcome of the first attempt. */
const idempotencyMillis = 3_600_000

const resendMicrosMax = 500_000

/**
 * A client's request to a node. `padding` is the number of additional bytes in the data. `accepted` is null if the node
 * issued no receipt.
 */
export interface Request {
  operation: Operation
  padding: number
  accepted: AcceptedWrite | null
  /** The change that restores an earlier value of the key, if the request is a revert. */
  restored?: CommandOperation | null
}

/** Handles a client request as an HTTP route does. Calls `reply` at most once. */
export async function handleRequest (
  env: Environment, cluster: Cluster, node: SimNode, request: Request, reply: (reply: Reply) => void
): Promise<void> {
  const { operation, accepted } = request
  const retry = (reason: string): void => { reply({ kind: 'retry', reason, leader: node.isUp ? node.soft.leader : null }) }
  if (operation.kind === 'read') {
    const isSent = node.requestRead(async (ready) => {
      if (ready === null) retry('read lost')
      else {
        await checkPastValue(cluster, ready, operation.key)
        reply({ kind: 'result', result: await readNow(ready, operation.key) })
      }
    })
    if (!isSent) retry('no leader')
    return
  }
  const restored = await restoredValue(node, operation)
  // The leader calls a webhook, which rejects some of the queued writes.
  const isRejected = accepted?.issued.receipt.isDeduplicated === true && env.random.chance(0.15)
  const command = (leader: SimNode): SingleCommand => {
    const timestamp = clockOf(leader, env.events.now)
    return isRejected ? rejectionOf(accepted.issued, timestamp) : commandOf({ ...request, restored }, timestamp)
  }
  const onOutcome: WriteCallback = (outcome) => {
    if (outcome.result === 'applied' && outcome.outcome === null) {
      throw new Violation('acknowledged writes', `${node.name} reports ${operation.id} as applied in entry ${outcome.index}, which is no write`)
    }
    if (restored !== null && outcome.result === 'applied' && outcome.outcome!.ok) env.counts.add('reverts')
    const isLate = outcome.result === 'applied' && isExpired(outcome.outcome!)
    // The client can retry, because a new attempt gets a new deadline. All attempts of a queued write share a deadline.
    if (isLate && !accepted!.issued.receipt.isDeduplicated) retry('an expired write')
    else if (outcome.result === 'applied') reply({ kind: 'result', result: resultOf(outcome.outcome!) })
    else retry(outcome.result === 'refused' ? outcome.reason : outcome.result)
  }
  if (accepted === null) return node.requestWrite(command(node), onOutcome)
  forwardCommand(env, cluster, node, command, onOutcome)
  const isResent = accepted.issued.receipt.isDeduplicated && !env.faultsEnded && env.random.chance(0.4)
  if (isResent) resend(env, cluster, node, { ...request, restored })
}

/** Sends a queued write again, as a node does when it restarts after a crash. */
function resend (env: Environment, cluster: Cluster, node: SimNode, request: Request): void {
  env.counts.add('resent writes')
  env.events.after(env.random.between(0, resendMicrosMax), () => {
    if (!node.isUp) return
    const command = (leader: SimNode): WriteCommand => commandOf(request, clockOf(leader, env.events.now))
    forwardCommand(env, cluster, node, command, () => {})
  })
}

function rejectionOf ({ receipt }: IssuedReceipt, timestamp: number): SingleCommand {
  return { kind: 'reject', timestamp, receipt, code: 'WRITE_REJECTED', params: { hook: 'a hook', reason: 'no' } }
}

function commandOf (
  { operation: { id, kind, key, expected }, accepted, padding, restored }: Request, timestamp: number
): WriteCommand {
  const path = { tenant, collection, key }
  const tags = accepted === null ? [id] : [id, accepted.tag]
  const command: WriteCommand = {
    kind: 'write',
    timestamp,
    compare: kind === 'compare' ? [{ ...path, revision: expected }] : [],
    then: [restored == null ? changeOf(kind, path, tags, padding) : { ...restored, tags }],
  }
  if (accepted !== null) {
    const { id: receiptId, deadline, keptUntil, isDeduplicated } = accepted.issued.receipt
    command.receipt = { id: receiptId, deadline, keptUntil, isDeduplicated }
  }
  if (accepted?.issued.receipt.isDeduplicated !== true) {
    command.idempotency = { key: id, fingerprint: Buffer.alloc(16, id), expiresAt: timestamp + idempotencyMillis }
  }
  return command
}

/** An operation of the kind `record` adds a change without a key, which appears only in the feed. */
function changeOf (kind: OperationKind, path: KeyPath, tags: string[], padding: number): CommandOperation {
  if (kind === 'delete') return { type: 'delete', ...path, tags }
  const data = Buffer.from(JSON.stringify(tags[0] + '.'.repeat(padding)))
  return kind === 'record' ? { type: 'put', data, tags } : { type: 'put', ...path, data, tags }
}

function resultOf (outcome: Outcome): OperationResult {
  const { revision: database } = outcome
  if (!outcome.ok) return { type: isRejection(outcome.code) ? 'rejected' : 'conflict', database }
  const { revision, created } = outcome.written[0]!
  return { type: 'written', revision, created, database }
}

/** Whether the write was rejected for a reason other than the state of the key. */
export function isRejection (code: ProblemCode): boolean {
  return code === 'WRITE_EXPIRED' || code === 'WRITE_REJECTED'
}

function isExpired (outcome: Outcome): boolean {
  return !outcome.ok && outcome.code === 'WRITE_EXPIRED'
}

/**
 * Turns some of the conditional writes into reverts to an earlier value. Returns null for all other requests, and if
 * the key was absent at the earlier revision. Uses no random number, so that other requests stay the same.
 */
async function restoredValue (
  { machine: { database } }: SimNode, { id, kind, key, expected }: Operation
): Promise<CommandOperation | null> {
  if (kind !== 'compare' || Number(id.split('-').at(-1)) % 2 === 0) return null
  const revision = pastRevision(database)
  const created = database.catalog.tenant(tenant)?.collections.get(collection)?.id
  // A new node has no data yet.
  if (created === undefined || revision < created) return null
  const target = { tenant, descendants: false, collection, key }
  const { changes: [change], compare } = await planRevert(database, target, revision)
  // The client knows another revision of the key than this node.
  if (change?.type !== 'put' || compare[0]!.revision !== expected) return null
  const { before, ...operation } = change
  return { ...operation, message: revertMessage(revision) }
}

/** Returns one of the revisions in the history, which depends only on the newest revision. */
function pastRevision ({ firstRevision, revision }: Database): number {
  const hash = Math.imul(revision, 0x9e3779b1) >>> 8
  return firstRevision + hash % (revision - firstRevision + 1)
}

/** Reads a key at an earlier revision, and compares the result with the committed changes. */
async function checkPastValue (
  { committedLog }: Cluster, { name, machine: { database } }: SimNode, key: string
): Promise<void> {
  const revision = pastRevision(database)
  const change = committedLog.feed.slice(0, revision + 1).findLast((text) => text.includes(`"key":"${key}"`))
  const expected = change === undefined ? null : JSON.parse(change) as { revision: number, type: string }
  const row = database.catalog.collection(database.catalog.tenant(tenant)!, collection)!
  const found = await readPastValue(database.store, { tenant: row.tenant, collection: row.id }, key, revision)
  if ((found?.revision ?? 0) === (expected?.type === 'put' ? expected.revision : 0)) return
  throw new Violation('past values', `${name} has revision ${found?.revision} of key ${key} at revision ${revision}, expected ${change}`)
}

async function readNow ({ machine: { database } }: SimNode, key: string): Promise<OperationResult> {
  const tenantRow = database.catalog.tenant(tenant)!
  const { id } = database.catalog.collection(tenantRow, collection)!
  const entry = await readValue(database.cache, tenantRow.id, id, key)
  return { type: 'read', revision: entry?.revision ?? 0, database: database.revision }
}
