import { count } from '../../../lib/amounts.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { retryAfter, sentence } from '../../http/problems/words.ts'
import { referenceTo } from '../../http/references.ts'

const exampleReceipt = 'Aqs0k3yhRkL0Yh1cBxwAAAGVxW3fbAAAAZXFpM9sAAAAAAAAAC9tGm0b'

/** The node cannot complete a write, or does not know its outcome. */
export const outcomeErrors = {
  WRITE_TIMEOUT: {
    status: 504,
    title: 'Write timeout',
    detail: ({ timeoutSeconds, receipt }) => `The write was not confirmed within ${count(timeoutSeconds, 'second')}. It may still ` +
      `commit. ${howToFollowUp(receipt)}`,
    headers: ({ receipt }, requestUrl) => ({ ...retryAfter(1), ...receiptLocation(receipt, requestUrl) }),
    example: { timeoutSeconds: 10, receipt: exampleReceipt },
  },
  WRITE_EXPIRED: {
    status: 503,
    title: 'Write deadline exceeded',
    detail: ({ deadline }) => `The write was not applied before its deadline (${deadline}), and this attempt can no longer be applied. ` +
      'Repeat the request. If it had an Idempotency-Key, use the same key: an earlier attempt may have been applied.',
    headers: () => retryAfter(1),
    example: { deadline: '2026-11-23T21:12:16.364Z' },
  },
  OUTCOME_UNKNOWN: {
    status: 504,
    title: 'Write outcome unknown',
    detail: ({ reason, receipt }) => `This node accepted the write but could not complete it: ${sentence(reason)} It may still ` +
      `commit. ${howToFollowUp(receipt)}`,
    headers: ({ receipt }, requestUrl) => ({ ...retryAfter(10), ...receiptLocation(receipt, requestUrl) }),
    example: { reason: 'the write queue file is not writable (no space left on device)', receipt: exampleReceipt },
  },
  RECEIPT_NOT_FOUND: {
    status: 404,
    title: 'Receipt not found',
    detail: ({ reason }) => `Receipt not found: ${sentence(reason)} Send the complete receipt from the response to the write.`,
    example: { reason: 'its checksum is wrong' },
  },
  RECEIPT_GONE: {
    status: 410,
    title: 'Receipt expired',
    detail: ({ keptUntil }) => `The outcome of this write was kept until ${keptUntil} (CHANGEWELL_RECEIPT_SECONDS, ` +
      'CHANGEWELL_IDEMPOTENCY_SECONDS). Check the data before you retry the write.',
    example: { keptUntil: '2026-11-23T22:12:16.364Z' },
  },
  CLOCK_JUMP: {
    status: 503,
    title: 'Implausible clock',
    detail: ({ now, newest, daysMax }) => `The clock of the leader (${now}) is more than ${daysMax} days ahead of the newest change ` +
      `(${newest}). Nothing was written, but reads still work. If the clock is wrong, correct it. Writes then resume ` +
      'automatically. If it is right, restart the node with a higher CHANGEWELL_CLOCK_JUMP_DAYS_MAX.',
    headers: () => retryAfter(10),
    example: { now: '2036-11-23T22:12:16.364Z', newest: '2026-11-23T22:12:16.364Z', daysMax: 180 },
  },
  DISK_FULL: {
    status: 503,
    title: 'Disk almost full',
    detail: ({ freeBytes, neededBytes }) => `The disk of the data directory has ${freeBytes} bytes free, but this node requires ` +
      `${neededBytes} (CHANGEWELL_DISK_FREE_BYTES_MIN). Nothing was written, but reads still work. Free some space. Writes ` +
      'then resume automatically.',
    headers: () => retryAfter(10),
    example: { freeBytes: 104857600, neededBytes: 268435456 },
  },
} satisfies Partial<ErrorTable>

/**
 * Returns the `Location` header with the URL of the receipt, or no header if `receipt` is undefined. Commands that
 * change the cluster settings or the node list have no receipt.
 */
function receiptLocation (receipt: string | undefined, requestUrl: string): Record<string, string> {
  return receipt === undefined ? {} : { location: referenceTo(`/receipts/${receipt}`, requestUrl) }
}

/** Explains how to find out whether a write with an unknown outcome was applied. */
function howToFollowUp (receipt: string | undefined): string {
  const retry = 'A retry is safe with the same Idempotency-Key. Without an Idempotency-Key, check the data before you retry.'
  return receipt === undefined ? retry : `GET /receipts/${receipt} on any node returns the outcome. ${retry}`
}
