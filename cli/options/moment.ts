import { createRequire } from 'node:module'
import type { ParsedComponents } from 'chrono-node'
import { InvalidArgumentError, Option } from 'commander'
import { instantsOf } from '../../lib/local-time.ts'
import type { Moment } from '../api/subtree.ts'

const require = createRequire(import.meta.url)

/** The times that commands print. */
const exactTime = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d\.\d{3}/

/** India, Ireland and Israel share one abbreviation. China, Cuba and North America share the other. */
const ambiguousZone = /\b(IST|CST)\b/i

const dayMs = 86_400_000
const unitMs: Record<string, number> = { s: 1000, m: 60_000, h: 3_600_000, d: dayMs }

/** @param flags the option and its value, such as `--at <time>` */
export function momentOption (flags: string, description: string): Option {
  return new Option(flags, `${description}, such as 1042, 14:00, "2 hours ago" or 2026-12-16T14:00Z`)
    .argParser((text) => parseMoment(text, new Date()))
}

/** @throws InvalidArgumentError */
export function parseMoment (text: string, now: Date): Moment {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return { revision: text }
  const [, number, unit = ''] = /^(\d{1,5})([smhd])$/.exec(text) ?? []
  if (number !== undefined) return { at: new Date(now.getTime() - Number(number) * unitMs[unit]!).toISOString() }
  // This package has dozens of modules, and most commands parse no time.
  const { parse } = require('chrono-node/en') as typeof import('chrono-node/en')
  // After a space, the package would read a negative offset as the end of a period.
  const words = text.trim().replace(/^(\d{4}-\d\d-\d\d) (?=\d\d:[\d:.]+-\d\d:\d\d$)/, '$1T')
  const [found] = parse(words, now)
  // The package also finds periods, such as "9:00 to 10:00".
  if (found === undefined || found.text !== words || found.end != null) {
    throw new InvalidArgumentError('Write a time, such as 14:00, "yesterday 9:30" or 2026-12-16T14:00Z, or a revision.')
  }
  const { start } = found
  const tags = start.tags()
  // The package would guess an hour: noon for a date, 6:00 for "morning". Only a distance keeps the current time.
  const isDistance = start.isCertain('hour')
    ? tags.has('result/relativeDateAndTime') || tags.has('casualReference/now')
    : /^(yesterday|tomorrow)$/i.test(words) || tags.has('result/relativeDate')
  if (!start.isCertain('hour') && !isDistance) throw new InvalidArgumentError(`Add a time, such as "${words} 14:00".`)
  const zone = zoneOf(words, start, now)
  // In another zone, today can be another day.
  const clock = zone === null ? start : parse(words, { instant: now, timezone: zone })[0]!.start
  const time = isDistance ? found.date() : latestInstant(clock, zone, now)
  if (ambiguousZone.test(words) && zone !== -time.getTimezoneOffset()) {
    throw new InvalidArgumentError('Several time zones have this name. Write the offset instead, such as +0530.')
  }
  // The clock of the cluster can be ahead of this one.
  if (time > now && !exactTime.test(words)) throw new InvalidArgumentError(`${time.toISOString()} is in the future.`)
  return { at: time.toISOString() }
}

/** Returns the offset from UTC that the text names, in minutes, or null. */
function zoneOf (words: string, start: ParsedComponents, now: Date): number | null {
  if (!start.isCertain('timezoneOffset')) return null
  const offset = start.get('timezoneOffset')!
  // For "2 days ago 9:00", the package adds the offset of today.
  const isAdded = start.tags().has('result/relativeDate') && offset === -now.getTimezoneOffset() &&
    !/(\b[A-Z]{2,3}T|UTC|Z|[+-]\d\d(:?\d\d)?)$/.test(words)
  return isAdded ? null : offset
}

/** Without a date, the time is the last one before now. */
function latestInstant (clock: ParsedComponents, zone: number | null, now: Date): Date {
  const [year, month, ...rest] = (['year', 'month', 'day', 'hour', 'minute', 'second', 'millisecond'] as const)
    .map((unit) => clock.get(unit) ?? 0)
  let clockMs = Date.UTC(year!, month! - 1, ...rest)
  const instantsAt = (ms: number): Date[] => zone === null ? instantsOf(ms) : [new Date(ms - zone * 60_000)]
  const isAhead = (instantsAt(clockMs)[0]?.getTime() ?? clockMs + now.getTimezoneOffset() * 60_000) > now.getTime()
  if (isAhead && !clock.isCertain('day')) clockMs -= dayMs * (clock.isCertain('weekday') ? 7 : 1)
  const [first, second] = instantsAt(clockMs)
  if (first === undefined) throw new InvalidArgumentError('A change of the clocks has skipped this time. Choose another time.')
  if (second === undefined || second > now) return first
  throw new InvalidArgumentError(`A change of the clocks has repeated this time. Write ${first.toISOString()} or ${second.toISOString()}.`)
}
