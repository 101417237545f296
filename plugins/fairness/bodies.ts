import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { RawJson } from '../../model/json/raw-json.ts'
import { Problem } from '../../model/problem.ts'
import { mediaTypeOf } from '../http/raw-bodies.ts'
import { heapBytes } from './heap.ts'
import { FairLimit } from './fair-limit.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Null if the request has no body, or a small one. */
    bodyMemory: BodyMemory | null
  }
  interface FastifyContextConfig {
    /** The route reads bodies of this media type as streams, and counts their memory itself. */
    streamedType?: string
  }
}

/** The limit is half of the heap, but at least this. */
const bytesMin = 256 * 1024 * 1024

/** Smaller bodies are not counted. They need less memory than their request. */
const smallBytesMax = 2048

/** Memory for a chunk or a parsed JSON value, in addition to its text. */
export const objectBytes = 128

/** JSON needs up to this many times the size of its text. */
const parsedFactorMax = 24

/** The memory that one request body counts for. */
export class BodyMemory {
  readonly #limit: FairLimit
  readonly #owner: string
  #bytes = 0
  #isReleased = false

  constructor (limit: FairLimit, owner: string) {
    this.#limit = limit
    this.#owner = owner
  }

  get bytes (): number {
    return this.#bytes
  }

  /** Returns a problem, and changes nothing, if there is no room for the new size. */
  resize (bytes: number): Problem | null {
    if (this.#isReleased) return null
    const growth = bytes - this.#bytes
    if (growth > 0 && bytes > smallBytesMax && !this.#limit.hasRoom(this.#owner, growth)) {
      const remedy = 'Send fewer large requests at a time.'
      return new Problem('SHARE_EXCEEDED', { resource: 'bytes of request bodies', limit: this.#limit.max, remedy, retryAfterSeconds: 1 })
    }
    this.#limit.add(this.#owner, growth)
    this.#bytes = bytes
    return null
  }

  release (): void {
    this.resize(0)
    this.#isReleased = true
  }
}

/** Refuses a request body for which its caller has no room. A body counts until its request has a response. */
export function limitBodies (app: FastifyInstance): void {
  const { bodyBytesMax, requestTimeoutSeconds } = app.config
  const limit = new FairLimit(Math.max(bytesMin, Math.floor(heapBytes() / 2), 8 * bodyBytesMax))
  app.decorateRequest('bodyMemory', null)

  // An async hook would let a pipelined request overtake this one.
  app.addHook('preParsing', (request, reply, payload, next) => {
    const length = lengthOf(request)
    if (length !== null && length <= smallBytesMax) return next()
    const memory = request.bodyMemory = new BodyMemory(limit, request.owner)
    const { bodyLimit, config: { streamedType } } = request.routeOptions
    const isStreamed = mediaTypeOf(request) === streamedType
    releaseAfterClose(reply, memory, isStreamed)
    if (isStreamed) return next()
    // Fastify refuses a body above the limit.
    if (length !== null) return next(length > bodyLimit ? null : memory.resize(length))
    countChunks(payload, memory)
    next()
  })

  app.addHook('preHandler', (request, _reply, next) => {
    const { bodyMemory } = request
    next(bodyMemory?.resize(parsedBytesOf(request, bodyMemory.bytes)) ?? undefined)
  })

  app.addHook('onSend', (request, _reply, _payload, next) => {
    request.bodyMemory?.release()
    next()
  })

  /** A route keeps its body after the client has left, and Fastify may then run no further hook. */
  function releaseAfterClose (reply: FastifyReply, memory: BodyMemory, isStreamed: boolean): void {
    if (reply.raw.destroyed) return memory.release()
    reply.raw.once('close', () => {
      const isInUse = !isStreamed && memory.bytes > 0 && reply.request.body !== undefined
      if (isInUse) setTimeout(() => memory.release(), requestTimeoutSeconds * 1000).unref()
      else memory.release()
    })
  }
}

/** Returns the size of the body, or null if it is unknown. */
function lengthOf ({ headers, method, raw }: FastifyRequest): number | null {
  if (method === 'GET' || method === 'HEAD') return 0
  if (headers['content-length'] !== undefined) return Number(headers['content-length'])
  return raw.httpVersionMajor === 2 || headers['transfer-encoding'] !== undefined ? null : 0
}

function countChunks (payload: Readable, memory: BodyMemory): void {
  // Unlike `on`, this method does not start the stream before the parser listens.
  payload.prependListener('data', function count (chunk: Buffer) {
    const problem = memory.resize(memory.bytes + chunk.length + objectBytes)
    if (problem === null) return
    payload.off('data', count)
    // The parser then drops its chunks, and sends the problem.
    if (payload.listenerCount('error') > 0) payload.emit('error', problem)
  })
}

function parsedBytesOf (request: FastifyRequest, textBytes: number): number {
  if (request.routeOptions.config.plugin === undefined) return textBytes + objectBytes * countValues(request.body)
  // The parser of a user's plugin can return a body of any depth, or one that contains itself.
  return mediaTypeOf(request).endsWith('json') ? textBytes * parsedFactorMax : textBytes
}

/** Counts the parsed values of a body. Buffers, streams and the values of keys count once. */
function countValues (body: unknown): number {
  const isOpaque = typeof body !== 'object' || body === null || body instanceof RawJson ||
    Buffer.isBuffer(body) || body instanceof Readable
  let count = 1
  if (isOpaque) return count
  // `Object.values` would allocate an array for each change of a batch.
  if (Array.isArray(body)) for (const item of body) count += countValues(item)
  else for (const name in body) count += countValues(body[name as keyof typeof body])
  return count
}
