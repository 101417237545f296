import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { openReplica } from '../../clients/node/src/index.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { waitFor } from '../support/wait-for.ts'

export const [production, checkout, sibling] = ['acme/production', 'acme/production/checkout', 'acme/production/hidden-sibling']

const identities = {
  ann: { read: ['*'], write: ['*'], admin: true },
  bob: { read: ['*'], approve: ['*'] },
  team: { read: [checkout], write: [checkout] },
}

/** The team can use only its service. */
export function accessFiles (t: Test) {
  return files(t, { tokens: Object.keys(identities), policy: { identities } }).config
}

export function put (tenant: string, key: string, data: unknown, collection = 'env'): object {
  return { tenant, collection, key, data }
}

/** Returns a function that sends a POST request, and returns the body of its response. */
export function postTo (url: string) {
  return async (path: string, body: object, headers: object = bearer('ann')): Promise<any> => {
    const response = await fetch(`${url}${path}`, {
      method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers },
    })
    const text = await response.text()
    assert.ok(response.ok, text)
    return JSON.parse(text)
  }
}

/** Makes the writes and rollouts of an incident. Everything that the team must not see has `hidden` in its text. */
export async function stageIncident (t: Test, url: string) {
  const post = postTo(url)
  const read = async (path: string): Promise<any> => (await fetch(`${url}${path}`, { headers: bearer('ann') })).json()
  const write = (changes: object[], fields = {}, headers = {}) => post('/imports', { changes, ...fields }, { ...bearer('ann'), ...headers })
  const collection = (tenant: string, name: string, ...types: string[]): object[] => types.map((type) => (
    { type: `collection-${type}`, tenant, collection: name, ...type === 'update' && { shared: true } }))
  // The leader starts a stage a moment after the response. An override before then would leave nothing to try.
  async function startTrial (changes: object[], message: string) {
    const rollout = await write(changes, { stages: [{ ring: '50%', seconds: 3600 }], message })
    await waitFor(async () => (await read(`/rollouts/${rollout.id}`)).stages[0].state === 'baking', 'the trial')
    return rollout
  }
  // Without consumers, a ring makes a rollout wait, and a percentage does not.
  const waiting = { stages: [{ ring: 'hidden-ring', seconds: 3600 }] }
  await write([
    ...['acme', production, checkout, sibling].map((tenant) => ({ type: 'tenant-create', tenant })),
    { type: 'tenant-create', tenant: 'acme/hidden-ring', ring: true },
    ...['acme', production, checkout, sibling].flatMap((tenant) => collection(tenant, 'env', 'create')),
    ...collection('acme', 'hidden-vault', 'create'), ...collection('acme', 'late', 'create'),
    put('acme', 'TIMEOUT', 'hidden before sharing'), put(checkout, 'WORKERS', 4),
  ])
  await write([put('acme', 'TIMEOUT', 250), ...collection('acme', 'env', 'update'), ...collection(production, 'env', 'update')])
  const early = await write([put('acme', 'hidden-early', 1, 'late')], waiting)
  await post(`/rollouts/${early.id}/abort`, {})
  const { revision: since } = await write(collection('acme', 'late', 'update'))
  for (const instance of ['a', 'b']) {
    const consumer = { name: 'api', instance }
    const replica = await openReplica({ url, token: tokenOf('team'), tenant: checkout, inherit: true, consumer })
    t.teardown(() => replica.close())
  }
  await waitFor(async () => (await read('/consumers')).counts.current === 2, 'the reports')
  const mixed = [put('acme', 'WORKERS', 'hidden by an override'), put(sibling, 'A', 1), put('acme', 'hidden-key', 1, 'hidden-vault')]
  const { revision: crash } = await write([put('acme', 'TIMEOUT', 25), ...mixed], { message: 'Answer faster' })
  const { revision: unseen } = await write(mixed.slice(0, 1), { message: 'hidden message' })
  const proposal = await write([put(checkout, 'LIMIT', 7), put(sibling, 'LIMIT', 7)], { propose: true, message: 'Limit all' })
  await post(`/proposals/${proposal.id}/approve`, {}, bearer('bob'))
  const finished = await startTrial([put('acme', 'REGION', 'eu')], 'Move')
  await post(`/rollouts/${finished.id}/finish`, {})
  const aborted = await startTrial([put(production, 'POOL', 0), ...mixed], 'Smaller pool')
  await post(`/rollouts/${aborted.id}/abort`, { reason: `${sibling} has crashed` })
  const running = await startTrial([put('acme', 'RETRIES', 9)], 'Retry more')
  await write([put('acme', 'hidden-other', 1, 'hidden-vault')], waiting)
  await write([put(production, 'CACHE', false)], {}, { 'changewell-emergency': '<b>database</b> overloaded' })
  return {
    since, crash, unseen, finished: finished.id, aborted: aborted.id, running: running.id, proposal: proposal.id,
  }
}
