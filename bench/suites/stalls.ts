import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../children.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import { startChangewell } from '../servers/changewell.ts'
import { groups, type Case } from '../stalls/cases.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

/** The database writes its rows at most 100 ms after the response. */
const settleMs = 200

/** Measures how long the most expensive requests within the default limits hold the main thread. Requires Linux. */
export function stalls (options: SuiteOptions): Promise<void> {
  return withDataFolder(async (folder) => {
    const sections = []
    for (const [title, cases] of Object.entries(groups)) {
      const results = await measure(cases, options.dist, join(folder, String(sections.length)))
      sections.push({
        title,
        about: 'The requests run in this order on a new node.',
        subject: 'longest stall',
        figures: cases.map(({ title }, at) => ({
          title, unit: 'ms', better: 'lower' as const, subject: [results[at]!], baselines: [],
        })),
      })
    }
    await publish('stalls', renderMarkdown({
      title: 'Stalls of the main thread',
      introduction: [
        'Measured with `npm run bench -- stalls`. A stall is the CPU time of the main thread between two turns of the event loop, ' +
        'including garbage collection. Each request runs once, mostly before V8 has optimized its code. ' +
        '[Limits](../../docs/operating/limits.md#time-on-the-main-thread) explains the results.',
      ],
      machine: await describeMachine(folder),
      sections,
    }), options)
  })
}

/** Returns the longest stall of each case in milliseconds. */
async function measure (cases: Case[], dist: string, dataDir: string): Promise<number[]> {
  const probePort = await freePort()
  const { port, stop } = await startChangewell({
    dist, dataDir, nodeArgs: [`--import=${new URL('../stalls/probe.js', import.meta.url)}`], env: { PROBE_PORT: String(probePort) },
  })
  const longestStall = async (): Promise<number> => {
    await sleep(settleMs)
    return Number(await (await fetch(`http://127.0.0.1:${probePort}`)).text())
  }
  const results: number[] = []
  await longestStall()
  for (const { title, status, send, prepare = [] } of cases) {
    for (const step of prepare) await step(port)
    if (prepare.length > 0) await longestStall()
    const received = await send(port)
    if (received !== status) throw new Error(`${title}: expected status ${status}, but received ${received}`)
    results.push(await longestStall())
  }
  await stop()
  return results
}
