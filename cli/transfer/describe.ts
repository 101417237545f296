import { RawJson } from '../../model/json/raw-json.ts'
import { describeDifference } from '../terminal/difference.ts'
import { shownInPlan } from '../terminal/hide-secrets.ts'
import { creationsOf, targetOf } from './changes.ts'
import type { Change } from '../api/change.ts'
import type { CurrentValues } from './compare-with-cluster.ts'
import type { Comparison } from './comparison.ts'

/** Lists the names of the differences, one on each line. */
export function listDifferences (comparison: Comparison): string {
  return [
    ...creationsOf(comparison).map((change) => `+ ${targetOf(change)}\n`),
    ...[...comparison.differences()].map((key) => `${key.revision === 0 ? '+' : '~'} ${targetOf(key)}\n`),
    ...comparison.removals.map((key) => `- ${targetOf(key)}\n`),
  ].join('')
}

/** Describes changes with their values. */
export function describeChanges (changes: Change[], current: CurrentValues): string {
  return changes.map((change) => {
    const name = targetOf(change)
    if (change.type === 'delete') return describeDifference({ name, type: 'removed' })
    if (change.type !== 'put') return describeDifference({ name: `${name}/`, type: 'added' })
    const [old, wanted] = [current.get(change.ifRevision!), change.data].map((json) => json && new RawJson(json))
    const { before, after } = shownInPlan({ key: change.key, before: old, after: wanted })
    if (change.ifRevision === 0) return describeDifference({ name, type: 'added', after })
    return before === undefined ? `~ ${name}\n` : describeDifference({ name, type: 'changed', before, after })
  }).join('')
}
