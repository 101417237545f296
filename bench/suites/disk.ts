import { mkdtemp, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram } from '../children.ts'
import { changewellLifecycle } from '../lifecycle/changewell.ts'
import { etcdLifecycle } from '../lifecycle/etcd.ts'
import { realRecords } from '../lifecycle/real-records.ts'
import type { BenchRecord } from '../lifecycle/records.ts'
import type { LifecycleSystem } from '../lifecycle/system.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import type { BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

interface Load extends Pick<LifecycleSystem, 'name' | 'start'> {
  write: (server: BenchServer, records: BenchRecord[]) => Promise<unknown>
  /** Path of the database in the data directory. */
  database: string
}

/** Measures the size of the database after several ways to write the same real values. */
export function disk (options: SuiteOptions): Promise<void> {
  const records = realRecords(options.quick ? Math.ceil(options.records / 10) : options.records)
  const valueBytes = records.reduce((bytes, { value }) => bytes + Buffer.byteLength(value), 0) / records.length
  return withDataFolder(async (folder) => {
    const rows = [['load', 'bytes per key']]
    for (const { name, start, write, database } of await loadsOf(options.dist)) {
      const parent = await mkdtemp(join(folder, 'load-'))
      const server = await start(join(parent, 'data'))
      await write(server, records)
      await server.stop()
      // The directory of etcd also has the name of the member.
      const [dataDir] = await readdir(parent)
      const bytes = parseInt(await runProgram(['du', '-sk', join(parent, dataDir!, database)])) * 1024
      rows.push([name, shown(bytes / records.length)])
    }
    await publish('disk', renderMarkdown({
      title: 'Disk space',
      introduction: [
        `Measured with \`npm run bench -- disk --records ${records.length}\`. The values are pieces of the \`package.json\` ` +
        `files of the project's dependencies, with ${shown(valueBytes)} bytes on average. The size is that of the database after a ` +
        'shutdown, with the whole history. It excludes the Raft log, which does not grow with the number of keys.',
        renderTable(rows),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

async function loadsOf (dist: string): Promise<Load[]> {
  const bulk = { ...changewellLifecycle(dist), database: 'db' }
  const etcd = await etcdLifecycle()
  return [
    { ...bulk, name: 'one bulk write' },
    { ...bulk, name: 'batches of 100 puts, 8 callers', write: (server, records) => writeBatches(server, records, 100, 8) },
    { ...bulk, name: 'single puts, 64 callers', write: (server, records) => writeBatches(server, records, 1, 64) },
    {
      ...bulk,
      name: 'one bulk write, then a second value for each tenth key',
      async write (server, records) {
        await bulk.write(server, records)
        await bulk.write(server, records.filter((_, at) => at % 10 === 0))
      },
    },
    {
      ...bulk,
      name: 'without compression (cluster version 1)',
      start: (dataDir) => startChangewell({ dist, dataDir, env: { CHANGEWELL_CLUSTER_VERSION_MAX: '1' } }),
    },
    ...etcd === null ? [] : [{ ...etcd, name: 'etcd, transactions of 128 puts', database: 'member/snap' }],
  ]
}

async function writeBatches (
  { port }: BenchServer, records: BenchRecord[], size: number, callers: number
): Promise<void> {
  let next = 0
  await Promise.all(Array.from({ length: callers }, async () => {
    while (next < records.length) {
      const puts = records.slice(next, next += size).map(({ key, value }) => (
        `{"tenant":"bench","collection":"values","key":"${key}","data":${value}}`))
      const body = size === 1 ? puts[0]! : `{"changes":[${puts.join()}]}`
      const response = await fetch(`http://127.0.0.1:${port}/changes`, {
        method: 'POST', headers: { 'content-type': 'application/json' }, body,
      })
      const text = await response.text()
      if (!response.ok) throw new Error(`a write failed: ${text}`)
    }
  }))
}
