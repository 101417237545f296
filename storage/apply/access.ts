import {
  expiredTokenKeptMs, issuersMax, rulesMax, tokenIdentity, tokensMax, type AccessChange, type RecipientChange,
  type TokenRecord,
} from '../../model/access.ts'
import { Problem } from '../../model/problem.ts'
import { hasRoom } from '../../model/fairness.ts'
import type { AccessCheck, AccessCommand, TokensUsedCommand } from '../../model/types.ts'
import { ownerOfToken, placesOf, type AccessRecords } from '../rows/access-records.ts'
import type { AccessItem } from '../rows/access.ts'
import { listed, type AuditEvent } from './audit.ts'
import { recipientEffects } from './recipients.ts'

/** The effects of a command on tokens, rules and issuers. */
export interface AccessEffects {
  puts: AccessItem[]
  deletes: AccessItem[]
  events: AuditEvent[]
}

export interface AccessState {
  access: AccessRecords
  version: number
  lastAuditId: number
}

/** Before cluster version 3, the creation of a token searches for expired ones, once for this many audit records. */
const sweepInterval = 1000

const formerRootsMax = 16

/**
 * Returns the effects of a change. The node that proposed it has checked the rights of its author. That check is still
 * valid if the epoch is the same (docs/decisions/0023).
 *
 * @throws Problem ACCESS_CHANGED, AUTH_ALREADY_ENABLED, TOKEN_EXISTS, TOKEN_NOT_FOUND, ACCESS_LIMIT_REACHED
 */
export function accessEffects (
  { access: records, version, lastAuditId }: AccessState, command: AccessCommand
): AccessEffects {
  const { change, timestamp } = command
  // This change checks its own conditions, so frequent changes of the epoch cannot prevent it.
  if (change.action === 'token-expire') return expiryEffects(records, change.names, timestamp)
  if ('recipient' in change) return recipientEffects(records, change)
  if (!isCurrent(records, command)) throw new Problem('ACCESS_CHANGED', { epoch: records.epoch })
  if (change.action === 'auth-enforce' && records.mode !== 'permissive') return { puts: [], deletes: [], events: [] }
  const effects = effectsOf(records, change, version)
  const isCreation = change.action === 'token-create'
  if (version < 3 && isCreation && (lastAuditId + 1) % sweepInterval === 0) sweep(records, timestamp, effects)
  const keepsRights = isCreation && records.isEnabled && effects.deletes.length === 0
  // A login must not switch authentication on for the nodes without files.
  if (keepsRights || change.action === 'login-key-create') return effects
  const epoch = records.epoch + 1
  const changesRules = version >= 3 && !change.action.startsWith('token-')
  const isPermissive = isPermissiveAfter(records, change)
  effects.puts.push({ access: { epoch, rulesEpoch: changesRules ? epoch : records.rulesEpoch, isPermissive } })
  return effects
}

function isPermissiveAfter (records: AccessRecords, { action }: AccessChange): boolean | undefined {
  if (action === 'auth-enable-permissive') return true
  return action === 'auth-enforce' ? false : records.isPermissive
}

/** Returns true if the records that the checks of a command have read are unchanged. */
export function isCurrent (records: AccessRecords, { epoch, expectedTokens }: AccessCheck): boolean {
  if (expectedTokens === undefined) return epoch === records.epoch
  return (records.rulesEpoch ?? 0) <= epoch && expectedTokens.every(({ name, id, hash }) => {
    const token = records.tokenOf(tokenIdentity(name), id)
    return token !== undefined && (hash === undefined || hash === token.hash)
  })
}

function effectsOf (
  records: AccessRecords, change: Exclude<AccessChange, { action: 'token-expire' } | RecipientChange>, version: number
): AccessEffects {
  const { action } = change
  const effects = (target: string, details: AuditEvent['details'], puts: AccessItem[], deletes: AccessItem[] = []): AccessEffects => (
    { puts, deletes, events: [{ action, target, details }] })
  switch (change.action) {
    case 'auth-enforce':
      return effects('', {}, [])
    case 'auth-enable':
    case 'auth-enable-permissive':
    case 'token-create': {
      const token = version >= 3 ? withRoot(records, change.token) : change.token
      if (action !== 'token-create' && records.isEnabled) throw new Problem('AUTH_ALREADY_ENABLED', { command: 'changewell tokens create' })
      if (records.tokens.has(token.name)) throw new Problem('TOKEN_EXISTS', { name: token.name })
      if (version >= 3) assertPlace(records, token)
      else assertRoom(records.tokens, token.name, 'tokens', tokensMax)
      return effects(token.name, { ...token.rights, expiresAt: timeText(token.expiresAt) }, [{ token }])
    }
    case 'token-rotate': {
      const token = version >= 3 ? withFormerRoots(records, withRoot(records, change.token)) : change.token
      const previousExpiresAt = timeText(token.previous?.expiresAt ?? null)
      const details = { expiresAt: timeText(token.expiresAt), previousExpiresAt }
      return effects(tokenNamed(records, token.name).name, details, [{ token }])
    }
    case 'token-revoke': {
      const descendants = records.descendantsOf(change.name)
      const deletes = [tokenNamed(records, change.name), ...descendants].map((token) => ({ token }))
      const details = descendants.length === 0 ? {} : { alsoRevoked: listed(descendants.map(({ name }) => name)) }
      return effects(change.name, details, [], deletes)
    }
    case 'rule-set': {
      const { rule } = change
      assertRoom(records.rules, rule.subject, 'rules', rulesMax)
      return effects(rule.subject, { ...rule.rights }, [{ rule }])
    }
    case 'rule-delete': {
      const rule = records.rules.get(change.subject)
      return effects(change.subject, { ...rule?.rights }, [], rule === undefined ? [] : [{ rule }])
    }
    case 'issuer-set': {
      const { issuer, details } = change
      assertRoom(records.issuers, issuer.name, 'issuers', issuersMax)
      return effects(issuer.name, details, [{ issuer }])
    }
    case 'login-key-create':
      return records.loginKey === null ? effects('', {}, [{ loginKey: change.key }]) : { puts: [], deletes: [], events: [] }
    case 'issuer-delete': {
      const issuer = records.issuers.get(change.name)
      return effects(change.name, {}, [], issuer === undefined ? [] : [{ issuer }])
    }
  }
}

