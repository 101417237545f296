import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { RawJson, writtenText } from '../../../model/json/raw-json.ts'
import type { Compare, WriteDraft } from '../../../model/types.ts'
import { peekEffectiveValue, peekValue } from '../../../storage/read/inheritance.ts'
import type { FastHandler, FastRequest, FastResponse } from '../../http/fast-path/connection.ts'
import type { CheckedRequest } from '../../http/fast-path/index.ts'
import { parseIfSmall } from '../../http/json/large-body.ts'
import { envelopeLimits } from '../../http/json/limits.ts'
import { compareOf } from './conditions.ts'
import { findSources } from './find.ts'
import type { readQuery } from './key-route.ts'
import { etagOf, etagOfKey, keyHead } from './render.ts'

type KeyRequest = CheckedRequest & Omit<FastRequest, 'path'> & Pick<FastifyRequest, 'headers'> & { params: Omit<Compare, 'revision'> }
type Respond = (request: KeyRequest) => ReturnType<FastHandler['handle']>

/** Fastify sends larger values, because it detects clients that stop reading. */
const valueBytesMax = 16 * 1024

const keyPath = /^\/tenants\/([^/]+)\/collections\/([^/]+)\/keys\/([^/]+)$/

const inheritHeaders = { 'changewell-inherit': 'true' }

/** Reads cached values on the fast path. */
export function fastReads (app: FastifyInstance, template: FastifyRequest): FastHandler {
  const { database, raft } = app
  const { inherit: inherits = false, consistency } = template.query as Static<typeof readQuery>
  const headers = inherits ? inheritHeaders : undefined

  function read (request: KeyRequest, hasWaited = true): FastResponse | null {
    const { sources } = findSources(app, request, inherits, hasWaited)
    const { cache, revision, isIncomplete } = database
    const { key } = request.params
    const found = inherits ? peekEffectiveValue(cache, sources, key) : peekValue(cache, sources[0]!, key)
    if (isIncomplete || found == null || found.data.length > valueBytesMax) return null
    const text = `${keyHead(found)},"data":${found.data.toString()}}`
    return { status: 200, text, etag: etagOfKey(found), cacheControl: 'no-cache', revision, headers }
  }

  return handlerOf(app, template, (request) => consistency === 'local' || raft.canReadNow
    ? read(request, false)
    : raft.pacedReadBarrier().then(() => unlessRejected(read, request)))
}

/** Writes values on the fast path. The only option is `If-None-Match`. */
export function fastWrites (app: FastifyInstance, template: FastifyRequest): FastHandler {
  const { config, database, raft } = app
  const limits = envelopeLimits(config)
  const conditions = { 'if-none-match': template.headers['if-none-match'] }

  async function write (request: KeyRequest, draft: WriteDraft): Promise<FastResponse> {
    const outcome = await raft.propose(draft, { requestId: request.id, traceparent: undefined })
    if (!outcome.ok) throw app.rejectionOf(request, draft, outcome)
    const written = outcome.written[0]!
    const { revision, created } = written
    const text = writtenText(written)
    return { status: created ? 201 : 200, text, etag: etagOf(revision), cacheControl: 'no-store', revision: database.revision }
  }

  return handlerOf(app, template, (request) => {
    const content = parseIfSmall(request.body, limits) as { data?: unknown } | null
    if (!(content?.data instanceof RawJson) || Object.keys(content).length > 1) return null
    const { tenant, collection, key } = request.params
    return write(request, app.prepareWrite(request, {
      compare: compareOf(conditions, request.params),
      then: [{ type: 'put', tenant, collection, key, data: content.data.bytes }],
    }))
  })
}

/** Runs the checks of both paths with the current permissions of the caller of `template`, then calls `respond`. */
function handlerOf (app: FastifyInstance, template: FastifyRequest, respond: Respond): FastHandler {
  const { method, routeOptions, clientCertificate } = template
  // Fastify counts a denial when it repeats the checks.
  const caller = template.caller?.uncounted() ?? null
  const headers = {}

  function handle ({ id, path, body }: FastRequest): ReturnType<Respond> {
    const match = keyPath.exec(path)
    if (match === null) return null
    // Decoding also copies the key. In the cache, a slice of the request would keep the whole request in memory.
    const params = { tenant: decode(match[1]!), collection: decode(match[2]!), key: decodeURIComponent(match[3]!) }
    const request = { id, body, params, routeOptions, caller, headers }
    app.runChecks(request)
    return respond(request)
  }

  return {
    handle: (request) => unlessRejected(handle, request),
    meter: app.metrics.meterOf(method, routeOptions.url!),
    logFields: { identity: caller?.identity ?? undefined, client: clientCertificate?.subject },
  }
}

/** Leaves a rejected request to Fastify, which repeats the checks and sends the error. */
function unlessRejected<In, Out> (respond: (request: In) => Out, request: In): Out | null {
  try {
    return respond(request)
  } catch {
    return null
  }
}

function decode (text: string): string {
  return text.includes('%') ? decodeURIComponent(text) : text
}
