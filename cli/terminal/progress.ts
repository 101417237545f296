import { stderr } from 'node:process'
import { control } from './guard.ts'
import { bytesText, numberText } from '../../lib/amounts.ts'

/** Minimum interval between updates of the terminal. */
const drawMs = 100

const barWidth = 30

const clearRestOfLine = '\x1b[0K'

export interface Task {
  /** A verb, such as `loading`. */
  label: string
  /** `bytes`, or a plural noun for the counted items. */
  unit: string
  /** Null if the total is unknown. */
  total: number | null
}

/**
 * Runs a task and shows its progress on standard error. Shows nothing if standard error is not a terminal.
 *
 * @param run gets a function that sets how much of the total is done
 */
export async function withProgress<T> (task: Task, run: (update: (done: number) => void) => Promise<T>): Promise<T> {
  if (!stderr.isTTY) return await run(() => {})
  const startedAt = performance.now()
  let drawnAt = -Infinity
  let done = 0
  function draw (): void {
    drawnAt = performance.now()
    const text = describe(task, done, (drawnAt - startedAt) / 1000)
    // The terminal would wrap a longer line, and the next update would replace only its last part.
    stderr.write(control('\r') + text.slice(0, stderr.columns - 1) + control(clearRestOfLine))
  }
  try {
    return await run((value) => {
      done = value
      if (performance.now() - drawnAt >= drawMs) draw()
    })
  } finally {
    draw()
    stderr.write('\n')
  }
}

function describe ({ label, unit, total }: Task, done: number, seconds: number): string {
  const perSecond = done / Math.max(seconds, 0.001)
  const start = label.padEnd(10)
  const amount = unit === 'bytes' ? bytesText : numberText
  const items = unit === 'bytes' ? '' : ` ${unit}`
  const rate = `${amount(perSecond)}${items}/s`
  if (total === null) return `${start}${amount(done)}${items}, ${rate}`
  const fraction = total === 0 ? 1 : Math.min(done / total, 1)
  const filled = Math.round(fraction * barWidth)
  const bar = '█'.repeat(filled) + '░'.repeat(barWidth - filled)
  const left = done === 0 || fraction === 1 ? '' : `, ${duration((total - done) / perSecond)} left`
  return `${start}${bar} ${Math.floor(fraction * 100)} %  ${amount(done)} of ${amount(total)}${items}, ${rate}${left}`
}

/** Formats a duration, such as `1:05` or `2:01:05`. */
function duration (seconds: number): string {
  const whole = Math.ceil(seconds)
  const parts = [Math.floor(whole / 3600), Math.floor(whole / 60) % 60, whole % 60]
  return (parts[0] === 0 ? parts.slice(1) : parts).map((part, index) => index === 0 ? part : String(part).padStart(2, '0')).join(':')
}
