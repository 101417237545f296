import { test } from 'tap'
import { LockManager, type LockManagerOptions, type LockRequest } from '../../plugins/locks/manager.ts'
import { Catalog } from '../../storage/rows/catalog.ts'
import type { Problem } from '../../model/problem.ts'
import type { Operation } from '../../model/types.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

const put: Operation = { type: 'put', tenant: 'acme', collection: 'settings', key: 'k' }

/** Creates a lock manager that records the result of each write. */
function build (t: { teardown: (end: () => void) => void }, options: Partial<LockManagerOptions> = {}) {
  const catalog = new Catalog()
  catalog.mutate({ kind: 'tenant', id: 1, row: { id: 1, parent: 0, segment: 'acme', revision: 1, trimmedRevision: 0 } })
  const manager = new LockManager({ catalog: () => catalog, waitSeconds: 60, waitersMax: 100, ...options })
  t.teardown(() => { manager.abandon() })
  const events: string[] = []
  const releases = new Map<string, () => void>()
  const acquire = (request: string, then: Operation[], more: Partial<LockRequest['draft']> = {}): void => {
    manager.acquire({
      draft: { kind: 'write', compare: [], then, ...more },
      requestId: request,
      pass: (release) => {
        events.push(request)
        releases.set(request, release)
      },
      refuse: (problem: Problem | null) => { events.push(`${request}: ${problem?.code ?? 'elsewhere'}`) },
    })
  }
  return { catalog, manager, events, acquire, release: (request: string) => { releases.get(request)!() } }
}

test('serializes writes of one key, and runs writes of other keys concurrently', (t) => {
  const { manager, events, acquire, release } = build(t)
  acquire('first', [put])
  acquire('second', [put])
  acquire('third', [put])
  acquire('other key', [{ ...put, key: 'other' }])
  acquire('by id', [{ ...put, tenant: '1', key: 'other' }])
  acquire('event', [{ type: 'put', tenant: 'acme', collection: 'settings' }])
  acquire('no tenant', [{ type: 'put' }])
  t.strictSame(events, ['first', 'other key', 'event', 'no tenant'])
  t.equal(manager.held, 4)
  t.equal(manager.waiting, 3)
  release('first')
  release('first')
  release('other key')
  t.strictSame(events.slice(4), ['second', 'by id'])
  release('second')
  t.strictSame(events.slice(6), ['third'])
  t.end()
})

test('does not overflow the stack if many waiting writes finish immediately', (t) => {
  const { manager, acquire, release } = build(t, { waitersMax: 20_000 })
  const draft = { kind: 'write' as const, compare: [], then: [put] }
  const refuse = (): void => { t.fail('unexpected refusal') }
  let granted = 0
  acquire('first', [put])
  for (let n = 0; n < 20_000; n++) {
    const pass = (release: () => void): void => {
      granted++
      release()
    }
    manager.acquire({ draft, requestId: `${n}`, pass, refuse })
  }
  release('first')
  t.equal(granted, 20_000)
  matches(t, manager, { held: 0, waiting: 0 })
  t.end()
})

test('takes shared locks for comparisons, and locks both branches of a transaction', (t) => {
  const { events, acquire, release } = build(t)
  const compare = [{ tenant: 'acme', collection: 'settings', key: 'k', revision: 0 }]
  acquire('compare', [], { compare })
  acquire('compare too', [{ ...put, key: 'then' }], { compare, else: [{ ...put, key: 'else' }] })
  acquire('put', [put])
  acquire('else', [{ ...put, key: 'else' }])
  t.strictSame(events, ['compare', 'compare too'])
  release('compare')
  t.strictSame(events.slice(2), [])
  release('compare too')
  t.strictSame(events.slice(2), ['put', 'else'])
  t.end()
})

test('queues a deletion behind earlier writes, and locks the names of new tenants', (t) => {
  const { events, acquire, release } = build(t)
  acquire('put', [put])
  acquire('delete', [{ type: 'collection-delete', tenant: 'acme', collection: 'settings', recursive: true }])
  acquire('late put', [put])
  acquire('elsewhere', [{ ...put, collection: 'other' }])
  acquire('delete all', [{ type: 'tenant-delete', tenant: 'acme', recursive: true }])
  acquire('create below', [{ type: 'tenant-create', tenant: 'acme/new' }])
  t.strictSame(events.splice(0), ['put', 'elsewhere'])
  release('put')
  t.strictSame(events.splice(0), ['delete'])
  release('delete')
  release('elsewhere')
  t.strictSame(events.splice(0), ['late put'])
  release('late put')
  t.strictSame(events.splice(0), ['delete all'])
  release('delete all')
  t.strictSame(events.splice(0), ['create below'])
  acquire('create the same', [{ type: 'tenant-create', tenant: 'acme/new' }])
  acquire('create another', [{ type: 'tenant-create', tenant: 'acme/other' }])
  acquire('rename to the same', [{ type: 'tenant-rename', tenant: 'acme/third', name: 'acme/other' }])
  t.strictSame(events.splice(0), ['create another'])
  t.end()
})

