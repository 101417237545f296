import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { startChild, waitForLine } from '../children.ts'
import { requestBytes } from '../load-generator/request.ts'
import { cpuSeconds, kernelSeconds } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { inRounds, type Measurement } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { publish } from '../report/publish.ts'
import { startChangewell } from '../servers/changewell.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

/** The lower limit for Node.js: a server that only copies each PUT request to all readers. */
const plainServer = `
const readers = []
const server = require('node:net').createServer({ noDelay: true }, (socket) => socket.on('error', () => {}).on('data', (chunk) => {
  if (chunk.includes('GET')) readers.push(socket)
  else for (const reader of readers) reader.write(chunk)
  socket.write('progress')
})).listen(0, '127.0.0.1', () => console.log('port ' + server.address().port))`

const units = ['ms until the last reader has the change', 'CPU µs per stream', 'CPU µs per stream in the kernel'] as const
const writesPerRound = 10

/** Measures how long a node needs to send one change to many streams. */
export function fanOut (options: SuiteOptions): Promise<void> {
  const { dist, quick } = options
  const count = quick ? 500 : 10_000
  return withDataFolder(async (folder) => {
    const node = await startChangewell({ dist, dataDir: join(folder, 'node') })
    const child = startChild(process.execPath, ['-e', plainServer])
    const plain = { name: 'plain sockets', pid: child.pid!, port: Number((await waitForLine(child, /port (\d+)/))[1]) }
    const write = node.put('fan-out', value)
    const samples: number[][][] = []
    // One server at a time, because a process often cannot open 20,000 connections.
    for (const server of [node, plain]) {
      const sockets: Socket[] = []
      try {
        const measurement = await openStreams(server, count, write, sockets)
        await measurement.measure()
        samples.push(...(await inRounds([measurement], quick ? 2 : 7)).values())
      } finally {
        for (const socket of sockets) socket.destroy()
      }
    }
    await publish('fan-out', renderMarkdown({
      title: 'Fan-out',
      introduction: ['Measured with `npm run bench -- fan-out` ([how to read the results](../../docs/operating/benchmarks.md)).'],
      machine: await describeMachine(folder),
      sections: [{
        title: 'One change for many streams',
        about: 'The streams have no filter. "Plain sockets" is a Node.js server that only writes the same bytes to each connection. ' +
          'One process reads all streams. On loopback, the kernel time of the server includes the delivery to the reader.',
        figures: units.map((unit, at) => ({
          title: `${count.toLocaleString('en')} streams`,
          unit,
          better: 'lower',
          subject: samples[0]!.map((sample) => sample[at]!),
          baselines: [{ name: plain.name, values: samples[1]!.map((sample) => sample[at]!) }],
        })),
      }],
    }), options)
  })
}

/** @param sockets receives all connections, which the caller must close */
async function openStreams (
  { name, pid, port }: { name: string, pid: number, port: number }, count: number, write: Buffer, sockets: Socket[]
): Promise<Measurement<number[]>> {
  let [missing, onDelivered] = [0, (): void => {}]
  const marker = Buffer.from('fan-out')
  const request = requestBytes('GET', '/changes?since=now', { headers: { accept: 'application/x-ndjson' } })
  while (sockets.length < count) {
    const socket = connect(port, '127.0.0.1')
    sockets.push(socket)
    socket.write(request)
    await once(socket, 'data')
    socket.on('data', (chunk: Buffer) => { if (chunk.includes(marker) && --missing === 0) onDelivered() })
  }
  const writer = connect(port, '127.0.0.1').setNoDelay().resume()
  sockets.push(writer)
  const counters = async (): Promise<number[]> => (
    [performance.now(), await cpuSeconds(pid) * 1e6 / count, await kernelSeconds(pid) * 1e6 / count])
  return {
    name,
    async measure () {
      const before = await counters()
      for (let left = writesPerRound; left > 0; left--) {
        missing = count
        writer.write(write)
        await new Promise<void>((resolve) => { onDelivered = resolve })
      }
      return (await counters()).map((after, at) => (after - before[at]!) / writesPerRound)
    },
  }
}
