import { stderr } from 'node:process'
import { Option, type Command } from 'commander'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { inLine } from '../../../terminal/guard.ts'
import { printWarning } from '../../../terminal/print-warning.ts'
import type { ProbeOptions } from '../probe-options.ts'
import { RequestMeter } from './meter.ts'

export interface MetricsOptions extends ProbeOptions {
  metricsUrl?: string
}

const intervalMs = 2500

/** @param conflicts the options with which the command is never a canary */
export function addMetricsOption (command: Command, conflicts: string[]): Command {
  const description = 'Report the requests that the program counts in its Prometheus metrics at ' +
    'this URL. A rollout aborts if its canaries fail more of them than the other instances.'
  return command
    .addOption(new Option('--metrics-url <url>', description).conflicts(conflicts))
    .hook('preAction', assertMetricsUrl)
}

/** The error of a parser for the option would print the URL with its password. */
function assertMetricsUrl (command: Command): void {
  const { metricsUrl } = command.opts<MetricsOptions>()
  if (metricsUrl === undefined) return
  if (URL.canParse(metricsUrl) && /^https?:$/.test(new URL(metricsUrl).protocol)) return
  throw new ExplainedError('--metrics-url needs a URL such as http://127.0.0.1:8080/metrics.', 2)
}

/**
 * Scrapes `--metrics-url` during some work.
 *
 * @param work gets undefined without a URL
 */
export async function withMeter<Result> (
  { metricsUrl, ready, readyTimeout }: MetricsOptions,
  work: (meter: RequestMeter | undefined) => Promise<Result>
): Promise<Result> {
  if (metricsUrl === undefined) return await work(undefined)
  const meter = new RequestMeter({
    url: metricsUrl,
    ignoredPaths: ready === undefined ? [] : [new URL(ready).pathname],
    startMs: readyTimeout * 1000,
    onNotice (level, text) {
      if (level === 'warn') printWarning(text)
      else stderr.write(`changewell: ${inLine(text)}\n`)
    },
  })
  const ended = new AbortController()
  const timer = setInterval(() => void meter.scrape(ended.signal), intervalMs)
  try {
    return await work(meter)
  } finally {
    clearInterval(timer)
    ended.abort()
  }
}
