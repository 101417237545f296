import { hasRoom } from '../../model/fairness.ts'
import { markLimits, type MarkChange, type MarkName, type MarkRecord } from '../../model/mark.ts'
import { Problem } from '../../model/problem.ts'
import type { Authored } from '../../model/types.ts'
import { bytesOfMark, markContentKey, markId, markRecordKey } from '../rows/marks.ts'
import type { Workspace } from './workspace.ts'

/** Limits the work of one command. This many marks make room for the largest one. */
const droppedMax = markLimits.contentBytes / markLimits.recordBytes + 1

/** @throws Problem MARK_CHANGED, MARK_LIMIT_REACHED */
export function replaceMark (workspace: Workspace, { author, attribution }: Authored, change: MarkChange): void {
  const { marks, catalog, position: { revision } } = workspace
  const { tenant, kind, ifVersion, content } = change
  const before = marks.get(change)
  if ((before?.version ?? 0) !== ifVersion) throw new Problem('MARK_CHANGED', { tenant })
  const owner = attribution?.root ?? author ?? ''
  const record: MarkRecord = { tenant, kind, version: ifVersion + 1, revision, owner, contentBytes: content.length }
  const growth = bytesOfMark(record) - (before?.owner === owner ? bytesOfMark(before) : 0)
  const fits = (): boolean => growth <= 0 || hasRoom(markLimits.totalBytes, marks.bytes.useOf(owner), growth)
  if (!fits()) {
    const unused = marks.all
      .filter((each) => each.owner === owner && each !== before && catalog.tenant(each.tenant) === null)
    for (const each of unused.sort(byAge).slice(0, droppedMax)) if (!fits()) setMark(workspace, each, undefined)
    if (!fits()) throw new Problem('MARK_LIMIT_REACHED', { limit: markLimits.totalBytes })
  }
  setMark(workspace, record, record)
  workspace.put('catalog', markContentKey(record), Buffer.from(content))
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
