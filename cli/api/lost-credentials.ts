import { changingToken, isRejection } from './call.ts'
import { SignedOutError } from './session.ts'
import { NoTokenError } from './token-command.ts'

/** A token file or a token command can supply the next token this late. */
const lateTokenMs = 60_000

/** Returns true if a request has failed because the credentials have ended, and a retry cannot help. */
export async function hasLostCredentials (error: unknown, urls: string): Promise<boolean> {
  if (error instanceof NoTokenError) return Date.now() - error.expiredAt > lateTokenMs
  if (!isRejection(error, 'CREDENTIAL_EXPIRED')) return error instanceof SignedOutError
  const isFixed = await changingToken(urls) === undefined
  return isFixed || Date.now() - Date.parse(error.problem.expiredAt!) > lateTokenMs
}
