import { count } from '../../../lib/amounts.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, retryAfter, sentence } from '../../http/problems/words.ts'

/** The node has not started the work, because of a check or because it has no room. */
export const admissionErrors = {
  WRITE_REJECTED: {
    status: 422,
    title: 'Write rejected by a validation hook',
    detail: ({ hook, plugin, reason }) => `${checkName(hook, plugin)} rejected the write: ${sentence(reason)} Nothing was written.` +
      (plugin === undefined ? ' GET /cluster/settings lists the hooks.' : ''),
    example: { hook: 'naming', reason: 'keys must be lower case' },
  },
  SHARE_EXCEEDED: {
    status: 429,
    title: 'Share exceeded',
    detail: ({ resource, limit, remedy }) => `This request exceeds your share of ${limit} ${resource}. The rest is reserved for ` +
      `other callers. ${sentence(remedy)}`,
    headers: ({ retryAfterSeconds = 1 }) => retryAfter(retryAfterSeconds),
    example: { resource: 'bytes of request bodies', limit: 268_435_456, remedy: 'Send fewer large requests at a time.' },
  },
  MOVE_REFUSED: {
    status: 409,
    title: 'Move refused',
    detail: ({ reason }) => `This node does not take over the stream: ${sentence(reason)} Keep reading the old stream.`,
    example: { reason: 'it is not ready' },
  },
  TOO_MANY_READERS: {
    status: 429,
    title: 'Too many readers',
    detail: ({ setting, limit, openFilesMax }) => `This node has reached its limit of ${count(limit, 'reader')} (${setting}). Retry later, use ` +
      `another node, or raise the limit${openFilesMax === undefined ? '' : ` of ${openFilesMax} open files, which has lowered this setting`}.`,
    headers: () => retryAfter(1),
    example: { setting: 'CHANGEWELL_STREAMS_MAX', limit: 12_000 },
  },
  TOO_MUCH_UNCOMMITTED: {
    status: 503,
    title: 'Too much uncommitted data',
    detail: ({ limitBytes }) => `About ${limitBytes} bytes of writes are waiting for a quorum or for validation hooks ` +
      '(CHANGEWELL_UNCOMMITTED_BYTES_MAX). This write was not started. Retry shortly. If the error persists, check the other nodes ' +
      'and the validation hooks.',
    headers: () => retryAfter(1),
    example: { limitBytes: 67_108_864 },
  },
  TOO_MANY_WRITES: {
    status: 503,
    title: 'Too many pending writes',
    detail: ({ limit }) => `This node has reached its limit of ${count(limit, 'pending write')} (CHANGEWELL_WRITES_PENDING_MAX). ` +
      'This write was not started. Retry shortly.',
    headers: () => retryAfter(1),
    example: { limit: 10_000 },
  },
  QUEUE_FULL: {
    status: 503,
    title: 'Write queue full',
    detail: ({ setting, limit }) => `The write queue of this node is full (${setting} is ${limit}). This write was not queued. ` +
      'Retry later, or use another node.',
    headers: () => retryAfter(1),
    example: { setting: 'CHANGEWELL_QUEUE_WRITES_MAX', limit: 10_000 },
  },
  TOO_MANY_WAITERS: {
    status: 503,
    title: 'Too many writes waiting for locks',
    detail: ({ limit }) => `This node has reached its limit of ${count(limit, 'write')} waiting for locks ` +
      '(CHANGEWELL_LOCK_WAITERS_MAX). This write was not started. Retry shortly, or check GET /locks for the lock holders.',
    headers: () => retryAfter(1),
    example: { limit: 10_000 },
  },
  LOCK_TIMEOUT: {
    status: 503,
    title: 'Lock wait timeout',
    detail: ({ waitSeconds }) => `This write waited ${count(waitSeconds, 'second')} (CHANGEWELL_LOCK_WAIT_SECONDS) for other writes to ` +
      'the same key, collection or tenant. This write was not started. Retry shortly, or check GET /locks for the lock holder.',
    headers: () => retryAfter(1),
    example: { waitSeconds: 5 },
  },
  HOOK_FAILED: {
    status: 503,
    title: 'Validation hook failed',
    detail: ({ hook, plugin, reason }) => `${checkName(hook, plugin)} failed: ${sentence(reason)} Nothing was written. Retry shortly. If ` +
      `the error persists, an administrator must fix ${plugin === undefined ? 'the hook or its settings' : 'the plugin'}.`,
    headers: () => retryAfter(1),
    example: { hook: 'naming', reason: 'no response within 2000 ms' },
  },
} satisfies Partial<ErrorTable>

function checkName (hook: string, plugin: string | undefined): string {
  return plugin === undefined ? `Validation hook ${quoted(hook)}` : `Check ${quoted(hook)} of plugin ${quoted(plugin)}`
}
