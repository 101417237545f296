import { dirname } from 'node:path'
import { suiteOf } from './suites.js'

/** Some CI systems keep only the end of the output, so one long failure must not displace the others. */
const excerptLinesMax = 60
const rowsMax = 20

/** Returns the lines of a log without the checks that have passed. */
export function failureLines ({ log }) {
  return log.split('\n').filter((line) => !/^ *(ok \d|1\.\.|TAP version|$)/.test(line))
}

/** Returns the first failed checks of a file, or the end of its output if it has crashed. */
export function excerptOf (result) {
  const lines = failureLines(result)
  const first = lines.findIndex((line) => /^ *not ok /.test(line))
  return (first === -1 ? lines.slice(-excerptLinesMax) : lines.slice(first, first + excerptLinesMax)).join('\n')
}

/** Returns tables of the suites, and of the folders and files that take the most time. */
export function timingTables (results) {
  const groups = { suite: suiteOf, folder: dirname, file: (file) => file }
  return Object.entries(groups).map(([title, groupOf]) => {
    const sums = new Map()
    for (const { file, seconds, cpuSeconds } of results) {
      const sum = sums.get(groupOf(file)) ?? { seconds: 0, cpuSeconds: 0 }
      sums.set(groupOf(file), { seconds: sum.seconds + seconds, cpuSeconds: sum.cpuSeconds + cpuSeconds })
    }
    const rows = [...sums].sort(([, a], [, b]) => b.seconds - a.seconds).slice(0, rowsMax)
      .map(([name, { seconds, cpuSeconds }]) => `${seconds.toFixed(0).padStart(7)}${cpuSeconds.toFixed(0).padStart(7)}  ${name}`)
    return [`seconds    CPU  ${title}`, ...rows].join('\n')
  }).join('\n\n')
}
