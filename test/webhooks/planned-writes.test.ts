import type { ServerResponse } from 'node:http'
import type { FastifyRequest } from 'fastify'
import t from 'tap'
import { heapBytes } from '../../plugins/fairness/heap.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { pass, refuse, startHook } from './hook.ts'

const node = await startNode(t, { writeTimeoutSeconds: 30 })
const hook = await startHook(t)
const customers = Array.from({ length: 12 }, (_, at) => `customer${at}`)
for (const name of ['staging', ...customers]) await node.post('/tenants', { name })
await node.post('/tenants/staging/collections', { name: 'web' })
const { body: { revision } } = await node.put('/tenants/staging/collections/web/keys/workers', { data: 4 })
await node.post('/tenants', { name: 'large' })
await node.post('/tenants/large/collections', { name: 'texts' })
await node.put('/tenants/large/collections/texts/keys/terms', { data: 'x'.repeat(100_000) })
await node.post('/tenants', { name: 'staging/canary', ring: true })
const newest = await node.revision()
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
  t.equal(await node.revision(), newest)
})

const changes = [{ tenant: 'staging', collection: 'web', key: 'workers', data: 8 }]
const plans = {
  promotions: (to: string) => node.post('/promotions', { from: 'staging', to }),
  'dry runs': () => node.post('/tenants/staging/revert', { revision: revision - 1, dryRun: true }),
  'large promotions': (to: string) => node.post('/promotions', { from: 'large', to }),
  'dry runs of imports': () => node.post('/imports', { changes, dryRun: true }),
  submissions: () => node.post('/imports', { changes, stages: [{ ring: 'canary', seconds: 60 }], dryRun: true }),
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

t.test('serves a read while retries wait for a hook, and limits these retries', async (t) => {
  const waiting: ServerResponse[] = []
  hook.answer = pass
  await node.put('/tenants/staging/collections/web/keys/workers', { data: 5 })
  hook.answer = (response, { body }) => body.then[0]!.data === 'other' ? pass(response) : waiting.push(response)
  const responses = Promise.all(customers.map(plans.promotions))
  await waitFor(() => waiting.length === customers.length, 'the first attempts')
  for (const name of customers) await node.put(`/tenants/${name}/collections/web/keys/workers`, { data: 'other' })
  waiting.splice(0).forEach(pass)
  await waitFor(() => waiting.length >= 8, 'the retries')
  t.equal((await node.get('/tenants')).status, 200)
  t.ok(waiting.length < customers.length)
  hook.answer = pass
  waiting.forEach(pass)
  t.strictSame((await responses).map(({ status }) => status), customers.map(() => 200))
})

t.test('keeps the turn of a request whose memory exceeds the limit', async (t) => {
  const request = { owner: 'a', socket: {} } as FastifyRequest
  const keepsTurn = (bytes: number): Promise<boolean> => node.app.responses.inTurn(request, () => {
    request.yieldTurn!(bytes)
    return request.yieldTurn !== null
  })
  const limit = Math.floor(heapBytes() / 16)
  t.strictSame([await keepsTurn(limit + 1), await keepsTurn(limit), await keepsTurn(limit)], [true, false, false])
})
