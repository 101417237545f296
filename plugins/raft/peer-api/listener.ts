import { setTimeout as sleep } from 'node:timers/promises'
import type { ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Server as TlsServer } from 'node:tls'
import Fastify, {
  LogController, type FastifyBaseLogger, type FastifyInstance, type FastifyRequest, type RouteHandler,
} from 'fastify'
import { readFileBudget } from '../../connections/file-budget.ts'
import { joinAddress } from '../../../discovery/address.ts'
import { Problem } from '../../../model/problem.ts'
import { wrongConsulAddress } from '../../http/consul-address.ts'
import { buildValidatorCompiler } from '../../http/validation/compilers.ts'
import type { NodeId } from '../core/index.ts'
import type { Identity } from '../transport/identity.ts'
import type { JoinRequest, JoinResponse } from '../membership/join.ts'
import type { PeerSecurity } from '../transport/security.ts'
import { parseImageName, type ImageDirectory, type ImageFile } from '../snapshot-transfer/image-directory.ts'
import { hostOf, readCaller, type Caller, type PeerClaim, type Transport } from '../transport/index.ts'
import { limitSockets } from './socket-limit.ts'

export type RenderProblem = (problem: Problem) => { status: number, headers: Record<string, string>, body: string }

export interface PeerListenerOptions {
  transport: Transport
  /** Null to listen without TLS. */
  security: PeerSecurity | null
  images: ImageDirectory
  /** Returns the snapshot file for a log position, or null if this node no longer offers it. */
  imageAt: (index: number, term: number) => ImageFile | null
  /** Returns the peer address of a member, or null if it is unknown. */
  addressOf: (id: NodeId) => string | null
  isMember: (id: NodeId) => boolean
  snapshotBytesPerSecond: number
  /** Time limit for receiving a request. */
  requestTimeoutSeconds: number
  join: (request: JoinRequest) => Promise<JoinResponse>
  identity: () => Identity
  renderProblem: RenderProblem
  log: FastifyBaseLogger
}

interface SnapshotRequest {
  Params: { name: string, copy?: string, listed?: string }
  Querystring: { offset?: string }
}

/** Idle timeout of HTTP connections. Upgraded connections have their own idle timeout. */
const idleTimeoutMs = 60_000

const joinBody = {
  type: 'object',
  // Newer nodes can send more fields.
  additionalProperties: true,
  required: ['id', 'role', 'peerAddress', 'apiAddress', 'isEmpty'],
  properties: {
    id: { type: 'string', pattern: '^[0-9a-f]{16}$' },
    role: { enum: ['voter', 'replica', null] },
    peerAddress: { type: 'string', minLength: 1, maxLength: 300 },
    apiAddress: { type: 'string', minLength: 1, maxLength: 300 },
    name: { type: 'string', minLength: 1, maxLength: 300 },
    isEmpty: { type: 'boolean' },
    clusterId: { type: 'string', pattern: '^[0-9a-f]{16}$' },
    clusterVersionMax: { type: 'integer', minimum: 1 },
  },
} as const

/** The server on the peer port: identity and join requests, snapshot downloads, and upgrades to Raft connections. */
export class PeerListener {
  readonly #app: FastifyInstance

