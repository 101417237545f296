import { stderr, stdout } from 'node:process'
import type { IssuedToken } from '../../../presentation/responses.ts'

/** Prints only the secret on standard output, so that a script can store it. */
export function printIssuedToken (body: IssuedToken, json: true | undefined): void {
  const { name, secret, expiresAt, previousExpiresAt } = body
  stdout.write(`${json ? JSON.stringify(body) : secret}\n`)
  if (json) return
  stderr.write(`The token ${name} ${expiresAt === null ? 'does not expire' : `expires at ${expiresAt}`}. Store the secret: it is not shown again.\n`)
  if (previousExpiresAt !== null) stderr.write(`The previous secret works until ${previousExpiresAt}.\n`)
}
