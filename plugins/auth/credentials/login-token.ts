import { createHmac, timingSafeEqual } from 'node:crypto'
import { loginPrefix } from '../../../model/access.ts'

/*
 * A login token replaces a password on the disk of a user (docs/decisions/0110). Its signature covers the hash of the
 * password, so a new password ends the token. The key of the cluster prevents tokens from a stolen password file.
 */

export interface Login {
  user: string
  /** Milliseconds since 1970, or null. */
  expiresAt: number | null
}

/** @param hash the user's line in the password file */
export function createLoginToken ({ user, expiresAt }: Login, hash: string, key: string): string {
  const content = `${loginPrefix}${Buffer.from(user).toString('base64url')}.${expiresAt ?? ''}`
  return `${content}.${createHmac('sha256', key).update(`${content}\n${hash}`).digest('base64url')}`
}

/** Returns null unless the cluster has created the token for the current password of its user. */
export function readLoginToken (
  token: string, hashOf: (user: string) => string | undefined, key: string
): Login | null {
  const [name = '', expiry = ''] = token.slice(loginPrefix.length).split('.')
  const login = { user: Buffer.from(name, 'base64url').toString(), expiresAt: expiry === '' ? null : Number(expiry) }
  const hash = hashOf(login.user)
  // The duration must not reveal whether the user exists.
  const [wanted, found] = [Buffer.from(createLoginToken(login, hash ?? '', key)), Buffer.from(token)]
  return wanted.length === found.length && timingSafeEqual(wanted, found) && hash !== undefined ? login : null
}
