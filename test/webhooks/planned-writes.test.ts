import type { ServerResponse } from 'node:http'
import t from 'tap'
import { startNode } from '../support/node.ts'
import { pass, refuse, startHook } from './hook.ts'

const node = await startNode(t, { writeTimeoutSeconds: 30 })
const hook = await startHook(t)
const customers = Array.from({ length: 12 }, (_, at) => `customer${at}`)
for (const name of ['staging', ...customers]) await node.post('/tenants', { name })
await node.post('/tenants/staging/collections', { name: 'web' })
const { body: { revision } } = await node.put('/tenants/staging/collections/web/keys/workers', { data: 4 })
await node.put('/cluster/settings', { webhooks: [{ name: 'policy', url: hook.url, timeoutMs: 10_000 }] })

t.test('calls the hooks in the dry run of a revert, an undo and a promotion', async (t) => {
  const requests = {
    '/tenants/staging/revert': { revision: revision - 1 },
    [`/changes/${revision}/undo`]: {},
    '/promotions': { from: 'staging', to: 'customer0' },
  }
  for (const [path, body] of Object.entries(requests)) {
    hook.answer = refuse('frozen')
    t.equal((await node.post(path, { ...body, dryRun: true })).body.code, 'WRITE_REJECTED', path)
    hook.answer = pass
    t.equal((await node.post(path, { ...body, dryRun: true })).status, 200, path)
  }
  t.equal(await node.revision(), revision)
})

const plans = {
  promotions: (to: string) => node.post('/promotions', { from: 'staging', to }),
  'dry runs': () => node.post('/tenants/staging/revert', { revision: revision - 1, dryRun: true }),
}

for (const [name, send] of Object.entries(plans)) {
  t.test(`serves a read while more ${name} wait for a hook than there are turns`, async (t) => {
    const waiting: ServerResponse[] = []
    const allWait = new Promise<void>((resolve) => {
      hook.answer = (response) => { if (waiting.push(response) === customers.length) resolve() }
    })
    const responses = Promise.all(customers.map(send))
    await Promise.race([allWait, responses])
    t.equal((await node.get('/tenants')).status, 200)
    waiting.forEach(pass)
    t.strictSame((await responses).map(({ status }) => status), customers.map(() => 200))
  })
}
