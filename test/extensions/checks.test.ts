import t from 'tap'
import type { Changewell, Write } from '../../plugins/extensions/interface.ts'
import { withSecret } from '../auth/secured.ts'
import { Service } from '../rollouts/service.ts'
import { containing, matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { named, startWith } from './support.ts'

const accept = () => {}
const refuse = () => ({ reason: 'Not today.' })
const faults = {
  throws: () => { throw new TypeError('no owner') },
  hangs: () => new Promise(() => {}),
}

let check: (write: Write) => any = accept
let changewell!: Changewell
const { node } = await startWith(t, [named('policy', async (app) => {
  changewell = app.changewell
  changewell.addWriteCheck('rule', (write) => check(write))
})], { consulTenant: 'acme' })
t.afterEach(() => { check = accept })

const change = { tenant: 'acme', collection: 'settings', key: 'a', data: 2 }
const refusal = 'Check "rule" of plugin "policy" rejected the write: Not today.'

async function outcomeOf ({ body: { receipt } }: { body: any }) {
  const read = async () => (await node.get(`/receipts/${receipt}`)).body
  await waitFor(async () => (await read()).state !== 'pending', 'the outcome')
  return await read()
}

t.test('refuses each way of writing', async (t) => {
  await node.post('/tenants', { name: 'other' })
  await node.post('/tenants', { name: 'acme/canary', ring: true })
  const { revision } = (await node.put(`${keysPath}/a`, { data: { n: 1 } })).body
  const changes = [change]
  const ways = {
    put: () => node.put(`${keysPath}/a`, { data: 2 }),
    'put that only the leader confirms': () => node.put(`${keysPath}/a?ack=leader`, { data: 2 }),
    emergency: () => node.put(`${keysPath}/a`, { data: 2 }, { 'changewell-emergency': 'outage' }),
    patch: () => node.request('PATCH', `${keysPath}/a`, { n: 2 }, { 'content-type': 'application/merge-patch+json' }),
    delete: () => node.delete(`${keysPath}/a`),
    'recursive delete': () => node.delete('/tenants/acme?recursive=true'),
    'new tenant': () => node.post('/tenants', { name: 'new' }),
    batch: () => node.post('/changes', { changes }),
    transaction: () => node.post('/transactions', { compare: [{ ...change, data: undefined, revision: 0 }], then: [], else: changes }),
    import: () => node.post('/imports', { changes }),
    'dry run': () => node.post('/imports', { changes, dryRun: true }),
    rollout: () => node.post('/imports', { changes, stages: [{ ring: 'canary', seconds: 0 }] }),
    undo: () => node.post(`/changes/${revision}/undo`, {}),
    revert: () => node.post('/tenants/acme/revert', { revision: revision - 1 }),
    promotion: () => node.post('/promotions', { from: 'acme', to: 'other' }),
    Consul: () => node.put('/v1/kv/settings/a', '2'),
  }
  check = refuse
  for (const [way, send] of Object.entries(ways)) {
    matches(t, await send(), { status: 422, body: { code: 'WRITE_REJECTED', plugin: 'policy', detail: containing(refusal) } }, way)
  }
  const upload = await fetch(`${node.url}/changes`, {
    method: 'POST', headers: { 'content-type': 'application/x-ndjson' }, body: `${JSON.stringify(change)}\n`,
  })
  t.match(await upload.text(), 'WRITE_REJECTED', 'upload')
  t.match(JSON.stringify(await outcomeOf(await node.post('/changes?ack=queue', change))), 'Not today.', 'queue')
  await t.rejects(changewell.call('POST', '/changes', change), { code: 'WRITE_REJECTED' }, 'plugin')
  t.equal(await node.revision(), revision)
})

t.test('gives a check the name of a tenant that the client has named by its id', async (t) => {
  const seen: Write[] = []
  check = (write) => { seen.push(write) }
  await node.post('/transactions', { compare: [{ ...change, tenant: '1', data: undefined, revision: 0 }], then: [{ ...change, tenant: '1' }] })
  matches(t, seen, [{ compare: [{ tenant: 'acme' }], then: [{ type: 'put', ...change }], else: [] }])
})

t.test('fails only the write for which a check is faulty, and names the plugin', async (t) => {
  const cases = [[faults.throws, 'no owner'], [faults.hangs, 'no result within 2000 ms'], [() => false, 'but returned false']] as const
  for (const [fault, reason] of cases) {
    check = ({ then }) => then.length > 1 ? fault() : undefined
    const before = await node.revision()
    const failing = node.post('/changes', { changes: [change, { ...change, key: 'b' }] })
    t.equal((await node.post('/changes', change)).status, 201)
    matches(t, (await failing).body, { code: 'HOOK_FAILED', detail: /^Check "rule" of plugin "policy" failed/, reason: containing(reason) })
    t.equal(await node.revision(), before + 1)
  }
})

t.test('continues the queue after a write for which a check throws', async (t) => {
  check = ({ then }) => then[0]!.key === 'poison' ? faults.throws() : undefined
  const first = await node.post('/changes?ack=queue', { ...change, key: 'poison' })
  t.equal((await outcomeOf(await node.post('/changes?ack=queue', change))).state, 'committed')
  t.match(JSON.stringify(await outcomeOf(first)), /"rejected".*no owner/)
})

t.test('aborts a rollout whose later write a check refuses', async (t) => {
  const service = await Service.create(node)
  check = ({ dryRun, then }) => !dryRun && then[0]!.tenant === service.early ? refuse() : undefined
  await service.start({ seconds: 0 })
  await service.confirm('canary')
  await service.event('aborted', refusal)
  t.strictSame(await service.values(), { parent: 'old' })
})

for (const [name, fault] of Object.entries(faults)) {
  t.test(`aborts a rollout while a check ${name}`, async (t) => {
    const service = await Service.baking(node)
    check = fault
    await service.post(`/rollouts/${service.id}/abort`)
    t.strictSame(await service.values(), { parent: 'old' })
  })

  t.test(`undoes a bad rollout while a check ${name}`, async (t) => {
    const service = await Service.create(node)
    await service.report(service.tenant)
    await service.start({ seconds: 0 })
    for (const ring of ['canary', 'early'] as const) await service.confirm(ring)
    const { previous, revision } = await service.event('finished')
    const seen: Write[] = []
    check = (write) => seen.push(write) && fault()
    await service.report(service.tenant, { revision: previous, rejected: { revision, reason: 'invalid' } })
    await service.event('undone')
    t.strictSame(await service.values(), { parent: 'old' })
    matches(t, seen, [{ automatic: true }])
  })
}

t.test('keeps a queued write for which a check fails only twice', async (t) => {
  let attempts = 0
  check = () => ++attempts <= 2 ? faults.throws() : undefined
  t.equal((await outcomeOf(await node.post('/changes?ack=queue', change))).state, 'committed')
})

t.test('keeps a queued write for which a check fails because the node stops', async (t) => {
  let failures = 0
  const { node: stopping } = await startWith(t, [async (app) => {
    let onClosed!: () => void
    const closed = new Promise<void>((resolve) => { onClosed = resolve })
    app.changewell.addWriteCheck('pool', async ({ then }) => {
      if (then[0]!.key === undefined) return
      await closed
      throw new Error(`the pool is closed (${++failures})`)
    })
    app.addHook('onClose', async () => {
      onClosed()
      await waitFor(() => failures > 3, 'more attempts than a faulty check gets')
    })
  }], { shutdownSeconds: 1 })
  await stopping.post('/changes?ack=queue', change)
  await stopping.app.close()
  const { node: restarted } = await startWith(t, [], { dataDir: stopping.app.config.dataDir })
  await t.resolves(waitFor(async () => (await restarted.get(`${keysPath}/a`)).status === 200, 'the write'))
})

t.test('limits the checks that run for one caller, and starts that of another', async (t) => {
  const authors: unknown[] = []
  let release!: () => void
  const released = new Promise<void>((resolve) => { release = resolve })
  const { node } = await startWith(t, [async ({ changewell }) => changewell.addWriteCheck('slow', async ({ author }) => {
    authors.push(author)
    if (author === 'token:greedy') await released
  })])
  const admin = withSecret((await node.post('/auth/enable', {})).body.secret)
  const greedy = withSecret((await node.post('/tokens', { name: 'greedy', write: ['acme'] }, admin)).body.secret)
  const writes = Array.from({ length: 300 }, (_, key) => node.put(`${keysPath}/${key}`, { data: 1 }, greedy))
  await waitFor(() => authors.length > 32, 'the first checks')
  t.equal((await node.post('/changes', change, admin)).status, 201)
  t.ok(authors.indexOf('token:admin') < 200, 'overtakes the waiting writes')
  release()
  await Promise.all(writes)
})
