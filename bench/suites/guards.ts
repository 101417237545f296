import { join } from 'node:path'
import { costOf } from '../measure/cost.ts'
import { describeMachine } from '../measure/machine.ts'
import { median } from '../measure/quantile.ts'
import { renderMarkdown, renderTable } from '../report/markdown.ts'
import { shown } from '../report/numbers.ts'
import { publish } from '../report/publish.ts'
import { sendRequest } from '../servers/bench-server.ts'
import { startBuiltNode, type NodeProcess } from '../servers/changewell.ts'
import { withDataFolder, type SuiteOptions } from './setup.ts'

/** The data of one measurement. Its top tenant `a` shares the collection `env`. */
interface Shape {
  setup: object[]
  /** The tenants that get a protection. */
  guarded: string[]
  /** The measured write. It passes the protections, or asks for a rollout. */
  changes: object[]
  exempt?: string[]
  stagesOf?: (at: number) => object[]
  isRollout?: true
}

const repeat = <Item>(count: number, itemOf: (at: number) => Item): Item[] => (
  Array.from({ length: count }, (_, at) => itemOf(at)))
const createTenant = (tenant: string, more = {}): object => ({ type: 'tenant-create', tenant, ...more })
const createCollection = (tenant: string, collection = 'env'): object => ({ type: 'collection-create', tenant, collection })
const share = (collection: string, shared = true): object => ({ type: 'collection-update', tenant: 'a', collection, shared })
const puts = (count: number, tenant: string, collection = 'env', data = 1): object[] => (
  repeat(count, (at) => ({ tenant, collection, key: `k${at}`, data })))
const services = (size: number): string[] => repeat(size / 10, (at) => `a/s${at}`)
const withServices = (size: number, ...more: object[]): Pick<Shape, 'setup' | 'guarded'> => (
  { setup: [...services(size).map((name) => createTenant(name)), ...more], guarded: services(size) })

const shapes: Record<string, (size: number) => Shape> = {
  'N defaults, overridden in a tenant with N rings': (size) => ({
    setup: [createTenant('a/x'), ...puts(size, 'a/x', 'env', 0), ...repeat(size, (at) => createTenant(`a/x/r${at}`, { ring: true }))],
    guarded: ['a/x'],
    changes: puts(size, 'a'),
  }),
  'N switches of sharing in a tenant with N rings': (size) => ({
    setup: [...puts(1, 'a'), ...repeat(size, (at) => createTenant(`a/r${at}`, { ring: true }))],
    guarded: ['a'],
    changes: repeat(size, (at) => share('env', at % 2 === 1)),
  }),
  'N keys that are not shared, above N/10 protections': (size) => ({
    ...withServices(size, createCollection('a', 'own')), changes: puts(size, 'a', 'own'),
  }),
  'N exempt defaults, above N/10 protections': (size) => ({
    ...withServices(size), exempt: ['env'], changes: puts(size, 'a'),
  }),
  'one key in each of N collections, above N/10 protections': (size) => ({
    ...withServices(size, ...repeat(size, (at) => createCollection('a', `c${at}`))),
    changes: repeat(size, (at) => puts(1, 'a', `c${at}`)[0]!),
  }),
  'N new tenants, each below one of N/10 protections': (size) => ({
    ...withServices(size), changes: repeat(size, (at) => createTenant(`a/s${at % (size / 10)}/t${at}`)),
  }),
  'a rollout of N defaults to N/10 protections': (size) => ({
    ...withServices(size), changes: puts(size, 'a'), isRollout: true,
  }),
  'a rollout of one default to N/10 protections with four kinds of stages, and N overrides': (size) => ({
    ...withServices(size, ...services(size).flatMap((name) => puts(10, name, 'env', 0))),
    stagesOf: (at) => repeat(10, (stage) => ({ ring: `${stage + 1}%`, seconds: 600 + at % 4 })),
    changes: [{ tenant: 'a', collection: 'env', key: 'new', data: 1 }],
    isRollout: true,
  }),
}

const stages = [{ ring: '5%', seconds: 600 }]
const rounds = 5
const changesMax = 10_000

/** Measures what the check of protections adds to a write, at a usual size and at ten times that. */
export function guards (options: SuiteOptions): Promise<void> {
  const sizes = options.quick ? [20] : [1000, 10_000]
  return withDataFolder(async (folder) => {
    const rows: string[][] = []
    for (const [at, [name, shapeOf]] of Object.entries(shapes).entries()) {
      const row = [name]
      for (const size of sizes) {
        const node = await startBuiltNode({ dist: options.dist, dataDir: join(folder, `${at}-${size}`) })
        const { plain, guarded } = await measure(node, shapeOf(size))
        await node.stop()
        row.push(`${shown(plain)} → ${shown(guarded)}`)
      }
      rows.push(row)
    }
    await publish('guards', renderMarkdown({
      title: 'Cost of protections and freezes',
      introduction: [
        'Measured with `npm run bench -- guards`. Each cell has the CPU time of a node for the dry run of one import, in ' +
        `milliseconds: without protections, and with them. Each number is the median of ${rounds} runs. ` +
        'The runs without protections come first, so they include the warm-up. A freeze takes the same check.',
        renderTable([['import', ...sizes.map((size) => `N = ${shown(size)}`)], ...rows]),
      ],
      machine: await describeMachine(folder),
      sections: [],
    }), options)
  })
}

async function measure (node: NodeProcess, shape: Shape): Promise<{ plain: number, guarded: number }> {
  const { setup, changes, exempt = [], stagesOf = () => stages, isRollout } = shape
  await sendRequest(node, 'POST', '/imports', { changes: [createTenant('a'), createCollection('a'), share('env')] })
  // A put can override only in a tenant that already exists.
  for (const part of [setup.filter((change) => !('key' in change)), setup.filter((change) => 'key' in change)]) {
    for (let at = 0; at < part.length; at += changesMax) {
      await sendRequest(node, 'POST', '/imports', { changes: part.slice(at, at + changesMax) })
    }
  }
  async function cpuMsOf (submission: object): Promise<number> {
    const times: number[] = []
    for (let round = 0; round < rounds; round++) {
      const send = (): Promise<string> => sendRequest(node, 'POST', '/imports', { changes, dryRun: true, ...submission })
      times.push(1000 * (await costOf(node.pid, send)).cpuSeconds)
    }
    return median(times)
  }
  const plain = await cpuMsOf(isRollout ? { stages } : {})
  for (const [at, name] of shape.guarded.entries()) {
    await sendRequest(node, 'PUT', `/tenants/${encodeURIComponent(name)}/protection`, { stages: stagesOf(at), exempt })
  }
  return { plain, guarded: await cpuMsOf(isRollout ? { rollout: true } : {}) }
}
