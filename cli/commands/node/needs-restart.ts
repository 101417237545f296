import { constants } from 'node:os'

/** RocksDB reports a failed system call only as text: "While fsync: PATH: Input/output error". */
const failedCall = /(^|: )(while |IO error)/i

/** A full disk and a missing file would also stop the next start. */
const lastingCodes = new Set(['ENOSPC', 'EDQUOT', 'EFBIG', 'ENOENT'])
const lastingText = /no space left|quota exceeded|file too large|no such file/i

/**
 * Returns true if a restart can cure this failure of the storage, because a system call has failed. After other
 * failures, such as damaged data, a running node is more useful: it serves what it can read, and reports the reason.
 */
export function needsRestart (failure: Error): boolean {
  const causes: NodeJS.ErrnoException[] = []
  for (let cause: unknown = failure; cause instanceof Error; cause = cause.cause) causes.push(cause)
  if (causes.some(isLasting)) return false
  return causes.some(({ syscall, message }) => syscall !== undefined || failedCall.test(message))
}

function isLasting ({ code = '', errno, message }: NodeJS.ErrnoException): boolean {
  // Node.js has no code for an exceeded quota.
  return lastingCodes.has(code) || errno === -constants.errno.EDQUOT || lastingText.test(message)
}
