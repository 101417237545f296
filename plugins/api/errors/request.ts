import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, sentence } from '../../http/problems/words.ts'

/** The request is malformed or too large. */
export const requestErrors = {
  BAD_REQUEST: {
    status: 400,
    title: 'Bad request',
    detail: ({ reason }) => `Bad request: ${sentence(reason)}`,
    example: { reason: 'the path "/%ff" is not valid percent-encoded UTF-8' },
  },
  INVALID_FIELD: {
    status: 400,
    title: 'Invalid field',
    detail: ({ field, reason }) => `The ${partNamed(field)} ${sentence(reason)}`,
    example: { field: '/changes/3/key', reason: 'must not be empty' },
  },
  INVALID_JSON: {
    status: 400,
    title: 'Invalid JSON',
    detail: ({ reason, offset }) => `Invalid JSON${offset === undefined ? '' : ` at byte ${offset}`}: ${sentence(reason)}`,
    example: { reason: "expected ',' or '}' after a member", offset: 17 },
  },
  INVALID_TEXT: {
    status: 400,
    title: 'Invalid text',
    detail: ({ offset, line }) => `The text is not valid UTF-8 at byte ${offset}, in line ${line}. Convert it to UTF-8, or encode ` +
      'binary data with Base64.',
    example: { offset: 17, line: 2 },
  },
  UNSUPPORTED_MEDIA_TYPE: {
    status: 415,
    title: 'Unsupported media type',
    detail: ({ mediaType, supported }) => `Unsupported media type: ${mediaType}. Send uncompressed ${supported === undefined
      ? 'JSON with Content-Type: application/json'
      : `UTF-8 with Content-Type: ${supported.join(' or ')}`}.`,
    headers: ({ supported = ['application/json'] }) => ({ accept: supported.join(', ') }),
    example: { mediaType: 'text/xml' },
  },
  NOT_ACCEPTABLE: {
    status: 406,
    title: 'Not acceptable',
    detail: ({ accept }) => `No response format matches Accept: ${accept}. Use application/json. Feeds also support ` +
      'text/event-stream and application/x-ndjson.',
    example: { accept: 'text/xml' },
  },
  BODY_TOO_LARGE: {
    status: 413,
    title: 'Request body too large',
    detail: ({ limitBytes }) => `The request body is larger than ${limitBytes} bytes. Split the request, or raise ` +
      'CHANGEWELL_BODY_BYTES_MAX on every node.',
    example: { limitBytes: 4_194_304 },
  },
  VALUE_TOO_LARGE: {
    status: 422,
    title: 'Value too large',
    detail: ({ limit, setting }) => `The new value would exceed the limit of ${limit}. Nothing was written. Split the value into ` +
      `several keys, or raise ${setting} on every node.`,
    example: { limit: '4194295 bytes', setting: 'CHANGEWELL_BODY_BYTES_MAX' },
  },
  HEADERS_TOO_LARGE: {
    status: 431,
    title: 'Request headers too large',
    detail: ({ limitBytes }) => `The request line and headers are larger than ${limitBytes} bytes. Send fewer or ` +
      'shorter headers, or a shorter URL. If a JWT is too large, let its issuer send fewer groups.',
    example: { limitBytes: 16_384 },
  },
  REQUEST_TIMEOUT: {
    status: 408,
    title: 'Request timeout',
    detail: ({ timeoutSeconds }) => `The complete request did not arrive within ${timeoutSeconds} seconds ` +
      '(CHANGEWELL_REQUEST_TIMEOUT_SECONDS). It was not processed. Send it again.',
    example: { timeoutSeconds: 60 },
  },
  IDEMPOTENCY_KEY_REUSED: {
    status: 422,
    title: 'Idempotency key reused',
    detail: ({ key }) => `Idempotency-Key ${quoted(key)} was already used for a different request. Use a new key for ` +
      'each write. Reuse a key only to retry the same write.',
    example: { key: '3f1c' },
  },
} satisfies Partial<ErrorTable>

/** Returns the text for the invalid part of a request, such as `field /changes/0/key` or `parameter limit`. */
function partNamed (field: string): string {
  if (field.startsWith('/')) return `field ${field}`
  return field === 'body' || field === 'path' ? `request ${field}` : `parameter ${field}`
}
