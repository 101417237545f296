/* Counts the function calls of a write. `npm run bench -- guards` measures the times. */
import { Session } from 'node:inspector/promises'
import t from 'tap'
import type { Command, Operation } from '../../model/types.ts'
import { Database } from '../../storage/database/database.ts'
import { applyAll } from '../support/database/filled-database.ts'
import { MemoryStore } from '../support/store/memory-store.ts'

const size = 400

const session = new Session()
session.connect()
await session.post('Profiler.enable')
await session.post('Profiler.startPreciseCoverage', { callCount: true })

async function callsOf (work: () => Promise<unknown>): Promise<number> {
  await session.post('Profiler.takePreciseCoverage')
  await work()
  const { result } = await session.post('Profiler.takePreciseCoverage')
  return result.flatMap(({ functions }) => functions).reduce((sum, { ranges }) => sum + ranges[0]!.count, 0)
}

const repeat = (operationOf: (at: number) => Operation) => Array.from({ length: size }, (_, at) => operationOf(at))
const put = (tenant: string, collection: string, key: string): Operation => ({ type: 'put', tenant, collection, key, data: Buffer.from('1') })
const create = (tenant: string, more = {}): Operation => ({ type: 'tenant-create', tenant, ...more })
const collection = (name: string): Operation => ({ type: 'collection-create', tenant: 'a', collection: name })
const share = (shared: boolean): Operation => (
  { type: 'collection-update', tenant: 'a', collection: 'env', data: Buffer.from(JSON.stringify({ shared })) })
const rings = (parent: string) => repeat((at) => create(`${parent}/r${at}`, { ring: true }))
const services = repeat((at) => create(`a/s${at}`))
const serviceNames = services.map(({ tenant }) => tenant!)
const defaults = repeat((at) => put('a', 'env', `k${at}`))

const cases: Record<string, { setup: Operation[], guarded: string[], then: Operation[], exempt?: string[] }> = {
  'defaults that a tenant with many rings overrides': {
    setup: [...rings('a/x'), ...repeat((at) => put('a/x', 'env', `k${at}`))], guarded: ['a/x'], then: defaults,
  },
  'switches of sharing in a tenant with many rings': {
    setup: [{ type: 'tenant-delete', tenant: 'a/x' }, put('a', 'env', 'k'), ...rings('a')], guarded: ['a'], then: repeat((at) => share(at % 2 === 1)),
  },
  'defaults that reach many protections': { setup: services, guarded: serviceNames, then: defaults },
  'exempt defaults above many protections': { setup: services, guarded: serviceNames, then: defaults, exempt: ['env'] },
  'many collections that are not shared above many protections': {
    setup: [...services, ...repeat((at) => collection(`c${at}`))], guarded: serviceNames, then: repeat((at) => put('a', `c${at}`, 'k')),
  },
  'deletions of many tenants that each have a protected child': {
    setup: [...services, ...serviceNames.map((name) => create(`${name}/child`))],
    guarded: serviceNames.map((name) => `${name}/child`),
    then: serviceNames.map((tenant) => ({ type: 'tenant-delete', tenant, recursive: true })),
  },
}

for (const [name, { setup, guarded, then, exempt = [] }] of Object.entries(cases)) {
  t.test(`at most doubles the work for ${name}`, async (t) => {
    const database = await Database.open(new MemoryStore())
    const write = (operations: Operation[]): Command => ({ kind: 'write', timestamp: 1, compare: [], then: operations })
    await applyAll(database, [
      { kind: 'cluster-version', timestamp: 1, version: 5 },
      write([create('a'), create('a/x'), collection('env'), share(true)]),
      write(setup),
    ])
    const draft = { kind: 'write' as const, compare: [], then }
    t.equal((await database.tryWrite(draft)).ok, true)
    const plain = await callsOf(() => database.tryWrite(draft))
    const change = { action: 'protect' as const, stages: [{ ring: '5%', seconds: 1 }], exempt }
    await applyAll(database, guarded.map((tenant) => ({ kind: 'guard', timestamp: 1, tenant, change })))
    t.equal(database.settings.protections!.length, guarded.length)
    await database.tryWrite(draft)
    const calls = await callsOf(() => database.tryWrite(draft))
    t.ok(calls > plain && calls <= 2 * plain, `${plain} calls without protections, and ${calls} with them`)
  })
}
