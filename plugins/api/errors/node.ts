import { count } from '../../../lib/amounts.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, retryAfter, sentence } from '../../http/problems/words.ts'

/** This node is behind, out of service or broken. */
export const nodeErrors = {
  REVISION_TIMEOUT: {
    status: 504,
    title: 'Minimum revision not reached',
    detail: ({ wanted, revision, timeoutSeconds }) => `This node is at revision ${revision} and did not reach revision ${wanted} ` +
      `(Changewell-Min-Revision) within ${count(timeoutSeconds, 'second')}. Retry, or use another node.`,
    headers: () => retryAfter(1),
    example: { wanted: 1234, revision: 1200, timeoutSeconds: 10 },
  },
  OVERLOADED: {
    status: 503,
    title: 'Node overloaded',
    detail: ({ delayMs, limitMs }) => `The event loop delay of this node is ${delayMs} ms, above the limit of ${limitMs} ms ` +
      '(CHANGEWELL_EVENT_LOOP_DELAY_MS_MAX). Retry shortly, or use another node.',
    headers: () => retryAfter(1),
    example: { delayMs: 812, limitMs: 500 },
  },
  DRAINING: {
    status: 503,
    title: 'Node draining',
    detail: ({ reason }) => `This node is out of service: ${sentence(reason)} Use another node.`,
    headers: ({ retryAfterSeconds = 5 }) => retryAfter(retryAfterSeconds),
    example: { reason: 'the node is shutting down' },
  },
  NODE_STALE: {
    status: 503,
    title: 'Node out of date',
    detail: ({ reason }) => `This node may lack the newest changes: ${sentence(reason)} Keep your data, and continue on another node. Pages of the feed and reads with consistency=local still work.`,
    headers: () => retryAfter(1),
    example: { reason: 'the disk does not respond' },
  },
  NOT_READY: {
    status: 503,
    title: 'Node not ready',
    detail: ({ reason }) => `This node is not ready: ${sentence(reason)} Retry shortly, or use another node.`,
    headers: () => retryAfter(1),
    example: { reason: 'a snapshot is being installed' },
  },
  STORAGE_FAILED: {
    status: 503,
    title: 'Storage failure',
    detail: ({ reason }) => `The storage of this node failed: ${sentence(reason)} Check the disk and the log output of this node. Use another ` +
      'node until this node is repaired.',
    headers: () => retryAfter(10),
    example: { reason: 'no space left on device' },
  },
  PLUGIN_ERROR: {
    status: 500,
    title: 'Error from a plugin',
    detail: ({ plugin, status, reason }) => `Plugin ${quoted(plugin)} ended the request with status ${status}: ${sentence(reason)}`,
    example: { plugin: 'owner', status: 500, reason: 'an unexpected error occurred' },
  },
  INTERNAL: {
    status: 500,
    title: 'Internal error',
    detail: ({ requestId }) => `An unexpected error occurred. The log output of the node contains the details for request ${requestId}. Please ` +
      'report this error.',
    example: { requestId: 'req-1' },
  },
} satisfies Partial<ErrorTable>
