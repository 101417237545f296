import type { TestNode } from './node.ts'

/** Adds leases to the memory of a node. Granting this many one by one would take a minute. */
export function fillLeases (node: TestNode, count: number, holder?: string): void {
  const { leases } = node.app.database
  for (let left = count; left > 0; left--) {
    const id = leases.byId.size.toString(16).padStart(16, '0')
    leases.set(id, { id, ttlSeconds: 86_400, term: 1, ...(holder !== undefined && { holder }) })
  }
}
