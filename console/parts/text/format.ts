import { numberText } from '../../../lib/amounts.ts'

/** Formats a time in the time zone of the browser, without the time zone: 2026-12-17 18:23:03. */
export function timeText (timestamp: string): string {
  const time = new Date(timestamp)
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace('T', ' ')
}

/** Formats a time difference: 45 s, 12 min, 3 h, 5 days. */
export function ageText (seconds: number): string {
  if (seconds < 60) return `${Math.max(0, Math.round(seconds))} s`
  if (seconds < 3600) return `${Math.round(seconds / 60)} min`
  return seconds < 86_400 * 2 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`
}

/** Names the first few of many things: a, b and 7 more. */
export function listText (names: string[], count = names.length): string {
  const shown = names.slice(0, 8)
  return new Intl.ListFormat('en-GB').format(count > shown.length ? [...shown, `${numberText(count - shown.length)} more`] : shown)
}

/** Formats a duration with up to two units: 45 s, 9 min 30 s, 2 h. */
export function durationText (seconds: number): string {
  const minutes = Math.floor(seconds / 60)
  const parts = minutes < 60 ? [[minutes, 'min'], [seconds % 60, 's']] : [[Math.floor(minutes / 60), 'h'], [minutes % 60, 'min']]
  return parts.filter(([amount]) => amount !== 0).flat().join(' ') || '0 s'
}
