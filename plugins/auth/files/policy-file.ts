import { parse, type MemberNode, type ObjectNode, type ValueNode } from '@humanwhocodes/momoa'
import { validateTenantName } from '../../../model/names.ts'
import { identityFault, type Fault, type Parsed } from './parsing.ts'
import { allRights, isTenantRole, mergeGrants, noRights, Rights, type Grant } from '../rights/rights.ts'

/** The rights of each identity. */
export class Policy {
  readonly #anonymous: Rights
  readonly #identities: ReadonlyMap<string, Rights>
  readonly #defaultRights: Rights
  readonly #ownGrants: ReadonlyMap<string, Grant>
  readonly #defaultGrant: Grant

  /** @param defaults rights of authenticated callers that are not in `identities` */
  constructor (anonymous: Grant, identities: ReadonlyMap<string, Grant>, defaults: Grant = noRights) {
    // Authenticated callers also have the rights of anonymous callers.
    const withAnonymous = (grant: Grant): Rights => new Rights(mergeGrants(anonymous, grant))
    this.#anonymous = new Rights(anonymous)
    this.#identities = new Map([...identities].map(([name, grant]) => [name, withAnonymous(grant)]))
    this.#defaultRights = withAnonymous(defaults)
    this.#ownGrants = identities
    this.#defaultGrant = defaults
  }

  /** @param identity null for an anonymous caller */
  rightsOf (identity: string | null): Rights {
    return identity === null ? this.#anonymous : this.#identities.get(identity) ?? this.#defaultRights
  }

  /** Returns the rights of an identity without those of anonymous callers. */
  ownGrantOf (identity: string): Grant {
    return this.#ownGrants.get(identity) ?? this.#defaultGrant
  }

  get names (): string[] {
    return [...this.#identities.keys()]
  }
}

/** The policy if there is no policy file: authenticated callers have full access, and anonymous callers have none. */
export const defaultPolicy = new Policy(noRights, new Map(), allRights)

/** Parses the policy file. docs/operating/access-files.md describes the format. */
export function parsePolicy (text: string): Parsed<Policy> {
  const reader = new PolicyReader()
  const value = reader.read(text)
  return { value, faults: reader.faults }
}

const shape = 'expected {"anonymous": RIGHTS, "identities": {"NAME": RIGHTS}}'
const rightsShape = 'rights must be an object such as {"read": ["acme"], "write": ["acme/deployments"], "admin": true, "metrics": true}'

class PolicyReader {
  readonly faults: Fault[] = []

  read (text: string): Policy {
    const identities = new Map<string, Grant>()
    let anonymous = noRights
    for (const { name, node } of this.#members(this.#parse(text), `the policy must be an object; ${shape}`)) {
      if (name === 'anonymous') anonymous = this.#grant(node)
      else if (name !== 'identities') this.#fault(node, `unknown member ${JSON.stringify(name)}; ${shape}`)
      else this.#identities(node, identities)
    }
    return new Policy(anonymous, identities)
  }

  #parse (text: string): ValueNode | null {
    try {
      return parse(text.replace(/^\ufeff/, ''), { mode: 'json' }).body
    } catch (error) {
      const { line = 0, message } = error as { line?: number, message: string }
      this.faults.push({ line, reason: `invalid JSON (${message.replace(/ ?\(\d+:\d+\)$/, '').replace(/\.$/, '')}); ${shape}` })
      return null
    }
  }

  #identities (node: ValueNode, identities: Map<string, Grant>): void {
    for (const { name, node: rights } of this.#members(node, 'identities must be an object with one member for each name')) {
      const reason = identityFault(name)
      if (reason !== null) this.#fault(rights, reason)
      identities.set(name, this.#grant(rights))
    }
  }

  #grant (node: ValueNode): Grant {
    const grant = { ...noRights }
    for (const { name, node: value } of this.#members(node, rightsShape)) {
      if (isTenantRole(name)) grant[name] = this.#names(name, value)
      else if (name !== 'admin' && name !== 'metrics' && name !== 'audit') this.#fault(value, `unknown role ${JSON.stringify(name)}; ${rightsShape}`)
      else if (value.type !== 'Boolean') this.#fault(value, `${name} must be true or false, because it does not apply to single tenants`)
      else grant[name] = value.value
    }
    return grant
  }

  #names (role: string, node: ValueNode): string[] {
    if (node.type !== 'Array') {
      this.#fault(node, `${role} must be an array of tenant names, or ["*"] for all tenants`)
      return []
    }
    return node.elements.flatMap(({ value }) => {
      if (value.type === 'String') {
        const reason = nameFault(value.value)
        if (reason === null) return [value.value]
        this.#fault(value, `invalid tenant name ${JSON.stringify(value.value)}: it ${reason}`)
      } else {
        this.#fault(value, `${role} must contain only strings`)
      }
      return []
    })
  }

  /** Returns the members of a JSON object. If the value is not an object, reports a fault and returns an empty list. */
  #members (node: ValueNode | null, message: string): { name: string, node: ValueNode }[] {
    if (node === null) return []
    if (node.type !== 'Object') {
      this.#fault(node, message)
      return []
    }
    const names = new Set<string>()
    return (node as ObjectNode).members.map((member: MemberNode) => {
      const name = member.name.type === 'String' ? member.name.value : member.name.name
      // JSON.parse would silently keep only the last duplicate.
      if (names.has(name)) this.#fault(member.name, `duplicate member ${JSON.stringify(name)}; merge the two`)
      names.add(name)
      return { name, node: member.value }
    })
  }

  #fault ({ loc }: { loc: { start: { line: number } } }, reason: string): void {
    this.faults.push({ line: loc.start.line, reason })
  }
}

function nameFault (name: string): string | null {
  if (name === '*') return null
  if (name.endsWith('/*')) return `must not end with "/*", because rights include child tenants; use ${JSON.stringify(name.slice(0, -2))}`
  return name.includes('*') ? 'must not contain a star; only "*" alone is allowed, for all tenants' : validateTenantName(name)
}