test('locks the new name of a tenant if the tenant was renamed while the write waited', (t) => {
  const { catalog, events, acquire, release } = build(t)
  acquire('rename', [{ type: 'tenant-rename', tenant: 'acme', name: 'initech' }])
  acquire('by id', [{ ...put, tenant: '1' }])
  acquire('by the old name', [put])
  catalog.mutate({ kind: 'tenant', id: 1, row: { id: 1, parent: 0, segment: 'initech', revision: 2, trimmedRevision: 0 } })
  release('rename')
  acquire('by the new name', [{ ...put, tenant: 'initech' }])
  t.strictSame(events, ['rename', 'by id', 'by the old name'], 'the old name now belongs to another tenant')
  release('by id')
  t.strictSame(events.slice(3), ['by the new name'])
  t.end()
})

test('keeps the start time of a waiting write after its tenant was renamed', (t) => {
  const { catalog, manager, events, acquire, release } = build(t)
  acquire('rename', [{ type: 'tenant-rename', tenant: 'acme', name: 'initech' }])
  acquire('by id', [{ ...put, tenant: '1' }])
  acquire('rename again', [{ type: 'tenant-rename', tenant: 'initech', name: 'globex' }])
  const waitsSince = () => manager.resources().flatMap(({ waiters }) => waiters)
    .find(({ owner }) => owner.requestId === 'by id')?.owner.since
  const since = waitsSince()
  catalog.mutate({ kind: 'tenant', id: 1, row: { id: 1, parent: 0, segment: 'initech', revision: 2, trimmedRevision: 0 } })
  release('rename')
  t.strictSame(events, ['rename', 'rename again'])
  t.type(since, 'number')
  t.equal(waitsSince(), since)
  t.end()
})

test('limits the number of waiting writes', (t) => {
  const { manager, events, acquire, release } = build(t, { waitersMax: 1 })
  acquire('first', [put])
  acquire('second', [put])
  acquire('third', [put])
  acquire('other key', [{ ...put, key: 'other' }])
  t.strictSame(events, ['first', 'third: TOO_MANY_WAITERS', 'other key'])
  release('first')
  acquire('fourth', [put])
  t.strictSame(events.slice(3), ['second'])
  t.equal(manager.waiting, 1)
  t.end()
})

test('limits the wait time, and unblocks later writes after a timeout', async (t) => {
  const results: string[] = []
  const onWaited: LockManagerOptions['onWaited'] = ({ result }) => { results.push(result) }
  const { manager, events, acquire, release } = build(t, { waitSeconds: 0.2, onWaited })
  acquire('first', [put])
  acquire('delete', [{ type: 'collection-delete', tenant: 'acme', collection: 'settings', recursive: true }])
  await waitFor(() => events.length === 2, 'the deletion to time out')
  t.strictSame(events.splice(0), ['first', 'delete: LOCK_TIMEOUT'])
  acquire('other key', [{ ...put, key: 'other' }])
  acquire('again', [put])
  t.strictSame(events.splice(0), ['other key'])
  release('first')
  t.strictSame(events.splice(0), ['again'])
  t.equal(manager.waiting, 0)
  t.strictSame(results, ['timeout', 'granted'])
})

test('rejects all waiting writes and releases all locks when the node stops leading', (t) => {
  const { manager, events, acquire, release } = build(t)
  acquire('first', [put])
  acquire('second', [put])
  acquire('third', [put])
  manager.abandon()
  t.strictSame(events.splice(0), ['first', 'second: elsewhere', 'third: elsewhere'])
  t.equal(manager.held, 0)
  acquire('in the next term', [put])
  release('first')
  acquire('after the release', [put])
  t.strictSame(events, ['in the next term'], 'releasing a lock of the old term has no effect')
  t.end()
})
