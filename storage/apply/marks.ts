import { hasRoom } from '../../model/fairness.ts'
import { markKinds, markLimits, noTenantId, type MarkChange, type MarkName, type MarkRecord } from '../../model/mark.ts'
import { Problem } from '../../model/problem.ts'
import { isRolling } from '../../model/proposal-record.ts'
import type { Authored, Operation, WriteCommand } from '../../model/types.ts'
import type { Catalog, TenantNode } from '../rows/catalog.ts'
import { bytesOfMark, isLeftBehind, markContentKey, markId, markRecordKey } from '../rows/marks.ts'
import type { Workspace } from './workspace.ts'

/** Limits the work of one command. This many marks make room for the largest one. */
const droppedMax = markLimits.contentBytes / markLimits.recordBytes + 1

/** @throws Problem MARK_CHANGED, MARK_LIMIT_REACHED */
export function replaceMark (workspace: Workspace, { author, attribution }: Authored, change: MarkChange): void {
  const { marks, catalog, position: { revision } } = workspace
  const { tenant, kind, ifVersion, content } = change
  const before = marks.get(change)
  if (change.deletes === true) return setMark(workspace, change, undefined)
  const version = before === undefined || isLeftBehind(before, catalog) ? 0 : before.version
  if (version !== ifVersion) throw new Problem('MARK_CHANGED', { tenant })
  const owner = attribution?.root ?? author ?? ''
  const record: MarkRecord = { tenant, kind, version: ifVersion + 1, revision, owner, contentBytes: content.length }
  if (workspace.clusterVersion >= 5) record.tenantId = catalog.tenantByName(tenant)?.id ?? noTenantId.notCreated
  const growth = bytesOfMark(record) - (before?.owner === owner ? bytesOfMark(before) : 0)
  const fits = (): boolean => growth <= 0 || hasRoom(markLimits.totalBytes, marks.bytes.useOf(owner), growth)
  if (!fits()) {
    const isUnused = (each: MarkRecord): boolean => catalog.tenant(each.tenant) === null || isLeftBehind(each, catalog)
    const unused = marks.all.filter((each) => each.owner === owner && each !== before && isUnused(each))
    for (const each of unused.sort(byAge).slice(0, droppedMax)) if (!fits()) setMark(workspace, each, undefined)
    if (!fits()) throw new Problem('MARK_LIMIT_REACHED', { limit: markLimits.totalBytes })
  }
  setMark(workspace, record, record)
  workspace.put('catalog', markContentKey(record), Buffer.from(content))
}

/** Gives each tenant that a write has created the marks that are meant for it. */
export function passMarksOn (workspace: Workspace, command: WriteCommand, branch: 'then' | 'else'): void {
  const { marks, catalog, clusterVersion } = workspace
  if (clusterVersion < 5) return
  for (const operation of command[branch] ?? []) {
    const created = operation.type === 'tenant-create' ? catalog.tenantByName(operation.tenant!) : null
    if (created === null) continue
    for (const kind of markKinds) {
      const record = marks.get({ tenant: created.name, kind })
      if (record === undefined || !isMeantFor(workspace, record, command, operation)) continue
      setMark(workspace, record, { ...record, tenantId: created.id })
    }
  }
}

/** A mark is meant for the tenant that an undo restores, and for the tenant that its own write or rollout creates. */
function isMeantFor (
  { proposals }: Workspace, record: MarkRecord, { mark, step }: WriteCommand, creation: Operation
): boolean {
  if (creation.continues?.some(({ tenant }) => tenant === record.tenantId) === true) return true
  if (mark !== undefined && markId(mark) === markId(record)) return true
  const proposal = step !== undefined && 'id' in step ? proposals.byId.get(step.id) : undefined
  if (proposal?.rollout === undefined || record.tenantId !== noTenantId.notCreated) return false
  return proposal.events[0]!.revision <= record.revision
}

/** Gives the marks of cluster version 4 their `tenantId`. */
export function assignMarks (workspace: Workspace): void {
  const { marks, catalog, proposals } = workspace
  const rolling = new Set([...proposals.active.values()].filter(isRolling).flatMap(({ tenants }) => tenants))
  for (const record of marks.all.sort(byAge)) {
    const tenant = catalog.tenantByName(record.tenant)
    let tenantId = noTenantId.unknown
    if (tenant === null && rolling.has(record.tenant)) tenantId = noTenantId.notCreated
    if (tenant !== null && hasHadNameSince(catalog, tenant, record.revision)) tenantId = tenant.id
    setMark(workspace, record, { ...record, tenantId })
  }
}

/** Also returns true if the next changes after the revision have created the tenant and its missing parents. */
function hasHadNameSince (catalog: Catalog, tenant: TenantNode, revision: number): boolean {
  const later = tenant.path.map((id) => catalog.tenantById(id)!).filter((each) => each.revision > revision)
  return later.every((each, at) => each.revision === each.id && each.id === revision + 1 + at)
}

function setMark (workspace: Workspace, name: MarkName, record: MarkRecord | undefined): void {
  const { marks } = workspace
  const before = marks.get(name)
  marks.set(name, record)
  workspace.onRollback(() => marks.set(name, before))
  if (record !== undefined) return workspace.put('catalog', markRecordKey(name), Buffer.from(JSON.stringify(record)))
  workspace.delete('catalog', markRecordKey(name))
  workspace.delete('catalog', markContentKey(name))
}

function byAge (a: MarkRecord, b: MarkRecord): number {
  return a.revision - b.revision || (markId(a) < markId(b) ? -1 : 1)
}
