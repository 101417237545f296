/* A chat, a pull request and the log of a job have other readers than the cluster. */
import { splitMembers } from '../../model/json/envelope.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { hiddenText, isSealed } from '../../model/sealed/format.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'

type Versions = Array<Buffer | undefined>

interface Values {
  /** Undefined unless the values are those of a key. */
  key?: string | undefined
  before?: RawJson | null | undefined
  inherited?: RawJson | undefined
  data?: RawJson | undefined
  after?: RawJson | null | undefined
}

const valueNames = ['before', 'inherited', 'data', 'after'] as const

/** Each level reads the text again. */
const depthMax = 8

const [hidden, otherHidden] = [hiddenText, '<hidden, changed>'].map((text) => Buffer.from(JSON.stringify(text)))

/** Returns a change with the values that a plan may show. test/sealed/plans.test.ts checks this for each command. */
export function shownInPlan<Change extends Values> (change: Change): Change {
  if (change.key === undefined) return change
  const names = valueNames.filter((name) => change[name] != null)
  const shown = hideSecrets(change.key, names.map((name) => change[name]!.bytes))
  return { ...change, ...Object.fromEntries(names.map((name, at) => [name, new RawJson(shown[at]!)])) }
}

/**
 * Replaces the secrets in the versions of a value with placeholders, which differ if the secrets do. If one version is
 * sealed, all others are secrets. Otherwise, the parts that look like secrets are.
 *
 * @param versions JSON texts, the oldest first. A version without secrets is returned as it is.
 */
export function hideSecrets (key: string, versions: Versions, depth = 0): Versions {
  const hasSealed = versions.some((json) => json && isSealed(json))
  if (!hasSealed && !versions.some((json) => json && looksSecret(key, json.toString()))) return versions
  const objects = hasSealed || depth === depthMax ? null : objectsOf(versions)
  if (objects === null) {
    const first = versions.find((json) => json && !isSealed(json))
    return versions.map((json) => !json || isSealed(json) ? json : json.equals(first!) ? hidden : otherHidden)
  }
  const names = new Set(objects.flatMap((members) => [...members?.keys() ?? []]))
  const shown = new Map([...names].map((name) => (
    [name, hideSecrets(name, objects.map((members) => members?.get(name)), depth + 1)])))
  return objects.map((members, at) => members && (
    Buffer.from(`{${[...members.keys()].map((name) => `${JSON.stringify(name)}:${shown.get(name)![at]!.toString()}`).join()}}`)))
}

/** Returns null unless all versions are objects whose members can be judged alone, unlike those of a JSON Web Key. */
function objectsOf (versions: Versions): Array<Map<string, Buffer> | undefined> | null {
  try {
    const objects = versions.map((json) => json && splitMembers(json))
    return objects.every((members) => members !== null) && !objects.some((members) => members?.has('kty')) ? objects : null
  } catch {
    return null
  }
}
