import { mkdir, rm, writeFile } from 'node:fs/promises'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { replayFeed } from '../clients/feed-replay.ts'
import type { Pair } from '../clients/pair.ts'
import { endChildren, runProgram } from '../children.ts'
import { changewellLifecycle } from '../lifecycle/changewell.ts'
import { records } from '../lifecycle/records.ts'
import type { Figure, Section } from '../measure/figure.ts'
import { describeMachine } from '../measure/machine.ts'
import { inRounds } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { dataFolder, type SuiteOptions } from './setup.ts'

type Results = Record<string, Pair>

/** The results of the client programs, with their units. */
const figures: Array<Pick<Figure, 'title' | 'unit' | 'better'> & { name: string }> = [
  { name: 'firstCopy', title: 'first copy from a node', unit: 'keys/s', better: 'higher' },
  { name: 'firstCopyPause', title: 'longest pause of the event loop meanwhile', unit: 'ms', better: 'lower' },
  { name: 'replay', title: 'first copy from a recording', unit: 'keys/s', better: 'higher' },
  { name: 'replayPause', title: 'longest pause of the event loop meanwhile', unit: 'ms', better: 'lower' },
  { name: 'copyOnDisk', title: 'start with a copy on disk', unit: 'ms', better: 'lower' },
  { name: 'copyOnDiskPause', title: 'longest pause of the event loop meanwhile', unit: 'ms', better: 'lower' },
  { name: 'reads', title: '`get` of a random key', unit: 'calls/s', better: 'higher' },
  { name: 'write', title: 'write until it can be read, p50', unit: 'ms', better: 'lower' },
]

/** Compares the client libraries with a plain map. */
export async function clients ({ dist, quick, print, records: wanted }: SuiteOptions): Promise<void> {
  const count = quick ? Math.ceil(wanted / 10) : wanted
  const rounds = quick ? 1 : 5
  const folder = await dataFolder()
  try {
    const system = changewellLifecycle(dist)
    const server = await system.start(join(folder, 'data'))
    await system.write(server, records(count))
    const url = `http://127.0.0.1:${server.port}`
    const replayUrl = await replayFeed(url, 'bench')
    const classes = join(folder, 'classes')
    await mkdir(classes)
    await runProgram(['javac', '-d', classes, '-cp', 'clients/java/src/main/java', 'bench/clients/JavaClient.java'])
    const commands: Record<string, [string, ...string[]]> = {
      'Node.js': [process.execPath, '--expose-gc', '--import=tsx', 'bench/clients/node-client.ts'],
      Java: ['java', '-cp', classes, 'JavaClient'],
    }
    let runs = 0
    const run = async (command: [string, ...string[]], ...args: string[]): Promise<Results> => {
      const copy = join(folder, `copy-${++runs}`)
      await mkdir(copy)
      return JSON.parse(await runProgram([...command, copy, ...args])) as Results
    }
    const measurements = Object.entries(commands).map(([name, command]) => ({
      name,
      async measure (): Promise<Results> {
        const { firstCopy, firstCopyPause } = await run(command, replayUrl, 'first-copy')
        const pause = firstCopyPause === undefined ? {} : { replayPause: firstCopyPause }
        return { ...await run(command, url), replay: firstCopy!, ...pause }
      },
    }))
    const samples = await inRounds(measurements, rounds)
    const page = renderMarkdown({
      title: 'Client libraries',
      introduction: [
        `Measured with \`npm run bench -- clients\` ([how to read the results](../../docs/operating/benchmarks.md)): ${shown(count)} keys of ` +
        `200 bytes. Values are medians of ${rounds} rounds. Above 1×, the client is better than a program that fills a plain map. The load ` +
        `average of the machine was ${shown(loadavg()[2]!)}.`,
      ],
      machine: await describeMachine(folder),
      sections: [...samples].map(([name, results]) => sectionOf(name, results)),
    })
    print(page)
    if (quick) return
    await mkdir('bench/results', { recursive: true })
    await writeFile('bench/results/clients.md', page)
    print('written to bench/results/clients.md')
  } finally {
    await endChildren()
    await rm(folder, { recursive: true, force: true })
  }
}

function sectionOf (name: string, results: Results[]): Section {
  const measured = figures.filter((figure) => results[0]![figure.name] !== undefined)
  return {
    title: name,
    subject: 'client',
    about: 'The plain program reads the same feed or a file with the same data, and fills a map. For writes, it only waits for the ' +
      'response of the node. Copies are measured in a new process, and writes after 2,000 earlier writes. While the node ' +
      'sends a copy, it uses more than one core. Replaying a recorded response leaves all cores to the client.',
    figures: measured.map(({ name, ...figure }) => ({
      ...figure,
      subject: results.map((result) => result[name]![0]),
      baselines: [{ name: 'plain map', values: results.map((result) => result[name]![1]) }],
    })),
  }
}
