import { Ledger } from '../../cli/commands/agent/requests/ledger.ts'
import { Page, type Reading } from '../../cli/commands/agent/requests/page.ts'
import { ProbePaths } from '../../cli/commands/agent/requests/probe-paths.ts'
import { TextFormatReader } from '../../cli/commands/agent/requests/text-format.ts'
import type { RequestCounts } from '../../model/requests.ts'

export function counts (total: number, failed = 0, refused = 0, slow = 0): RequestCounts {
  return { total, failed, refused, slow }
}

/** Returns a page with a counter for each status. */
export function counters (byStatus: Record<number, number>, startTime?: number): string {
  const lines = Object.entries(byStatus).map(([code, count]) => `http_requests_total{code="${code}"} ${count}\n`)
  return `${startTime === undefined ? '' : `process_start_time_seconds ${startTime}\n`}${lines.join('')}`
}

/** @param buckets the cumulative counts by limit, without `+Inf` */
export function histogram (name: string, labels: string, count: number, buckets: Record<string, number>): string {
  const lines = Object.entries({ ...buckets, '+Inf': count }).map(([le, within]) => `${name}_bucket{${labels},le="${le}"} ${within}\n`)
  return `${lines.join('')}${name}_sum{${labels}} 0.5\n${name}_count{${labels}} ${count}\n`
}

export function readingOf (text: string, { probes = [] as string[], chunkBytes = 65_536 } = {}): Reading {
  const page = new Page(new ProbePaths(probes))
  const reader = new TextFormatReader(page)
  const bytes = Buffer.from(text)
  for (let i = 0; i < bytes.length; i += chunkBytes) reader.write(bytes.subarray(i, i + chunkBytes))
  reader.end()
  return page.reading()
}

export function countsOf (...args: Parameters<typeof readingOf>): RequestCounts {
  const ledger = new Ledger()
  ledger.add(readingOf(...args), 0)
  return ledger.counts
}
