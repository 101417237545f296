import type { FastifyInstance, FastifyReply, FastifyRequest, RouteHandlerMethod } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { clientLeft } from '../http/problems/client-left.ts'
import { FairSemaphore } from './fair-semaphore.ts'
import { heapBytes } from './heap.ts'
import { FairLimit } from './fair-limit.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Ends the last turn of the request. Null if it has had none. */
    endTurn: (() => void) | null
    /**
     * Ends the turn before a long wait, such as for a hook. The memory of the request then counts until its task ends.
     * If there is no room for it, the request keeps its turn. Null without a turn.
     */
    yieldTurn: ((memoryBytes: number) => void) | null
  }
  interface FastifyContextConfig {
    /** The handler runs in a turn. Set this if its work or its response grows with the stored data. */
    takesTurn?: true
  }
}

/** Smaller responses are not counted, because the system buffers them completely. */
const smallBytesMax = 64 * 1024

/** The limit for unread responses is half of the heap, but at least this. */
const unreadBytesMin = 256 * 1024 * 1024

/** A turn can fill a page or a plan, and can use a slice of each turn of the event loop. */
const turns = 8

/**
 * Bounds the work and the memory for responses. Expensive responses are computed in turns. Large responses count until
 * they are sent, and an owner with too many of them gets no turn.
 */
export class Responses {
  /** For work that several requests share. One request uses `inTurn`. */
  readonly turns: FairSemaphore
  /** Limits the writes that are planned again, so that only a few of them compete. Take it before a turn. */
  readonly retries: FairSemaphore
  readonly #yielded = new FairLimit(Math.floor(heapBytes() / 16))
  readonly #unread = new FairLimit(Math.max(unreadBytesMin, Math.floor(heapBytes() / 2)))
  /** Several responses can send the same buffer, which then counts once. */
  readonly #sending = new Map<Buffer, { responses: number, release: () => void }>()

  constructor (app: FastifyInstance) {
    this.turns = new FairSemaphore({
      turns,
      resource: 'expensive requests at a time',
      waitSeconds: app.config.requestTimeoutSeconds,
      isPaused: (owner) => !this.#unread.hasRoom(owner),
    })
    this.retries = new FairSemaphore({
      turns, resource: 'writes that are planned again at a time', waitSeconds: app.config.requestTimeoutSeconds,
    })
    app.decorateRequest('endTurn', null)
    app.decorateRequest('yieldTurn', null)
    app.addHook('onRoute', (route) => {
      if (route.config?.takesTurn === true) route.handler = this.#takingTurns(route.handler)
    })
    app.addHook('onSend', (request, reply, payload, next) => {
      request.endTurn?.()
      if (!isLarge(payload)) return next()
      const isShared = typeof payload !== 'string' && this.#sending.has(payload)
      const isRefused = !isShared && canRefuse(request) && !this.#unread.hasRoom(request.owner)
      if (isRefused) return next(refuse(reply, this.#unread.max))
      // A string would stay on the heap, which is much smaller than the memory for buffers.
      const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload
      if (!reply.raw.destroyed) this.#holdUntilClosed(reply, bytes)
      next(null, bytes)
    })
  }

  /**
   * Runs a task in a turn of the caller. The task must not wait for changes, or for another turn. Permissions can
   * change before it starts.
   *
   * @throws Problem SHARE_EXCEEDED; BAD_REQUEST if the client has left
   */
  inTurn<Result> (request: FastifyRequest, task: () => Result | PromiseLike<Result>): Promise<Result> {
    const { owner } = request
    return this.turns.run(owner, async (endTurn) => {
      if (request.socket.destroyed) throw clientLeft()
      // A task that returns its reply would otherwise last until the client has read the response.
      request.endTurn = endTurn
      let yieldedBytes = 0
      request.yieldTurn = (memoryBytes) => {
        if (!this.#yielded.hasRoom(owner, memoryBytes)) return
        yieldedBytes = memoryBytes
        this.#yielded.add(owner, yieldedBytes)
        request.yieldTurn = null
        endTurn()
      }
      try {
        return await task()
      } finally {
        request.yieldTurn = null
        if (yieldedBytes > 0) this.#yielded.remove(owner, yieldedBytes)
      }
    })
  }

  /** Like `inTurn`, but continues the turn of a request that has not yielded it. */
  async resumeTurn<Result> (request: FastifyRequest, task: () => Result | PromiseLike<Result>): Promise<Result> {
    return await (request.yieldTurn === null ? this.inTurn(request, task) : task())
  }

  /** Counts bytes that a client has not read yet. Returns the function that releases them. */
  hold (owner: string, bytes: number): () => void {
    this.#unread.add(owner, bytes)
    return () => {
      this.#unread.remove(owner, bytes)
      this.turns.wake()
    }
  }

  #holdUntilClosed ({ raw, request }: FastifyReply, bytes: Buffer): void {
    const sending = this.#sending.get(bytes) ?? { responses: 0, release: this.hold(request.owner, bytes.length) }
    sending.responses++
    this.#sending.set(bytes, sending)
    raw.once('close', () => {
      if (--sending.responses > 0) return
      this.#sending.delete(bytes)
      sending.release()
    })
  }

  #takingTurns (handler: RouteHandlerMethod): RouteHandlerMethod {
    return (request, reply) => this.inTurn(request, () => {
      request.server.access.recheck(request)
      return handler.call(request.server, request, reply)
    })
  }
}

function isLarge (payload: unknown): payload is string | Buffer {
  return (typeof payload === 'string' || payload instanceof Buffer) && payload.length > smallBytesMax
}

/** The response to a write must report its outcome. A request with a turn has waited for room. */
function canRefuse ({ method, endTurn, routeOptions }: FastifyRequest): boolean {
  return method === 'GET' && endTurn === null && routeOptions.config.role !== 'metrics'
}

function refuse (reply: FastifyReply, limit: number): Problem {
  reply.removeHeader('etag').header('cache-control', 'no-store')
  const remedy = 'Read the earlier responses, and send fewer requests at a time.'
  return new Problem('SHARE_EXCEEDED', { resource: 'bytes of unread responses', limit, remedy, retryAfterSeconds: 1 })
}
