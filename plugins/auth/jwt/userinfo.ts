/*
 * Some issuers keep claims out of the ID token. The node that finishes a sign-in reads them from the userinfo endpoint,
 * and appends them to the token with a signature: `ID_TOKEN~CLAIMS.SIGNATURE` (docs/decisions/0110).
 */

import { createHmac, timingSafeEqual } from 'node:crypto'
import { InvalidToken } from './claims.ts'
import type { IssuerSettings } from './settings.ts'

type Claims = Record<string, unknown>

/** Returns the name, the groups and the email address from a userinfo response, unless the ID token has them. */
export function missingClaims (idToken: Claims, userinfo: Claims, { nameClaim, groupsClaim }: IssuerSettings): Claims {
  const wanted = [nameClaim, groupsClaim, 'email']
  // The flag is about one address.
  if ((idToken.email ?? userinfo.email) === userinfo.email) wanted.push('email_verified')
  const isWanted = (name: string): boolean => wanted.some((claim) => claim === name || claim.startsWith(`${name}/`))
  const missing = Object.entries(userinfo).filter(([name]) => isWanted(name) && !Object.hasOwn(idToken, name))
  return Object.fromEntries(missing)
}

export function appendClaims (idToken: string, claims: Claims, key: string): string {
  if (Object.keys(claims).length === 0) return idToken
  const content = `${idToken}~${Buffer.from(JSON.stringify(claims)).toString('base64url')}`
  return `${content}.${signatureOf(content, key)}`
}

/** Returns the part of a token that the issuer has signed. */
export function withoutAppendedClaims (token: string): string {
  return token.split('~', 1)[0]!
}

/**
 * @param key undefined if the issuer does not use the userinfo endpoint
 * @throws InvalidToken
 */
export function appendedClaims (token: string, key: string | undefined): Claims {
  if (!token.includes('~')) return {}
  const content = token.slice(0, token.lastIndexOf('.'))
  const found = Buffer.from(token.slice(content.length + 1))
  const wanted = Buffer.from(signatureOf(content, key ?? ''))
  if (key === undefined || wanted.length !== found.length || !timingSafeEqual(wanted, found)) {
    throw new InvalidToken('this cluster has not signed its claims from the userinfo endpoint. Sign in again')
  }
  return JSON.parse(Buffer.from(content.slice(content.indexOf('~') + 1), 'base64url').toString()) as Claims
}

function signatureOf (content: string, key: string): string {
  return createHmac('sha256', key).update(content).digest('base64url')
}
