import type { FastifyError, FastifyRequest } from 'fastify'
import type { ErrorObject } from 'ajv'
import { Problem } from '../../../model/problem.ts'
import { ReadError } from '../../../storage/rows/store.ts'
import { wrongConsulAddress } from '../consul-address.ts'
import { clientLeft } from './client-left.ts'
import { explain, type RequestPart } from './reason.ts'

/**
 * Converts any thrown value to a problem. Errors of Fastify and its parsers get the matching problem code. Unexpected
 * errors become INTERNAL and are kept as the cause.
 */
export function toProblem (error: unknown, request: FastifyRequest): Problem {
  if (error instanceof Problem && error.code === 'ROUTE_NOT_FOUND') {
    return wrongConsulAddress((error as Problem<'ROUTE_NOT_FOUND'>).params.path) ?? error
  }
  // The checker gives this code to each check that it skips, also if its client has left.
  if (error instanceof Problem && error.code === 'SCHEMA_CHECKS_BUSY' && request.socket.destroyed) return clientLeft()
  if (error instanceof Problem) return error
  if (error instanceof ReadError) return new Problem('STORAGE_FAILED', { reason: error.message }, { cause: error })
  if (!(error instanceof Error)) return internal(new Error(`thrown value is not an error: ${String(error)}`), request)
  const { code, statusCode, validation, validationContext } = error as FastifyError
  if (validation !== undefined) {
    return new Problem('INVALID_FIELD', explain(validation as ErrorObject[], validationContext as RequestPart))
  }
  const translate = translations[code]
  if (translate !== undefined) return translate(request)
  if (statusCode !== undefined && statusCode >= 400 && statusCode < 500) {
    return new Problem('BAD_REQUEST', { reason: error.message }, { cause: error })
  }
  return internal(error, request)
}

const translations: Record<string, (request: FastifyRequest) => Problem> = {
  FST_ERR_CTP_BODY_TOO_LARGE: ({ routeOptions }) =>
    new Problem('BODY_TOO_LARGE', { limitBytes: routeOptions.bodyLimit }),
  FST_ERR_CTP_INVALID_MEDIA_TYPE: unsupportedMediaType,
  FST_ERR_ROUTE_MISSING_CONTENT_TYPE: unsupportedMediaType,
  FST_ERR_CTP_EMPTY_JSON_BODY: () => new Problem('INVALID_JSON', { reason: 'the body is empty' }),
  FST_ERR_CTP_INVALID_JSON_BODY: () => new Problem('INVALID_JSON', { reason: 'the body cannot be parsed' }),
  FST_ERR_CTP_INVALID_CONTENT_LENGTH: () =>
    new Problem('BAD_REQUEST', { reason: 'the length of the body does not match Content-Length' }),
  // The reason is logged, and the query can contain a token.
  FST_ERR_BAD_URL: ({ url }) =>
    new Problem('BAD_REQUEST', { reason: `the path ${JSON.stringify(url.split('?', 1)[0])} is not valid percent-encoded UTF-8` }),
  FST_ERR_MAX_PARAM_LENGTH: () =>
    new Problem('INVALID_FIELD', { field: 'path', reason: 'has a segment that is too long' }),
}

function unsupportedMediaType ({ headers }: FastifyRequest): Problem {
  return new Problem('UNSUPPORTED_MEDIA_TYPE', { mediaType: headers['content-type'] ?? 'none' })
}

function internal (error: Error, { id }: FastifyRequest): Problem {
  return new Problem('INTERNAL', { requestId: id }, { cause: error })
}
