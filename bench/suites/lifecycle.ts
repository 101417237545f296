import { mkdir, rm, stat, writeFile } from 'node:fs/promises'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { endChildren } from '../children.ts'
import { changewellLifecycle, changewellLoad, writeDump } from '../lifecycle/changewell.ts'
import { compressionOf } from '../lifecycle/compression.ts'
import { etcdLifecycle } from '../lifecycle/etcd.ts'
import { recordBytes, records } from '../lifecycle/records.ts'
import { LifecycleRun } from '../lifecycle/run.ts'
import type { Cost } from '../measure/cost.ts'
import type { Figure, Section } from '../measure/figure.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { inRounds } from '../measure/rounds.ts'
import { renderMarkdown } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { dataFolder, type SuiteOptions } from './setup.ts'

type Samples = Map<string, Cost[]>

/** Compares bulk writes, backup, verification and restore with etcd. */
export async function lifecycle ({ dist, quick, print, records: wanted }: SuiteOptions): Promise<void> {
  const count = quick ? Math.ceil(wanted / 10) : wanted
  const folder = await dataFolder()
  const rounds = quick ? 1 : 3
  try {
    const systems = [changewellLifecycle(dist), await etcdLifecycle()].filter((system) => system !== null)
    const runs = systems.map((system) => new LifecycleRun(system, join(folder, system.name), count))
    const dump = join(folder, 'dump.ndjson')
    await writeDump(dump, records(count))
    const load = new LifecycleRun(changewellLoad(dist, dump), join(folder, 'load'), count)
    const measure = async (step: 'write' | 'backup' | 'verify' | 'restore', others: LifecycleRun[] = []): Promise<Samples> => {
      print(`${step} ...`)
      return await inRounds([...runs, ...others].map((run) => ({ name: run.name, measure: () => run[step]() })), rounds)
    }
    const section = (title: string, about: string, samples: Samples): Section => (
      { title, about, figures: figuresOf(samples, count) })
    const sections = [section('Bulk writes', 'Changewell gets one request with a line for each record. etcd gets transactions ' +
      'with 128 puts each through its JSON gateway, 8 at a time. The CPU time is that of the server. `changewell load` also ' +
      'compares its file with the existing data, and its CPU time includes the command.', await measure('write', [load]))]
    const backups = await measure('backup')
    sections.push(
      section('Backup', '`changewell backup` and `etcdctl snapshot save`. The CPU time is that of the server and the command. ' +
        await describeFiles(runs, backups, count), backups),
      section('Verification', '`changewell backup verify` and `etcdctl snapshot status`.', await measure('verify')),
      section('Restore', '`changewell restore` and `etcdctl snapshot restore`.', await measure('restore')))
    const page = renderMarkdown({
      title: 'Bulk writes, backup and restore',
      introduction: [
        `Measured with \`npm run bench -- lifecycle --records ${count}\` ([how to read the results](../../docs/operating/benchmarks.md)). Values ` +
        `are medians of ${rounds} rounds, in which the systems take turns. Above 1×, Changewell is better. The load average of the machine ` +
        `was ${shown(loadavg()[2]!)}.`,
        ...runs.length === 1 ? ['The results for etcd are missing, because etcd or etcdctl is not installed.'] : [],
      ],
      machine: await describeMachine(folder),
      sections,
    })
    print(page)
    if (quick) return
    await mkdir('bench/results', { recursive: true })
    await writeFile('bench/results/lifecycle.md', page)
    print('written to bench/results/lifecycle.md')
  } finally {
    await endChildren()
    await rm(folder, { recursive: true, force: true })
  }
}

function figuresOf (samples: Samples, count: number): Figure[] {
  const figure = (title: string, unit: string, better: Figure['better'], value: (cost: Cost) => number): Figure => {
    const [subject, ...baselines] = [...samples].map(([name, costs]) => ({ name, values: costs.map(value) }))
    return { title, unit, better, subject: subject!.values, baselines }
  }
  return [
    figure('rate', 'records/s', 'higher', ({ seconds }) => count / seconds),
    figure('rate', 'MB/s', 'higher', ({ seconds }) => count * recordBytes / 1e6 / seconds),
    figure('CPU time', 'µs per record', 'lower', ({ cpuSeconds }) => cpuSeconds / count * 1e6),
  ]
}

async function describeFiles (runs: LifecycleRun[], backups: Samples, count: number): Promise<string> {
  const sizes = await Promise.all(runs.map(async ({ name, file }) => (
    `${shown((await stat(file)).size / count)} bytes per record for ${name}`)))
  const [{ name, file }] = runs as [LifecycleRun]
  const { compress, decompress } = await compressionOf(file)
  const share = (seconds: number): string => `${shown(100 * seconds / median(backups.get(name)!.map(({ cpuSeconds }) => cpuSeconds)))} %`
  return `The size of the file is ${sizes.join(' and ')}. Changewell uses ${share(compress)} of its CPU time to compress the data and ` +
    `${share(decompress)} to decompress them again, because the command verifies the file.`
}
