import { printWarning } from '../terminal/print-warning.ts'
import type { StreamCall } from './call.ts'
import { collectionPath, tenantPath } from './paths.ts'
import { readJson, readList } from './raw-json.ts'

/**
 * Warns that the copy of a tenant has nothing of its ancestors. Prints nothing for a tenant without a parent.
 *
 * @param copy the subject of the message, such as "the dump"
 * @param tenant a name
 */
export function warnOfOmittedInheritance (copy: string, tenant: string): void {
  const [top] = ancestorsOf(tenant)
  if (top === undefined) return
  printWarning(`${copy} does not contain values and schemas that ${tenant} inherits. To include them, select the tenant ${top}.`)
}

/**
 * Returns false if the tenant is no ring, and no ancestor has a shared collection or a schema. Returns true if this is
 * unknown, for example because the caller cannot read the ancestors.
 *
 * @param tenant a name
 */
export async function mayInherit (send: StreamCall, tenant: string): Promise<boolean> {
  // The cluster may have no leader.
  const query = { consistency: 'local' }
  try {
    if (!tenant.includes('/')) return false
    const { ring } = await readJson<{ ring?: true }>(send, `${tenantPath(tenant)}?${new URLSearchParams(query)}`)
    if (ring === true) return true
    for (const ancestor of ancestorsOf(tenant)) {
      const collections = readList<{ name: string, shared?: true }>(send, `${tenantPath(ancestor)}/collections`, query)
      for await (const { name, shared } of collections) {
        if (shared === true) return true
        const path = `${collectionPath({ tenant: ancestor, collection: name })}/schemas?${new URLSearchParams(query)}`
        const { schemas } = await readJson<{ schemas: unknown[] }>(send, path)
        if (schemas.length > 0) return true
      }
    }
    return false
  } catch {
    return true
  }
}

/** Returns the names of the ancestors, the parent last. */
function ancestorsOf (tenant: string): string[] {
  return [...tenant.matchAll(/\//g)].map(({ index }) => tenant.slice(0, index))
}
