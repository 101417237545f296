import { writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { runProgram } from '../children.ts'
import { costOf } from '../measure/cost.ts'
import { cpuSeconds as cpuSecondsOf } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown, times } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { startBuiltNode } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

/** The system counts CPU time in steps of 10 ms. */
const startsPerRound = 10

/** Measures the CPU time of `changewell get` and of the start of a node, beside Node.js processes that do less. */
export function command (options: SuiteOptions): Promise<void> {
  const { dist, quick } = options
  const rounds = quick ? 1 : 7
  return withDataFolder(async (folder) => {
    const node = await startBuiltNode({ dist, dataDir: join(folder, 'node') })
    const url = `http://127.0.0.1:${node.port}`
    // Variables such as NODE_EXTRA_CA_CERTS would add the same cost to each process, and so improve the ratios.
    const run = (...args: string[]): Promise<string> => runProgram(['env', '-i', process.execPath, ...args, '--url', url])
    const [empty, request, values] = ['empty.cjs', 'request.mjs', 'values.json'].map((name) => join(folder, name)) as [string, string, string]
    await writeFile(empty, '')
    await writeFile(request, `process.getBuiltinModule('http').get('${url}/livez', (response) => response.pipe(process.stdout))`)
    await writeFile(values, '{"workers":4}')
    await run(resolve(dist, 'changewell.mjs'), 'import', values, 'acme/web')
    const programs = [
      { name: 'an empty Node.js process', path: empty },
      { name: 'a script that only sends one request', path: request },
      { name: '`get` in changewell.mjs', path: resolve(dist, 'changewell.mjs') },
      { name: '`get` in the installed command', path: resolve(dist, 'app/bin.js') },
    ].map((program) => ({ ...program, samplesMs: [] as number[] }))
    for (let round = 0; round < rounds; round++) {
      for (const { path, samplesMs } of programs) {
        const { cpuSeconds } = await costOf(null, async () => {
          for (let start = 0; start < startsPerRound; start++) await run(path, 'get', 'acme/web', 'workers')
        })
        samplesMs.push(cpuSeconds * 1000 / startsPerRound)
      }
    }
    const starts = { name: 'a new node, until it has answered a request', samplesMs: await nodeStartsMs(dist, folder, rounds) }
    const emptyMs = median(programs[0]!.samplesMs)
    const rows = [...programs, starts].map(({ name, samplesMs }) => (
      [name, shown(median(samplesMs)), times(median(samplesMs) / emptyMs)]))
    await publish('command', renderMarkdown({
      title: 'The start of the command and of a node',
      introduction: [
        `Measured with \`npm run bench -- command\`, over plain HTTP. Each figure is the median of ${rounds} rounds of ${startsPerRound} commands, or of one node.`,
        renderTable([['', 'CPU time, ms', 'against an empty process'], ...rows]),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

async function nodeStartsMs (dist: string, folder: string, rounds: number): Promise<number[]> {
  const samplesMs: number[] = []
  for (let round = 0; round < rounds; round++) {
    const node = await startBuiltNode({ dist, dataDir: join(folder, `start-${round}`) })
    await (await fetch(`http://127.0.0.1:${node.port}/livez`)).text()
    samplesMs.push(await cpuSecondsOf(node.pid) * 1000)
    await node.stop()
  }
  return samplesMs
}
