import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { keys, value, withDataFolder, type SuiteOptions } from './setup.ts'

/** The first and the last write of each measurement. */
const ranges = [[1, 1], [2, 10], [11, 100], [101, 1000], [1001, 3000]] as const

/** Compares the first writes of a new process with writes of a process whose code is fully compiled. */
export function coldStart (options: SuiteOptions): Promise<void> {
  const { dist, quick } = options
  return withDataFolder(async (folder) => {
    const writeWarm = writerOf(await startChangewell({ dist, dataDir: join(folder, 'warm') }))
    await writeWarm(quick ? 2000 : 30_000)
    const rounds: Array<{ cold: Cost[], warm: Cost }> = []
    for (let round = 0; round < (quick ? 1 : 5); round++) {
      const server = await startChangewell({ dist, dataDir: join(folder, 'cold') })
      const write = writerOf(server)
      const cold: Cost[] = []
      for (const [first, last] of ranges) cold.push(await write(last - first + 1))
      await server.stop()
      rounds.push({ cold, warm: await writeWarm(1000) })
    }
    const figures = (['ms per write', 'CPU µs per write'] as const).flatMap((unit) => ranges.flatMap(([first, last], at) => (
      // The system reports CPU time in steps of 10 ms.
      unit !== 'ms per write' && last < 100
        ? []
        : [{
            title: first === last ? `write ${first}` : `writes ${first} to ${last}`,
            unit,
            better: 'lower' as const,
            isCharted: false,
            subject: rounds.map(({ cold }) => cold[at]![unit]),
            baselines: [{ name: 'warm node', values: rounds.map(({ warm }) => warm[unit]) }],
          }])))
    await publish('cold-start', renderMarkdown({
      title: 'Cold start',
      introduction: ['Measured with `npm run bench -- cold-start` ([how to read the results](../../docs/operating/benchmarks.md)).'],
      machine: await describeMachine(folder),
      sections: [{
        title: 'The first puts after a start',
        about: 'One client writes one key at a time. Before the first put, the node has handled two requests that create the tenant and the collection.',
        subject: 'new process',
        figures,
      }],
    }), options)
  })
}

type Cost = Record<'ms per write' | 'CPU µs per write', number>

/** Returns a function that sends writes, one at a time, over the same connection. */
function writerOf ({ port, pid, put }: BenchServer): (count: number) => Promise<Cost> {
  const socket = connect(port, '127.0.0.1').setNoDelay()
  let sent = 0
  return async (count) => {
    const [cpu, start] = [await cpuSeconds(pid), performance.now()]
    for (let left = count; left > 0; left--) {
      socket.write(put(keys[sent++ % keys.length]!, value))
      const response = String((await once(socket, 'data'))[0])
      if (!response.startsWith('HTTP/1.1 20')) throw new Error(`a write failed: ${response}`)
    }
    return { 'ms per write': (performance.now() - start) / count, 'CPU µs per write': (await cpuSeconds(pid) - cpu) / count * 1e6 }
  }
}
