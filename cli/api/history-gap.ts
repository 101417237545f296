import type { ChangePage, Tenant, TenantPage } from '../../presentation/responses.ts'
import { RejectedError, type StreamCall } from './call.ts'
import { tenantPath } from './paths.ts'
import { inheriting } from './inheritance.ts'
import { openSnapshot } from './subtree.ts'
import { readJson } from './raw-json.ts'
import { readDumpLines } from './read-dump.ts'

/** The changes that a feed selects. */
export interface Scope {
  /** Id of the tenant. */
  tenant: string
  collection?: string
  descendants: boolean
  inherits: boolean
}

/** Revisions that the history has lost. */
export interface Gap {
  /** The last revision before the gap. */
  since: number
  /** The last revision in the gap. */
  until: number
  /** Number of descendants at `since`, if it is known. */
  children: number | undefined
}

/** Returns the parameters of `GET /changes`, except `inherit`. */
export function queryOf ({ tenant, collection, descendants }: Scope): string {
  return String(new URLSearchParams({ tenant, ...(collection !== undefined && { collection }), ...(descendants && { descendants: 'true' }) }))
}

/** Returns the number of descendants at a revision. Returns undefined if it has changed, or exceeds one page. */
export async function countChildren (send: StreamCall, scope: Scope, revision: number): Promise<number | undefined> {
  const atLeast: StreamCall = (method, path) => send(method, path, { 'changewell-min-revision': revision })
  const { tenants, next } = await readJson<TenantPage>(atLeast, `/tenants?parent=${scope.tenant}&limit=1000`)
  const { changes, atEnd } = await readJson<ChangePage>(send, `/changes?${queryOf(scope)}&since=${revision}&limit=1`)
  return next === null && atEnd && changes.length === 0 ? tenants.length : undefined
}

/**
 * Returns true if the scope had no change in a gap (docs/decisions/0063). The only change that leaves no trace is a
 * descendant that was created and deleted in the gap.
 *
 * @throws RejectedError REVISION_TRIMMED if the gap has grown; ExplainedError if no node responds
 */
export async function isEmptyGap (send: StreamCall, scope: Scope, gap: Gap): Promise<boolean> {
  if (scope.descendants && gap.children === undefined) return false
  try {
    const tenants = await unchangedTenants(send, scope, gap).catch(async (error: unknown) => {
      if (!(error instanceof RejectedError) || error.code !== 'REVISION_TRIMMED') throw error
      // The gap ends inside a write. The state after this write serves as well, unless its rest concerns the scope.
      const { oldest } = error.cause.details as { oldest: number }
      const next = await nextChange(send, scope, gap.until).catch(() => { throw error })
      return next > oldest ? await unchangedTenants(send, scope, { ...gap, until: oldest }) : null
    })
    if (tenants === null || (scope.descendants && tenants.length - 1 !== gap.children)) return false
    // The feed of a tenant fails if it has lost a deletion, an event, or a change of schemas or sharing.
    for (const tenant of [...tenants, ...scope.inherits ? await ancestorsOf(send, scope.tenant) : []]) {
      await readJson(send, `${tenantPath(tenant)}/changes?since=${gap.since}&limit=1`)
    }
    return true
  } catch (error) {
    const isRefusal = error instanceof RejectedError && error.problem.status! < 500 && error.problem.status !== 429
    if (isRefusal && error.code !== 'REVISION_TRIMMED') return false
    throw error
  }
}

/** Reads the state at the end of a gap. Returns the ids of its tenants, or null if a part is from the gap. */
async function unchangedTenants (send: StreamCall, scope: Scope, { since, until }: Gap): Promise<string[] | null> {
  const body = await openSnapshot(inheriting(send, !scope.inherits), scope, { revision: String(until) })
  try {
    const tenants: string[] = []
    let top: string | undefined
    for await (const { kind, content } of readDumpLines(body, 'the response')) {
      const line = JSON.parse(content.toString()) as { id: string, name: string, tenant: string, revision: number }
      if (kind === 'dump') {
        if (line.revision !== until) return null
        continue
      }
      const tenant = kind === 'tenant' ? line.name : line.tenant
      top ??= tenant
      if (tenant !== top && !scope.descendants) continue
      if (line.revision > since) return null
      if (kind === 'tenant') tenants.push(line.id)
    }
    return tenants
  } finally {
    body.destroy()
  }
}

/** Returns the first revision after `since` that can be a change of the scope. */
async function nextChange (send: StreamCall, scope: Scope, since: number): Promise<number> {
  const path = `/changes?${queryOf(scope)}&since=${since}&limit=1`
  const { changes, lastRevision } = await readJson<ChangePage>(inheriting(send, !scope.inherits), path)
  return changes[0]?.revision ?? lastRevision + 1
}

async function ancestorsOf (send: StreamCall, tenant: string): Promise<string[]> {
  const { name } = await readJson<Tenant>(send, tenantPath(tenant))
  return [...name.matchAll(/\//g)].map(({ index }) => name.slice(0, index))
}
