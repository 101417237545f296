import { ageText, timeText } from './text/format.ts'

/** Shows a time as its distance from now: 3 min ago, in 90 days. */
export function Moment ({ time }: { time: string }) {
  const seconds = (Date.now() - Date.parse(time)) / 1000
  // The clock of the browser can be a little behind that of the node.
  return <time dateTime={time} title={timeText(time)}>{seconds < -10 ? `in ${ageText(-seconds)}` : `${ageText(seconds)} ago`}</time>
}
