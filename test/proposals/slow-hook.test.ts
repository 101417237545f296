import type { ServerResponse } from 'node:http'
import t from 'tap'
import { waitFor } from '../support/wait-for.ts'
import { pass, startHook } from '../webhooks/hook.ts'
import { put, startTeam } from './team.ts'

const { node, admin, bob, propose } = await startTeam(t, { writeTimeoutSeconds: 60 })
const ids: number[] = []
while (ids.length < 12) ids.push(await propose([put(`key${ids.length}`, 1)]))
const hook = await startHook(t)
await node.put('/cluster/settings', { webhooks: [{ name: 'policy', url: hook.url, timeoutMs: 60_000 }] }, admin)

const requests = {
  'views of effects': (id: number) => node.get(`/proposals/${id}/effects`, bob),
  approvals: (id: number) => node.post(`/proposals/${id}/approve`, {}, bob),
}

for (const [name, send] of Object.entries(requests)) {
  t.test(`serves a read while more ${name} wait for a hook than there are turns`, async (t) => {
    const waiting: ServerResponse[] = []
    hook.answer = (response) => { waiting.push(response) }
    const responses = Promise.all(ids.map(send))
    await waitFor(() => waiting.length === ids.length, 'all calls of the hook')
    t.equal((await node.get('/tenants', bob)).status, 200)
    waiting.forEach(pass)
    t.strictSame((await responses).map(({ status }) => status), ids.map(() => 200))
  })
}
