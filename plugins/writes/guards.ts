/* The part of the receiving node in protections and freezes. The state machine enforces them. */
import type { FastifyInstance } from 'fastify'
import { parentOf } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { refusalOf } from '../../model/protection.ts'
import type { Operation, WriteDraft } from '../../model/types.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { Guards, isHeldByName } from '../../storage/rows/guards.ts'
import type { Access } from '../auth/callers/caller.ts'
import type { WriteRequest } from './write-request.ts'

/** Sets `repair` and `isBlind`, which change how protections and freezes treat the write. */
export function addGuardFlags (
  draft: WriteDraft, write: WriteRequest, isEmergency: boolean, access: Access, catalog: Catalog
): void {
  const passesGuards = (isEmergency || write.isRepair) && !write.isProposed
  if (passesGuards) draft.repair = { aborts: [] }
  if (!access.seesAll && isBlind(access, draft, catalog)) draft.isBlind = true
}

/**
 * Checks both branches of a write that gets an early response, because a program takes the status
 * 202 for success.
 *
 * @throws Problem STAGES_REQUIRED, TENANT_FROZEN
 */
export async function assertUnguarded (
  { database }: FastifyInstance, draft: WriteDraft
): Promise<void> {
  const guards = Guards.of(database.settings)
  if (guards === null) return
  const isConcerned = ({ tenant = '' }: Operation): boolean => {
    const { catalog } = database
    const node = catalog.tenant(tenant) ?? catalog.tenantByName(parentOf(tenant))
    return node !== null && guards.concerns(catalog, node)
  }
  for (const then of [draft.then, draft.else ?? []]) {
    if (!then.some(isConcerned)) continue
    const refusal = refusalOf(await database.reachOf({ ...draft, then }))
    if (refusal !== null) throw refusal
  }
}

/**
 * The entry of a tenant that was deleted and created again knows only its name, which a rename
 * would change. Since cluster version 5, the state machine renames the entry.
 */
export async function rebindGuards ({ database, raft }: FastifyInstance): Promise<void> {
  if (database.clusterVersion >= 5) return
  await raft.readBarrier()
  const { catalog, settings: { protections = [], freezes = [] } } = database
  if (![...protections, ...freezes].some((entry) => isHeldByName(catalog, entry))) return
  const outcome = await raft.propose({ kind: 'guard', tenant: '', change: { action: 'rebind' } })
  if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
}

/** See `WriteCommand.isBlind`. */
function isBlind (access: Access, draft: WriteDraft, catalog: Catalog): boolean {
  const { then, else: otherwise = [] } = draft
  let checked: string | undefined
  const isHidden = ({ tenant }: Operation): boolean => {
    if (tenant === undefined || tenant === checked) return false
    checked = tenant
    return !access.can('read', catalog.tenant(tenant)?.name ?? tenant)
  }
  return then.some(isHidden) || otherwise.some(isHidden)
}
