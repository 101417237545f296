import { randomBytes } from 'node:crypto'
import { secretPrefix } from '../../../model/access.ts'
import { digestOf } from '../files/token-file.ts'

/** Returns the secret for a token. It has 256 random bits, so a fast hash without a salt protects it. */
export function newSecret (): { secret: string, hash: string } {
  const secret = `${secretPrefix}${randomBytes(32).toString('base64url')}`
  return { secret, hash: digestOf(secret).toString('hex') }
}
