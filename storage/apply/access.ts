import {
  issuersMax, rulesMax, tokensMax, type AccessChange, type TokenRecord,
} from '../../model/access.ts'
import { Problem } from '../../model/problem.ts'
import type { AccessCommand, TokensUsedCommand } from '../../model/types.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import type { AccessItem } from '../rows/access.ts'
import { listed, type AuditEvent } from './audit.ts'

/** The effects of a command on tokens, rules and issuers. */
export interface AccessEffects {
  puts: AccessItem[]
  deletes: AccessItem[]
  events: AuditEvent[]
}

/** An expired token stays in the list for at least this long. */
const expiredKeptMs = 7 * 86_400_000

/** The search for expired tokens reads all tokens, so it runs only once for this many audit records. */
const sweepInterval = 1000

/**
 * Returns the effects of a change. The node that proposed it has checked the rights of its author. That check is still
 * valid if the epoch is the same (docs/decisions/0107).
 *
 * @throws Problem ACCESS_CHANGED, AUTH_ALREADY_ENABLED, TOKEN_EXISTS, TOKEN_NOT_FOUND, ACCESS_LIMIT_REACHED
 */
export function accessEffects (
  records: AccessRecords, { epoch, change, timestamp }: AccessCommand, lastAuditId: number
): AccessEffects {
  if (epoch !== records.epoch) throw new Problem('ACCESS_CHANGED', { epoch: records.epoch })
  const effects = effectsOf(records, change)
  const isCreation = change.action === 'token-create'
  if (isCreation && (lastAuditId + 1) % sweepInterval === 0) sweep(records, timestamp, effects)
  const keepsRights = isCreation && records.isEnabled && effects.deletes.length === 0
  // A login must not switch authentication on for the nodes without files.
  if (!keepsRights && change.action !== 'login-key-create') effects.puts.push({ access: { epoch: epoch + 1 } })
  return effects
}

function effectsOf (records: AccessRecords, change: AccessChange): AccessEffects {
  const { action } = change
  const effects = (target: string, details: AuditEvent['details'], puts: AccessItem[], deletes: AccessItem[] = []): AccessEffects => (
    { puts, deletes, events: [{ action, target, details }] })
  switch (change.action) {
    case 'auth-enable':
    case 'token-create': {
      const { token } = change
      if (action === 'auth-enable' && records.isEnabled) throw new Problem('AUTH_ALREADY_ENABLED', { command: 'changewell tokens create' })
      if (records.tokens.has(token.name)) throw new Problem('TOKEN_EXISTS', { name: token.name })
      assertRoom(records.tokens, token.name, 'tokens', tokensMax)
      return effects(token.name, { ...token.rights, expiresAt: timeText(token.expiresAt) }, [{ token }])
    }
    case 'token-rotate': {
      const { token } = change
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

/** Deletes the tokens that expired long ago. Their descendants have expired with them. */
function sweep (records: AccessRecords, now: number, effects: AccessEffects): void {
  const names = new Set<string>()
  for (const { name, expiresAt } of records.tokens.values()) {
    if (expiresAt === null || expiresAt > now - expiredKeptMs) continue
    names.add(name)
    for (const descendant of records.descendantsOf(name)) names.add(descendant.name)
  }
  // With a wrong clock, the creator of the new token can be one of them.
  const isParent = effects.puts.some((item) => 'token' in item && names.has(item.token.parent ?? ''))
  if (names.size === 0 || isParent) return
  const sorted = [...names].sort()
  effects.deletes = sorted.map((name) => ({ token: records.tokens.get(name)! }))
  effects.events.push({ action: 'token-expire', target: '', details: { deleted: listed(sorted) }, isAutomatic: true })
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
