/* The messages of `watch --writes`. See docs/operating/notifications.md. */
import { countText } from '../../../../lib/amounts.ts'
import { escapeLine } from '../../../../lib/escape-controls.ts'
import { RawJson } from '../../../../model/json/raw-json.ts'
import { isSealed } from '../../../../model/sealed/format.ts'
import { toJsonText } from '../../../api/raw-json.ts'
import { startOf } from '../../../terminal/value-differences.ts'
import { changeLine, type LineChange } from '../../../writes/change-line.ts'

export interface Notice {
  /** `write`, `missed`, `failing`, `frozen`, `unfrozen`, `left-out`, `agreed`, or the type of an event. */
  type: string
  /** Stays the same if the notice is delivered again. */
  id: string
  timestamp: string
  /** The first lines of the summary. */
  lines: string[]
  /** A page of the console, such as `proposals/17`. */
  page: string
  /** More members of the JSON object. */
  fields: object
  /** At most `changesMax`. */
  changes: LineChange[]
  changeCount: number
  /** True if the summary omits the changes, because an earlier notice has listed them. */
  isBrief?: boolean
  /** The summary has these lines instead of the changes. */
  changeLines?: string[] | undefined
}

export const changesMax = 50
const valueBytesMax = 4096

/** With these limits, a summary has fewer than 3,000 characters, and fits into one text block of Slack. */
const summaryChangesMax = 8
const summaryLinesMax = 11
const lineCharactersMax = 260

export function missedNotice (reason: string): Notice {
  return {
    type: 'missed',
    id: `missed-${crypto.randomUUID()}`,
    timestamp: new Date().toISOString(),
    lines: [`Messages can be missing: ${reason}`],
    page: 'changes',
    fields: { reason },
    changes: [],
    changeCount: 0,
  }
}

/** Returns plain text. No name, value or message can start a line of its own. */
export function summaryOf ({ lines, changes, changeCount, isBrief, changeLines }: Notice): string {
  const listedMax = Math.min(summaryChangesMax, summaryLinesMax - lines.length)
  const listed = changeLines?.slice(0, listedMax) ?? changes.slice(0, listedMax).map(changeLine)
  const unlisted = (changeLines?.length ?? changeCount) - listed.length
  if (unlisted > 0) listed.push(`and ${countText(unlisted, 'more change')}`)
  return [...lines.map(escapeLine), ...isBrief ? [] : listed].map(shortened).join('\n')
}

export function linkOf ({ page }: Notice, consoleUrl: string): string {
  return `${consoleUrl.replace(/\/+$/, '')}/#/${page}`
}

/** Returns one line of JSON, in which numbers keep all digits. Programs read it, so only its summary hides secrets. */
export function jsonOf (notice: Notice, consoleUrl: string): string {
  const { type, id, timestamp, fields, changeCount } = notice
  const changes = new RawJson(Buffer.from(`[${notice.changes.map(changeJson).join()}]`))
  const [summary, link] = [summaryOf(notice), linkOf(notice, consoleUrl)]
  return toJsonText({ type, id, timestamp, summary, link, ...fields, changeCount, changes })
}

function changeJson (change: LineChange): string {
  const { type, tenant, collection, key, from, inheritedFrom, ttlSeconds, lease, expired, beforeUnknown } = change
  const fields = { type, tenant, collection, key, from, inheritedFrom, ttlSeconds, lease, expired, beforeUnknown }
  const values = (['inherited', 'before', 'data'] as const).map((name) => valueMember(name, change[name]))
  return toJsonText({ ...fields, ...Object.fromEntries(values) })
}

/** A description has another name than a value, so that no program confuses the two. */
function valueMember (name: string, value: RawJson | undefined): [string, unknown] {
  const isDescribed = value !== undefined && (isSealed(value.bytes) || value.bytes.length > valueBytesMax)
  return isDescribed ? [`${name}Text`, shortened(startOf(value.bytes.toString()))] : [name, value]
}

function shortened (line: string): string {
  const start = line.length <= lineCharactersMax ? line : `${line.slice(0, lineCharactersMax - 1)}…`
  // A cut can split a character, and strict JSON parsers reject the remaining half.
  return start.replace(/\p{Surrogate}/gu, '')
}
