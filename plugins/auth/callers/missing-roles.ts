import type { Principal } from '../credentials/principal.ts'
import { isTenantRole, type Rights, type Role } from '../rights/rights.ts'
import type { Permissions } from './permissions.ts'

/** A role that a request has needed. */
export interface Need {
  /** A role, or `any`. */
  role: string
  /** A name, or `*` for all tenants. Null if one tenant is enough, or if the role has none. */
  tenant: string | null
}

export interface MissingRole extends Need {
  identity: string | null
  address: string
  /** ISO 8601 */
  lastSeenAt: string
}

interface Entry {
  principal: Principal
  address: string
  /** The last time of each need, by its JSON. */
  times: Map<string, number>
}

const callersMax = 500
const needsPerCallerMax = 20

/** A request can name a tenant that is longer than any valid name. */
const tenantCharactersMax = 512

/** The newest roles that callers of this node have lacked in permissive mode. */
export class MissingRoles {
  readonly #permissions: Permissions
  /** By identity. Anonymous callers differ by their address. */
  readonly #callers = new Map<string, Entry>()
  /** True if a limit has dropped an entry. */
  isTruncated = false

  constructor (permissions: Permissions) {
    this.#permissions = permissions
  }

  /** @param ip is unknown on the fast path */
  add (caller: Principal, ip: string | undefined, { role, tenant }: Need): void {
    const key = `${caller.kind} ${caller.identity ?? ip}`
    const known = this.#callers.get(key)
    const address = ip ?? known?.address ?? ''
    // The function of a certificate would keep its request in memory.
    const principal = caller.kind === 'certificate' ? { ...caller, validUntil: Date.now } : caller
    const times = known?.times ?? new Map<string, number>()
    const need = JSON.stringify({ role, tenant: tenant?.slice(0, tenantCharactersMax) ?? null })
    this.#setNewest(times, need, this.#permissions.trust.now, needsPerCallerMax)
    this.#setNewest(this.#callers, key, { principal, address, times }, callersMax)
  }

  /** Omits the roles that have been granted since. */
  list (): MissingRole[] {
    return [...this.#callers.values()].flatMap(({ principal, address, times }) => {
      const { identity } = principal
      const rights = this.#permissions.standingOf(principal)?.rights
      return [...times].flatMap(([text, time]) => {
        const need = JSON.parse(text) as Need
        if (rights !== undefined && meets(rights, need)) return []
        return { identity, address, ...need, lastSeenAt: new Date(time).toISOString() }
      })
    })
  }

  clear (): void {
    this.#callers.clear()
    this.isTruncated = false
  }

  #setNewest<Value> (map: Map<string, Value>, key: string, value: Value, sizeMax: number): void {
    map.delete(key)
    map.set(key, value)
    if (map.size <= sizeMax) return
    map.delete(map.keys().next().value!)
    this.isTruncated = true
  }
}

function meets (rights: Rights, { role, tenant }: Need): boolean {
  if (role === 'any') return !rights.isNone
  if (isTenantRole(role) && tenant !== null) return rights.covers(role, tenant)
  return rights.has(role as Role)
}
