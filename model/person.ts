/* Recognizes one person behind different identities. See docs/concepts/proposals.md#two-people. */

/** The facts about a person in the credentials of a caller. Addresses and logins are in lower case. */
export interface Person {
  /** The issuer, and its permanent id of the person. */
  account?: { issuer: string, id: string }
  address?: string
  login?: string
  /** The login at the CI service, if the issuer of a person states it. */
  ciLogin?: string
  /** The caller is a CI job, and this person has started it. */
  isStarter?: true
}

/** Describes a person by an address or a login. */
export function personNamed (name: string): Person {
  return /^[^\s:@/]+@[^\s:@/]+$/.test(name) ? { address: name.toLowerCase() } : { login: name.toLowerCase() }
}

/** Describes the person behind an identity such as `ann`, `token:ann` or `corp:ann@example.com`. */
export function personBehind (identity: string): Person {
  return personNamed(identity.slice(identity.indexOf(':') + 1))
}

/** Limits the size of a token or a proposal, like the limit for the former roots of a token. */
const peopleMax = 17

/** Returns the first people of a list, without repetitions. */
export function distinctPeople (people: Person[]): Person[] {
  return [...new Map(people.map((person) => [JSON.stringify(person), person])).values()].slice(0, peopleMax)
}

/** Two people can have the same login, so it counts only for the starter of a job, and only without better facts. */
export function isSamePerson (a: Person, b: Person): boolean {
  const hasOneIssuer = a.account !== undefined && a.account.issuer === b.account?.issuer
  if (hasOneIssuer && a.account!.id === b.account!.id) return true
  if (a.address !== undefined && a.address === b.address) return true
  const [starter, other] = a.isStarter ? [a, b] : [b, a]
  if (!starter.isStarter) return false
  if (other.ciLogin !== undefined) return other.ciLogin === starter.login
  if (hasOneIssuer || (a.address !== undefined && b.address !== undefined)) return false
  return other.login !== undefined && (other.login === starter.login || other.login === starter.address)
}
