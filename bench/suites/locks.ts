import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { endChildren } from '../children.ts'
import { Client } from '../load-generator/client.ts'
import { underLoad } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule } from '../measure/rounds.ts'
import { relativeRow } from '../report/relative-row.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { dataFolder, keys, value, type SuiteOptions } from './setup.ts'

const connections = 64

/** Measures the write rate when all clients write to the same few keys. */
export async function locks ({ dist, quick, print }: SuiteOptions): Promise<void> {
  const folder = await dataFolder()
  const client = new Client()
  try {
    const node = await startChangewell({ dist, dataDir: join(folder, 'changewell') })
    const schedule = quick ? quickSchedule : fullSchedule
    const load = (name: string, names: string[]) => underLoad(client, schedule, { ...node, name } as BenchServer, {
      connections, requests: names.map((key) => node.put(key, value)),
    })
    const measurements = [load('many keys', keys), load('8 keys', keys.slice(0, 8)), load('one key', keys.slice(0, 1))]
    // Warm up the JIT compiler of the node.
    for (const { measure } of measurements) await measure()
    const samples = await inRounds(measurements, schedule.rounds)
    const page = [
      '# Locks', '',
      `Measured with \`npm run bench -- locks\`: puts to one node over ${connections} connections. With 8 keys or one key, puts wait for each other's locks.`, '',
      '| keys | CPU µs per put, median | CPU relative to the first row, median (min to max) | puts per second | rate relative to the first row |',
      '| :-- | --: | --: | --: | --: |',
      ...[...samples].map(([name, list]) => relativeRow(name, list, samples.get('many keys')!)), '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n')
    print(page)
    if (quick) return
    await mkdir('bench/results', { recursive: true })
    await writeFile('bench/results/locks.md', page)
    print('written to bench/results/locks.md')
  } finally {
    await endChildren()
    await rm(folder, { recursive: true, force: true })
  }
}
