import { hideUnsealed } from '../../../presentation/hide-unsealed.ts'
import type { PastChange } from '../../api/reached.ts'
import { excerptsOf } from '../compare/excerpts.ts'

/** At most three short lines, however large the values are. */
export interface BriefDifference {
  lines: { field: string, before: string | undefined, after: string | undefined }[]
  note: string
}

type Values = Pick<PastChange, 'before' | 'data' | 'inherited' | 'inheritedFrom'>

export function briefDifference ({ before: old, data, inherited, inheritedFrom }: Values): BriefDifference {
  const [before, after] = hideUnsealed(old, data ?? inherited)
  const values = [...new Set([before, after])].filter((json) => json !== undefined)
  const excerpts = excerptsOf(values)
  const [left, right] = [before === after ? undefined : before, after].map((json) => excerpts[values.indexOf(json!)])
  const notes = [
    (right ?? left)?.rest.match(/^\d+ more/)?.[0],
    before !== undefined && before === after && 'the same value',
    inheritedFrom !== undefined && `then inherits the value of ${inheritedFrom}`,
  ]
  return {
    lines: Array.from({ length: Math.max(left?.lines.length ?? 0, right?.lines.length ?? 0) }, (_, at) => ({
      field: (right?.lines[at] ?? left!.lines[at]!).field, before: left?.lines[at]?.text, after: right?.lines[at]?.text,
    })),
    note: notes.filter(Boolean).join(', '),
  }
}
