import type { Readable } from 'node:stream'
import type { ErrorObject, ValidateFunction } from 'ajv'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { Counter } from 'prom-client'
import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import type { WriteDraft } from '../../../model/types.ts'
import { endConnection } from '../../http/end-connection.ts'
import { allowLongUpload } from '../../http/long-uploads.ts'
import { LargeBody, parseIfSmall } from '../../http/json/large-body.ts'
import { envelopeLimits } from '../../http/json/limits.ts'
import { clientLeft } from '../../http/problems/client-left.ts'
import { explain } from '../../http/problems/reason.ts'
import { toProblem } from '../../http/problems/translate.ts'
import { onStalled } from '../../http/stalled-clients/index.ts'
import type { WriteRequest } from '../../writes/index.ts'
import { line as lineSchema, toReply, toWrite } from './body.ts'
import { proposeInOrder } from './ordered-writes.ts'
import { Upload, type LineResult } from './upload.ts'

/** A valid line. */
export interface LineWrite {
  draft: WriteDraft
  request: WriteRequest
  isBatch: boolean
}

/** Requests with one write per line. */
export class Uploads {
  readonly #app: FastifyInstance
  readonly #open = new Map<Upload<LineWrite>, FastifyRequest>()
  readonly #lines: Counter
  readonly #validate: ValidateFunction

  constructor (app: FastifyInstance) {
    this.#app = app
    this.#validate = app.validatorCompiler!({ schema: lineSchema, httpPart: 'body', method: 'POST', url: '/changes' }) as ValidateFunction
    this.#lines = new Counter({
      name: 'changewell_upload_lines_total',
      help: 'Lines of POST /changes with application/x-ndjson, by result',
      labelNames: ['result'],
      registers: [app.metrics.registry],
    })
    app.addHook('preClose', async () => {
      for (const upload of this.#open.keys()) upload.stop(new Problem('DRAINING', { reason: 'the node is shutting down' }))
    })
    app.access.onChange(() => {
      for (const [upload, request] of this.#open) this.#recheck(upload, request)
    })
  }

  /** Sends the response while the request is still arriving. */
  open (request: FastifyRequest, reply: FastifyReply, body: Readable): FastifyReply {
    assertNoOptions(request)
    // Only the event `close` would end the upload, and it has passed.
    if (reply.raw.destroyed) throw clientLeft()
    const { config, database } = this.#app
    const origin = { requestId: request.id, traceparent: request.traceparent ?? undefined }
    const limits = envelopeLimits(config)
    allowLongUpload(request, reply)
    request.blocked = true
    reply.header('content-type', 'application/x-ndjson; charset=utf-8')
    reply.header('x-accel-buffering', 'no')
    reply.header('changewell-revision', database.revision)
    // The errors of the lines come after the headers.
    if (this.#app.feedHealth.staleReason !== null) endConnection(reply)
    reply.hijack()
    reply.raw.writeHead(200, reply.getHeaders() as Record<string, string>)
    // A client that streams its lines may wait for the headers. Other clients get them with the first outcomes.
    if (request.headers['content-length'] === undefined) reply.raw.flushHeaders()
    onStalled(reply.raw, config.streamStallSeconds, () => {
      request.log.info('closing an upload, because the client does not read the response')
      reply.raw.destroy()
    })
    const upload = new Upload({
      body,
      response: reply.raw,
      lineBytesMax: config.bodyBytesMax,
      bufferBytesMax: config.streamBufferBytesMax,
      hold: (bytes) => request.bodyMemory?.resize(bytes) ?? null,
      parse: (text) => {
        try {
          const line = parseIfSmall(text, limits)
          if (!(line instanceof LargeBody)) return this.#prepare(request, line)
          return this.#app.parsing.run(request.owner, () => line.parse())
            .then((parsed) => this.#prepare(request, parsed))
            .catch((error) => toProblem(error, request))
        } catch (error) {
          return toProblem(error, request)
        }
      },
      rowsOf: ({ draft }) => draft.then.reduce((rows, { tags }) => rows + 1 + (tags?.length ?? 0), 0),
      apply: (writes) => proposeInOrder(this.#app, writes.map(({ draft }) => draft), origin),
      renderReply: ({ isBatch }, outcome) => toReply(outcome, isBatch),
      rejectionOf: (line, outcome) => this.#app.rejectionOf(request, line.request, outcome),
      renderProblem: this.#app.renderProblem,
      onLines: (counts) => {
        for (const [result, count] of Object.entries(counts)) this.#lines.inc({ result: result as LineResult }, count)
      },
      onEnd: (problem) => {
        this.#open.delete(upload)
        if (problem !== null) request.log.info({ ...problem.params, code: problem.code }, 'upload ended early')
      },
    })
    this.#open.set(upload, request)
    this.#recheck(upload, request)
    return reply
  }

  /** Ends an upload whose caller cannot write anymore. An idle one would otherwise keep its connection and memory. */
  #recheck (upload: Upload<LineWrite>, request: FastifyRequest): void {
    request.caller?.recheckAtExpiry()
    try {
      this.#app.access.recheck(request)
    } catch (error) {
      upload.stop(toProblem(error, request))
    }
  }

  /** @throws Problem */
  #prepare (request: FastifyRequest, parsed: unknown): LineWrite {
    const line = parsed as Static<typeof lineSchema>
    if (!this.#validate(line)) throw new Problem('INVALID_FIELD', explain(this.#validate.errors as ErrorObject[], 'body'))
    const write = toWrite(line, this.#app.config.batchChangesMax)
    write.supportsConditions = true
    return { request: write, draft: this.#app.prepareWrite(request, write), isBatch: line.changes !== undefined }
  }
}

/**
 * Rejects headers and parameters that apply only to requests with a single write.
 *
 * @throws Problem INVALID_FIELD
 */
function assertNoOptions ({ headers, query }: FastifyRequest): void {
  for (const field of ['if-match', 'if-none-match', 'idempotency-key']) {
    if (headers[field] === undefined) continue
    throw new Problem('INVALID_FIELD', { field, reason: 'is not supported with application/x-ndjson. Set ifRevision or idempotencyKey in each line instead' })
  }
  if ((query as { ack?: string }).ack === 'commit') return
  throw new Problem('INVALID_FIELD', { field: 'ack', reason: 'must be "commit" with application/x-ndjson' })
}