  constructor (options: PeerListenerOptions) {
    const { transport, security, images, imageAt, addressOf, isMember, log, renderProblem } = options
    const http = { connectionsCheckingInterval: Math.min(options.requestTimeoutSeconds * 500, 5000) }
    this.#app = Fastify({
      ...(security === null ? { http } : { https: { ...http, ...security.listenerOptions } }),
      loggerInstance: log,
      logController: new LogController({ disableRequestLogging: true }),
      forceCloseConnections: true,
      requestTimeout: options.requestTimeoutSeconds * 1000,
      connectionTimeout: idleTimeoutMs,
      bodyLimit: 64 * 1024,
    }) as unknown as FastifyInstance
    this.#app.setValidatorCompiler(buildValidatorCompiler())
    const abortHandshakes = security?.attach(this.#app.server as unknown as TlsServer)
    this.#app.addHook('preClose', async () => abortHandshakes?.())
    // Node.js applies the longer of headersTimeout and requestTimeout, so both must have the same value.
    this.#app.server.headersTimeout = this.#app.server.requestTimeout
    this.#app.server.maxHeadersCount = 0
    transport.attach(this.#app.server)
    const exempt = limitSockets(this.#app.server, readFileBudget().peers)
    // The transport keeps one connection for each node. After it has closed, this is the only listener.
    this.#app.server.on('upgrade', ({ socket }) => {
      if (this.#app.server.listenerCount('upgrade') === 1) socket.destroy()
      else if (socket.writable) exempt(socket)
    })
    this.#app.addHook('onRequest', ({ is404, url }, _reply, next) => next(is404 ? wrongConsulAddress(url) : undefined))
    this.#app.setErrorHandler((error, request, reply) => {
      const problem = error instanceof Problem
        ? error
        : new Problem('BAD_REQUEST', { reason: error instanceof Error ? error.message : String(error) })
      if (!(error instanceof Problem)) request.log.warn({ err: error }, 'peer request failed')
      const { status, headers, body } = renderProblem(problem)
      // Send a buffer, because Fastify adds a charset to the content type of a string. JSON has no charset parameter.
      return reply.code(status).headers(headers).send(Buffer.from(body))
    })

    const assertCertificate = (socket: Socket, claim: PeerClaim): void => {
      const reason = security?.mismatch(socket, claim) ?? null
      if (reason !== null) throw new Problem('PEER_CERTIFICATE', { reason })
    }

    // Joining nodes use this route too, so it does not require membership.
    this.#app.post('/identity', async (request) => {
      const { from, address } = callerOf(request)
      assertCertificate(request.raw.socket, { id: from, host: hostOf(address ?? addressOf(from)) })
      return options.identity()
    })

    this.#app.post<{ Body: JoinRequest }>('/join', { schema: { body: joinBody } }, async ({ body, raw }) => {
      assertCertificate(raw.socket, { id: body.id, host: hostOf(body.peerAddress) })
      return options.join(body)
    })

    const sendSnapshot: RouteHandler<SnapshotRequest> = async (request, reply) => {
      const { from } = callerOf(request)
      // A snapshot contains all data. The certificate must therefore match the address that this node knows for the
      // member, not an address in the request.
      assertCertificate(request.raw.socket, { id: from, host: hostOf(addressOf(from)) })
      if (!isMember(from)) throw new Problem('MEMBER_NOT_FOUND', { id: from })
      exempt(request.raw.socket)
      const { name, copy, listed } = request.params
      const at = parseImageName(name)
      const image = at === null ? null : imageAt(at.index, at.term)
      const file = image === null ? null : await images.findDownload(image, copy, listed)
      const offset = Number(request.query.offset ?? 0)
      if (file === null || !(offset >= 0 && offset <= file.bytes)) return reply.code(404).send({ code: 'SNAPSHOT_GONE' })
      reply.hijack().raw.writeHead(200, { 'changewell-snapshot-bytes': file.bytes, 'content-type': 'application/octet-stream' })
      const chunks = throttle(file.read(offset), options.snapshotBytesPerSecond)
      await sendInTurn(reply.raw, keepWhileRead(chunks, () => imageAt(at!.index, at!.term))).catch((error: Error) => {
        log.warn({ err: error }, 'failed to send snapshot')
        reply.raw.destroy()
      })
    }
    this.#app.get('/snapshots/:name', sendSnapshot)
    this.#app.get('/snapshots/:name/:copy/:listed', sendSnapshot)
  }

  async listen (host: string, port: number): Promise<string> {
    await this.#app.listen({ host, port, listenTextResolver: (address) => `listening for peers at ${new URL(address).host}` })
    const { address, port: actual } = this.#app.server.address() as AddressInfo
    return joinAddress(address, actual)
  }

  async close (): Promise<void> {
    await this.#app.close()
  }
}

function callerOf ({ headers }: Pick<FastifyRequest, 'headers'>): Caller {
  const caller = readCaller(headers)
  if (caller === null) throw new Problem('BAD_REQUEST', { reason: 'the header changewell-node is missing or invalid' })
  return caller
}

/** Requests each chunk only after the socket has taken the previous one, so that the chunks can share a buffer. */
async function sendInTurn (response: ServerResponse, chunks: AsyncIterable<Buffer>): Promise<void> {
  let wake = (): void => {}
  // A write to a closed connection may never call back.
  response.on('close', () => wake())
  for await (const chunk of chunks) {
    if (response.destroyed) return
    await new Promise<void>((resolve) => {
      wake = resolve
      response.write(chunk, () => resolve())
    })
  }
  response.end()
}

/** Calls `keep` for each chunk, so that the snapshot is not deleted during the download. */
async function * keepWhileRead (chunks: AsyncIterable<Buffer>, keep: () => unknown): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    keep()
    yield chunk
  }
}

/** Limits the rate at which chunks are read. */
async function * throttle (chunks: AsyncIterable<Buffer>, bytesPerSecond: number): AsyncGenerator<Buffer> {
  const start = performance.now()
  let bytes = 0
  for await (const chunk of chunks) {
    yield chunk
    bytes += chunk.length
    const aheadMs = bytes / bytesPerSecond * 1000 - (performance.now() - start)
    if (aheadMs > 1) await sleep(aheadMs)
  }
}
