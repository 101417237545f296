import { rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runProgram } from '../children.ts'
import { costOf } from '../measure/cost.ts'
import { cpuSeconds } from '../measure/cpu-time.ts'
import { describeMachine } from '../measure/machine.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startBuiltNode, type NodeProcess } from '../servers/changewell.ts'
import { value, withDataFolder, type SuiteOptions } from './setup.ts'

const itemsPerWrite = 2000

/** Measures commands with small results, and the start, on a node with many keys and tenants. */
export function proportion (options: SuiteOptions): Promise<void> {
  const { dist, quick, records } = options
  const tenants = quick ? Math.ceil(records / 10) : records
  return withDataFolder(async (folder) => {
    const dataDir = join(folder, 'node')
    const first = await startBuiltNode({ dist, dataDir })
    const { early, before } = await fill(first, tenants)
    await first.stop()
    const rows: string[][] = []
    const start = async (name: string): Promise<NodeProcess> => {
      const startedAt = performance.now()
      const started = await startBuiltNode({ dist, dataDir })
      while (!(await fetch(`http://127.0.0.1:${started.port}/tenants/large`, { method: 'HEAD' })).ok) await sleep(20)
      rows.push([name, shown((performance.now() - startedAt) / 1000), shown(await cpuSeconds(started.pid))])
      return started
    }
    const node = await start('start of the node')
    const url = `http://127.0.0.1:${node.port}`
    for (const args of [
      ['get', 'large/small', 'only'],
      // The key was changed twice, because `diff` exits with 1 if it finds a difference.
      ['diff', 'large', '--from', String(before)],
      ['revert', 'large', '--at', String(before), '--dry-run'],
      ['export', 'large/small', '-'],
      ['dump', '--tenant', 't0'],
      ['history', 't0'],
      ['history', `t${tenants - 1}/values`],
      ['revert', 't0', '--at', String(early), '--dry-run'],
      ['promote', 't0', 't1', '--dry-run'],
      ['backup', '--tenant', 't0', 't0.backup'],
      ['du', 't0'],
    ]) {
      const words = args.map((word) => word.endsWith('.backup') ? join(folder, word) : word)
      const cost = await costOf(node.pid, () => runProgram([process.execPath, resolve(dist, 'app/bin.js'), ...words, '--url', url]))
      rows.push([`\`${args.join(' ')}\``, shown(cost.seconds), shown(cost.cpuSeconds)])
    }
    for (const path of ['/tenants?limit=100', '/usage?limit=100', '/metrics']) {
      const cost = await costOf(node.pid, () => sendRequest(node, 'GET', path))
      rows.push([`\`GET ${path}\``, shown(cost.seconds), shown(cost.cpuSeconds)])
    }
    await node.stop()
    await rm(join(dataDir, 'db', 'catalog-cache'), { force: true })
    await start('start without the catalog cache, as after a crash')
    await publish('proportion', renderMarkdown({
      title: 'Small results among many keys and tenants',
      introduction: [
        `Measured with \`npm run bench -- proportion --records ${records}\`. The tenant \`large\` has ${shown(3 * tenants)} keys, of which ` +
        `one was written since the earlier revision. ${shown(tenants)} other tenants have one collection with one key each. The times of ` +
        'a command include its start and the work of the node. Each number is a single measurement.',
        renderTable([['', 'time, s', 'CPU time, s'], ...rows]),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

/** Returns the revision after the first small tenants, and the one before the writes to one key. */
async function fill ({ port }: NodeProcess, tenants: number): Promise<{ early: number, before: number }> {
  const write = async (changes: object[]): Promise<number> => (
    JSON.parse(await sendRequest({ port }, 'POST', '/imports', { changes })) as { revision: number }).revision
  const writeAll = async (count: number, changesOf: (at: number) => object[]): Promise<void> => {
    for (let from = 0; from < count; from += itemsPerWrite) {
      await write(Array.from({ length: Math.min(itemsPerWrite, count - from) }, (_, at) => changesOf(from + at)).flat())
    }
  }
  const data = JSON.parse(value) as unknown
  const put = (tenant: string, collection: string, key: string): object => ({ tenant, collection, key, data })
  const create = (tenant: string): object[] => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'values' }]
  await write([...create('large'), { type: 'collection-create', tenant: 'large', collection: 'small' }])
  await writeAll(3 * tenants, (at) => [put('large', 'values', `key-${at}`)])
  const smallTenant = (at: number): object[] => [...create(`t${at}`), put(`t${at}`, 'values', 'key')]
  const early = await write(smallTenant(0))
  await writeAll(tenants - 1, (at) => smallTenant(at + 1))
  const before = await write([put('large', 'small', 'only')])
  await write([{ ...put('large', 'values', 'key-0'), data: 1 }])
  await write([put('large', 'values', 'key-0')])
  return { early, before }
}
