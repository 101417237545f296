/** More columns do not fit a screen. The user can add them. */
const columnsMax = 5

/** Usual names of environments, in the order in which a change passes them. Other names come before production. */
const stages = [/^(dev|local)/i, /^(test|qa|int)/i, /^(stag|uat|pre)/i, /^(?!prod|live|canary)/i, /^canary/i, /^/]

/** Matches whole words, so that a service such as `products` is no environment. */
const environmentName = /^(dev(elopment)?|local|test(ing)?|qa|stag(e|ing)|uat|(pre)?prod(uction)?|live)(?![a-z])/i

/**
 * Chooses the columns for a tenant: the tenant and its children, or its parent and siblings.
 *
 * @param names the tenants that the caller can read
 * @param tenant if null, the first tenant with children
 */
export function familyOf (names: readonly string[], tenant: string | null): string[] {
  const start = tenant ?? names.find((name) => parentOf(name) !== '') ?? names[0]
  if (start === undefined) return []
  const childrenOf = (parent: string): string[] => names.filter((name) => parentOf(name) === parent)
  const siblings = childrenOf(parentOf(start))
  // An environment can have a child of its own, such as a canary.
  const isEnvironment = parentOf(start) !== '' && siblings.length > 1 && environmentName.test(start.split('/').at(-1)!)
  const parent = isEnvironment || childrenOf(start).length === 0 ? parentOf(start) : start
  const chosen = new Set([...names.includes(parent) ? [parent] : [], start, ...childrenOf(parent)])
  const rankOf = (name: string): number => name === parent ? -1 : stages.findIndex((stage) => stage.test(name.split('/').at(-1)!))
  return [...chosen].slice(0, columnsMax).sort((a, b) => rankOf(a) - rankOf(b) || a.localeCompare(b))
}

function parentOf (name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf('/')))
}
