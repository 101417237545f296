import { stdout } from 'node:process'
import { count } from '../../lib/amounts.ts'

const minuteMs = 60_000
const daySeconds = 86_400

/** No time zone changes its offset by more than this. */
const clockChangeMs = 3 * 60 * minuteMs

/**
 * Formats the time of a change, so that `--at` selects the state after this change. A terminal shows the local time.
 * If standard output is not a terminal, the result is the original text.
 *
 * @param time ISO 8601
 */
export function timeText (time: string): string {
  return stdout.isTTY ? localTime(new Date(time)) : time
}

/** Like `timeText`, but a terminal shows a relative time, such as `3 minutes ago`, for up to a day. */
export function ageText (time: string): string {
  return stdout.isTTY ? relativeTime(new Date(time), new Date()) : time
}

/** Returns a text such as `2026-12-16 18:23:05.120`. Adds the UTC offset near a change of the clocks. */
export function localTime (time: Date): string {
  const offsetAfter = (ms: number): number => -new Date(time.getTime() + ms).getTimezoneOffset()
  const offset = offsetAfter(0)
  const text = new Date(time.getTime() + offset * minuteMs).toISOString().slice(0, -1).replace('T', ' ')
  if (offsetAfter(-clockChangeMs) === offsetAfter(clockChangeMs)) return text
  return `${text}${offset < 0 ? '-' : '+'}${new Date(Math.abs(offset) * minuteMs).toISOString().slice(11, 16)}`
}

export function relativeTime (time: Date, now: Date): string {
  const seconds = Math.max(0, Math.floor((now.getTime() - time.getTime()) / 1000))
  if (seconds >= daySeconds) return localTime(time)
  if (seconds >= 3600) return `${count(Math.floor(seconds / 3600), 'hour')} ago`
  if (seconds >= 60) return `${count(Math.floor(seconds / 60), 'minute')} ago`
  return `${count(seconds, 'second')} ago`
}

const units = [['d', daySeconds], ['h', 3600], ['m', 60], ['s', 1]] as const

/** Formats whole seconds with the two largest units, rounded down: `30m`, `1h 29m`. */
export function durationText (seconds: number): string {
  const first = units.findIndex(([, size]) => size <= seconds)
  if (first === -1) return '0s'
  const [[unit, size], [nextUnit, nextSize] = ['', Infinity]] = units.slice(first) as [typeof units[number], typeof units[number]?]
  const rest = Math.floor(seconds % size / nextSize)
  return `${Math.floor(seconds / size)}${unit}${rest === 0 ? '' : ` ${rest}${nextUnit}`}`
}
