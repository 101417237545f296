import { Problem, type ProblemCode, type Problems } from '../../../model/problem.ts'
import type { NodeId } from '../core/index.ts'
import type { Transport } from '../transport/index.ts'
import { methods } from './forwarding.ts'

export interface LeaderQueriesOptions {
  transport: Pick<Transport, 'request'>
  nodeId: () => NodeId
  leader: () => NodeId | null
  noLeaderReason: () => string
}

type Handler = (query: unknown) => unknown

const queryTimeoutMs = 5000

/**
 * Lets every node read state that exists only in the memory of another node, usually the leader. Queries and responses
 * are JSON.
 */
export class LeaderQueries {
  readonly #options: LeaderQueriesOptions
  readonly #handlers = new Map<string, Handler>()
  readonly #nodeHandlers = new Map<string, Handler>()

  constructor (options: LeaderQueriesOptions) {
    this.#options = options
  }

  /** Registers the handler that runs on the leader. It can return a promise. */
  handle (name: string, handler: Handler): void {
    this.#handlers.set(name, handler)
  }

  /** Registers a handler that runs on every node. */
  handleOnNode (name: string, handler: Handler): void {
    this.#nodeHandlers.set(name, handler)
  }

  /** @throws Error if the node does not respond, or runs a release without this query */
  async askNode (node: NodeId, name: string, timeoutMs = queryTimeoutMs, query?: unknown): Promise<unknown> {
    const { transport, nodeId } = this.#options
    if (node === nodeId()) return this.#nodeHandlers.get(name)!(query)
    const body = Buffer.from(JSON.stringify({ name, query }))
    const response = await transport.request(node, methods.query, body, timeoutMs)
    const answer = JSON.parse(response.toString()) as { result?: unknown }
    if (!('result' in answer)) throw new Error(`node ${node} runs a release without the query ${name}`)
    return answer.result
  }

  /** @throws Problem NO_LEADER, or the problem that the handler throws */
  async ask (name: string, query: unknown, timeoutMs = queryTimeoutMs): Promise<unknown> {
    const { transport, leader: currentLeader, nodeId, noLeaderReason } = this.#options
    const leader = currentLeader()
    if (leader === null) throw new Problem('NO_LEADER', { reason: noLeaderReason() })
    if (leader === nodeId()) return this.#run(name, query)
    const body = Buffer.from(JSON.stringify({ name, query }))
    const response = await transport.request(leader, methods.query, body, timeoutMs).catch((error: Error) => {
      throw new Problem('NO_LEADER', { reason: `the leader did not respond: ${error.message}` }, { cause: error })
    })
    const { result, problem } = JSON.parse(response.toString()) as {
      result?: unknown, problem?: { code: ProblemCode, params: Problems[ProblemCode] }
    }
    if (problem !== undefined) throw new Problem(problem.code, problem.params)
    return result
  }

  /** Handles a query from a peer. */
  async respond (body: Buffer): Promise<Buffer> {
    const { name, query } = JSON.parse(body.toString()) as { name: string, query?: unknown }
    const nodeHandler = this.#nodeHandlers.get(name)
    if (nodeHandler !== undefined) return Buffer.from(JSON.stringify({ result: await nodeHandler(query) }))
    try {
      return Buffer.from(JSON.stringify({ result: await this.#run(name, query) }))
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      return Buffer.from(JSON.stringify({ problem: { code: error.code, params: error.params } }))
    }
  }

  #run (name: string, query: unknown): unknown {
    const { leader, nodeId, noLeaderReason } = this.#options
    if (leader() !== nodeId()) {
      throw new Problem('NO_LEADER', { reason: `node ${nodeId()} is no longer the leader; ${noLeaderReason()}` })
    }
    const handler = this.#handlers.get(name)
    if (handler === undefined) throw new Error(`unknown query "${name}"; the peer may run a newer release`)
    return handler(query)
  }
}