/** Records for whose share a token counts. A rotation can give the token another creator. */
function withRoot (records: AccessRecords, { root: _, ...token }: TokenRecord): TokenRecord {
  const root = token.creator === null ? null : records.rootOf(token.creator)
  return root === null || root === token.creator ? token : { ...token, root }
}

/** A takeover must not turn one person into two, who could approve each other's proposals. */
function withFormerRoots (records: AccessRecords, token: TokenRecord): TokenRecord {
  if (tokenNamed(records, token.name).creator === token.creator) return token
  return { ...token, formerRoots: records.rootsOf(tokenIdentity(token.name)).slice(0, formerRootsMax) }
}

function assertPlace ({ places }: AccessRecords, token: TokenRecord): void {
  if (hasRoom(tokensMax, places.useOf(ownerOfToken(token)), placesOf(token))) return
  throw new Problem('ACCESS_LIMIT_REACHED', { kind: 'tokens', limit: tokensMax })
}

/** Deletes the tokens that have not been revoked or rotated since the leader has chosen them. */
function expiryEffects (records: AccessRecords, chosen: string[], now: number): AccessEffects {
  const ended = chosen.flatMap((name) => records.tokens.get(name) ?? []).filter((token) => records.hasEnded(token, now))
  const tokens = new Set(ended.flatMap((token) => [token, ...records.descendantsOf(token.name)]))
  if (tokens.size === 0) return { puts: [], deletes: [], events: [] }
  const { epoch, rulesEpoch, isPermissive } = records
  return {
    puts: [{ access: { epoch: epoch + 1, rulesEpoch, isPermissive } }],
    deletes: [...tokens].map((token) => ({ token })),
    events: [expiryEvent([...tokens].map(({ name }) => name).sort())],
  }
}

function expiryEvent (names: string[]): AuditEvent {
  return { action: 'token-expire', target: '', details: { deleted: listed(names) }, isAutomatic: true }
}

/** Deletes the tokens that expired long ago. Their descendants have expired with them. */
function sweep (records: AccessRecords, now: number, effects: AccessEffects): void {
  const names = new Set<string>()
  for (const { name, expiresAt } of records.tokens.values()) {
    if (expiresAt === null || expiresAt > now - expiredTokenKeptMs) continue
    names.add(name)
    for (const descendant of records.descendantsOf(name)) names.add(descendant.name)
  }
  // With a wrong clock, the creator of the new token can be one of them.
  const isParent = effects.puts.some((item) => 'token' in item && names.has(item.token.parent ?? ''))
  if (names.size === 0 || isParent) return
  const sorted = [...names].sort()
  effects.deletes = sorted.map((name) => ({ token: records.tokens.get(name)! }))
  effects.events.push(expiryEvent(sorted))
}

/** Returns the effects of a report of used tokens. */
export function useEffects (records: AccessRecords, { uses }: TokensUsedCommand): AccessEffects {
  const puts = uses.flatMap(({ name, usedAt }) => {
    const token = records.tokens.get(name)
    // An earlier token can have had the same name.
    const isLater = token !== undefined && usedAt >= (token.lastUsedAt ?? token.createdAt)
    return isLater ? [{ token: { ...token, lastUsedAt: usedAt } }] : []
  })
  return { puts, deletes: [], events: [] }
}

function tokenNamed (records: AccessRecords, name: string): TokenRecord {
  const token = records.tokens.get(name)
  if (token === undefined) throw new Problem('TOKEN_NOT_FOUND', { name })
  return token
}

function assertRoom (records: ReadonlyMap<string, unknown>, name: string, kind: string, limit: number): void {
  if (records.size >= limit && !records.has(name)) throw new Problem('ACCESS_LIMIT_REACHED', { kind, limit })
}

function timeText (time: number | null): string | null {
  return time === null ? null : new Date(time).toISOString()
}
