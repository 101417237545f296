import { byStage, isEnvironment, parentOf, rootsOf, servicesOf, type NamedTenant } from '../../api/services.ts'

/** More columns do not fit a screen. The user can add them. */
const columnsMax = 5

/**
 * Chooses the columns for a tenant: its service in all environments, the tenant and its children, or its parent and
 * siblings.
 *
 * @param tenants those that the caller can read
 * @param tenant if null, the first tenant with children
 */
export function familyOf (tenants: readonly NamedTenant[], tenant: string | null): string[] {
  const names = tenants.map(({ name }) => name)
  const start = tenant ?? names.find((name) => parentOf(name) !== '') ?? names[0]
  if (start === undefined) return []
  const across = servicesOf(tenants).filter(({ root }) => root === undefined).map(rootsOf)
    .find((all) => all.includes(start))
  if (across !== undefined) {
    const kept = [...new Set([start, ...across])].slice(0, columnsMax)
    return across.filter((name) => kept.includes(name))
  }
  const childrenOf = (parent: string): string[] => names.filter((name) => parentOf(name) === parent)
  // An environment can have a child of its own, such as a canary.
  const hasPeers = parentOf(start) !== '' && childrenOf(parentOf(start)).length > 1 && isEnvironment(start)
  const parent = hasPeers || childrenOf(start).length === 0 ? parentOf(start) : start
  const chosen = new Set([...names.includes(parent) ? [parent] : [], start, ...childrenOf(parent)])
  return [...chosen].slice(0, columnsMax).sort((a, b) => Number(b === parent) - Number(a === parent) || byStage(a, b))
}
