/**
 * Finds the services in the names of tenants. The cluster knows only tenants, so the usual names of environments
 * distinguish the two layouts: `acme/production/checkout` and `acme/checkout/production`.
 */
import { groupBy } from '../../lib/group-by.ts'
import type { Tenant } from '../../presentation/responses.ts'

export type NamedTenant = Pick<Tenant, 'name' | 'ring'>

export interface Service {
  /** The name of its tenant. If environments come first, it has a star in their place, as in a role. */
  id: string
  name: string
  /** In the order in which a change passes them. Empty for a service that is a single tenant. */
  environments: { name: string, tenant: string }[]
  /** The readable tenant that contains the whole service, if there is one */
  root: string | undefined
}

/** Short words must be the whole name, so that a service such as `live-chat` is no environment. */
const environmentName = /^((pre)?prod(uction)?|stag(e|ing))(?![a-z])|^(dev(elopment)?|local|test(ing)?|qa|uat|live)$/i

/** Children with these names are parts of a service. */
const partName = /^(locks|canary)$/

/** Usual names of environments, in the order in which a change passes them. Other names come before production. */
const stages = [/^(dev|local)/i, /^(test|qa|int)/i, /^(stag|uat|pre)/i, /^(?!prod|live|canary)/i, /^canary/i, /^/]

/** Puts `service-4` before `service-10`. */
const naturalOrder = new Intl.Collator(undefined, { numeric: true }).compare

/** @param tenants the tenants that the caller can read */
export function servicesOf (tenants: readonly NamedTenant[]): Service[] {
  const readable = new Set(tenants.map(({ name }) => name))
  const childrenOf = treeOf(tenants)
  const single = (id: string): Service => ({ id, name: lastSegmentOf(id), environments: [], root: id })

  /** Deep in the tree, a few children of an environment are rather its regions. */
  const holdsServices = (environment: string): boolean => (
    childrenOf(environment).length > (environment.split('/').length <= 2 || !readable.has(environment) ? 0 : 3))

  /** True if a tenant has environments. A name such as `staging-proxy` is a service if it has nothing else. */
  function isGroup (tenant: string): boolean {
    const children = childrenOf(tenant)
    if (!children.some(isEnvironment)) return false
    return !isEnvironment(tenant) || (/[^a-z]/i.test(lastSegmentOf(tenant)) && children.every(isEnvironment))
  }

  function inEnvironments (parent: string, environments: string[]): Service[] {
    if (!environments.some(holdsServices)) {
      if (parent === '') return environments.map(single)
      const named = environments.map((tenant) => ({ name: lastSegmentOf(tenant), tenant }))
      return [{ ...single(parent), environments: named, root: readable.has(parent) ? parent : undefined }]
    }
    const byName = new Map<string, Service>()
    for (const tenant of environments.flatMap(childrenOf).filter((name) => readable.has(name))) {
      const name = lastSegmentOf(tenant)
      if (!byName.has(name)) byName.set(name, { id: `${parent && `${parent}/`}*/${name}`, name, environments: [], root: undefined })
      byName.get(name)!.environments.push({ name: lastSegmentOf(parentOf(tenant)), tenant })
    }
    return [...byName.values()]
  }

  function below (parent: string): Service[] {
    const children = childrenOf(parent)
    if (children.length === 0) return parent === '' ? [] : [single(parent)]
    // A sibling of an environment is one too, unless it has environments of its own.
    const environments = children.filter((child) => !isGroup(child)).sort(byStage)
    if (!environments.some(isEnvironment)) return children.flatMap(below)
    return [...inEnvironments(parent, environments), ...children.filter(isGroup).flatMap(below)]
  }

  return below('').sort((a, b) => naturalOrder(a.name, b.name) || naturalOrder(a.id, b.id))
}

/** Returns a function that lists the children of a tenant. It includes the ancestors that the caller cannot read. */
function treeOf (tenants: readonly NamedTenant[]): (parent: string) => string[] {
  const children = new Map<string, Set<string>>()
  for (const { name, ring } of tenants) {
    if (ring === true || partName.test(lastSegmentOf(name))) continue
    for (let child = name; child !== ''; child = parentOf(child)) {
      children.set(parentOf(child), (children.get(parentOf(child)) ?? new Set<string>()).add(child))
    }
  }
  return (parent) => [...children.get(parent) ?? []]
}

/** Returns the highest readable tenants of a service. */
export function rootsOf ({ root, environments }: Service): string[] {
  return root === undefined ? environments.map(({ tenant }) => tenant) : [root]
}

/** Returns the environments of a service, production first. A service without any is its own, nameless one. */
export function environmentsOf ({ id, environments }: Service): Service['environments'] {
  return environments.length === 0 ? [{ name: '', tenant: id }] : environments.toReversed()
}

/** Finds a service by its id, or by a tenant inside it. */
export function findService (services: readonly Service[], name: string): Service | undefined {
  return services.find((service) => service.id === name || rootsOf(service).some((root) => `${name}/`.startsWith(`${root}/`)))
}

export function isEnvironment (tenant: string): boolean {
  return environmentName.test(lastSegmentOf(tenant))
}

export function byStage (a: string, b: string): number {
  const rankOf = (tenant: string): number => stages.findIndex((stage) => stage.test(lastSegmentOf(tenant)))
  return rankOf(a) - rankOf(b) || a.localeCompare(b)
}

export function parentOf (tenant: string): string {
  return tenant.slice(0, Math.max(0, tenant.lastIndexOf('/')))
}

/** Returns the ancestors of a tenant from the top down, and then the tenant. */
export function lineOf (tenant: string): string[] {
  return tenant.split('/').map((_, at, segments) => segments.slice(0, at + 1).join('/'))
}

/** Groups items by the one of `tops` that contains their tenant. The other items have the key undefined. */
export function groupByTop<Item extends { tenant: string }> (
  items: Item[], tops: string[]
): Map<string | undefined, Item[]> {
  const known = new Set(tops)
  return groupBy(items, ({ tenant }) => lineOf(tenant).findLast((name) => known.has(name)))
}

function lastSegmentOf (tenant: string): string {
  return tenant.slice(tenant.lastIndexOf('/') + 1)
}
