/** The data of the screenshots: 30 services with three environments each, their consumers, and proposals. */
import { generateKeyPairSync } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProposalSummary } from '../presentation/responses.ts'
import { seal } from '../model/sealed/cipher.ts'
import type { PublicKey } from '../model/sealed/recipient.ts'

const services = `accounts ads analytics auth basket billing catalog checkout coupons delivery exports fraud gateway images
  inventory invoices ledger loyalty mail orders payments pricing ratings refunds reports returns search shipping support tax`.split(/\s+/)

const developer = { read: ['acme'], write: ['acme/dev', 'acme/staging'], propose: ['acme'], approve: ['acme'] }

export const identities = {
  ann: developer,
  ben: developer,
  team: { read: ['acme/staging/checkout', 'acme/production/checkout'], write: ['acme/staging/checkout'] },
  ops: { read: ['*'], write: ['*'], admin: true, metrics: true },
}

export const tokenOf = (user: string): string => `${user}-0123456789abcdefghij`

const http = { timeoutMs: 250, retries: 3, keepAlive: true }
const payment = { currency: 'EUR', timeoutMs: 8000, retries: 3 }
const stages = [{ ring: 'canary', seconds: 600 }, { ring: 'early', seconds: 1800 }]
const production = (service: string): string => `acme/production/${service}`
const [checkout, search, orders] = [production('checkout'), production('search'), production('orders')]

function puts (tenant: string, values: object): object[] {
  return Object.entries(values).map(([key, data]) => ({ tenant, collection: 'config', key, data }))
}

function newTenant (tenant: string, values: object): object[] {
  return [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'config' }, ...puts(tenant, values)]
}

function newDefaults (tenant: string, values: object): object[] {
  return [...newTenant(tenant, values), { type: 'collection-update', tenant, collection: 'config', shared: true }]
}

function newService (service: string): object[] {
  return [
    ...newTenant(`acme/dev/${service}`, { 'db.url': `postgres://localhost/${service}` }),
    ...newTenant(`acme/staging/${service}`, { 'db.url': `postgres://stage-db/${service}`, http: { ...http, timeoutMs: 800 } }),
    ...newTenant(production(service), { 'db.url': `postgres://prod-db/${service}`, 'db.pool': 50 }),
  ]
}

const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'jwk' }) as PublicKey

async function sealed (key: string): Promise<unknown> {
  return JSON.parse(await seal('"example"', { collection: 'config', key }, [{ name: 'checkout', publicKey }]))
}

/** Fills a new cluster, and returns the ids of proposals in several states. */
export async function fill (url: string): Promise<Record<string, number>> {
  async function send (user: string, path: string, body?: object, method = 'POST'): Promise<Required<ProposalSummary>> {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${tokenOf(user)}` }
    const response = await fetch(`${url}/${path}`, { headers, ...body && { method, body: JSON.stringify(body) } })
    if (!response.ok) throw new Error(await response.text())
    return await response.json() as Required<ProposalSummary>
  }
  const write = (user: string, message: string, changes: object[]) => send(user, 'imports', { message, changes })
  const propose = async (user: string, message: string, changes: object[], fields = {}): Promise<number> => (
    await send(user, 'imports', { message, changes, propose: true, ...fields })).id
  async function report (tenant: string, count: number, fields = {}): Promise<void> {
    const { revision } = await send('ops', 'cluster')
    const [, , name, ring = 'web'] = tenant.split('/')
    for (let at = 1; at <= count; at++) {
      const consumer = { name, instance: `${ring}-${at}`, inherit: true, intervalSeconds: 3600, revision, ...fields }
      await send('ops', `tenants/${encodeURIComponent(tenant)}/consumers`, consumer)
    }
  }
  async function reportRings (tenant: string): Promise<void> {
    for (const [ring, count] of Object.entries({ '/canary': 2, '/early': 6, '': 16 })) await report(tenant + ring, count)
  }

  await write('ops', 'Add the services', [
    ...newDefaults('acme', { 'db.pool': 10, http, 'log.level': 'info', tracing: true }),
    ...newDefaults('acme/dev', { 'log.level': 'debug' }),
    ...newDefaults('acme/staging', {}),
    ...newDefaults('acme/production', { 'log.level': 'warn' }),
    ...services.flatMap(newService),
    ...[checkout, search].flatMap((tenant) => stages.map(({ ring }) => ({ type: 'tenant-create', tenant: `${tenant}/${ring}`, ring: true }))),
    { type: 'collection-update', tenant: checkout, collection: 'config', pattern: 'db.pool', schema: { type: 'integer' } },
    ...puts(checkout, { payment: { ...payment, retries: 1 }, 'legacy-basket': true }),
  ])
  await send('ops', 'tokens', { name: 'deploy', read: ['acme'], propose: ['acme'], expiresSeconds: 90 * 86_400 })
  await send('ops', `tenants/${encodeURIComponent(checkout)}/recipients/checkout`, { publicKey }, 'PUT')
  const large = await propose('ben', 'Move to the new databases', services.filter((name) => name !== 'checkout').flatMap((name) => (
    puts(production(name), { 'db.url': `postgres://prod-db-2/${name}`, 'db.tls': true }))))
  const rejected = await propose('ben', 'Log all requests', puts(production('auth'), { 'log.level': 'debug' }))
  await send('ann', `proposals/${rejected}/reject`, { reason: 'The debug log contains session ids.' })
  const outdated = await propose('ann', 'Shrink the pool of orders', puts(orders, { 'db.pool': 30 }))
  const { previous, revision } = await write('ops', 'Add connections for the sale', puts(orders, { 'db.pool': 400 }))
  await report(orders, 4)
  await report(orders, 1, { revision: previous, rejected: { revision, reason: 'db.pool exceeds max_connections' } })
  await write('ben', 'Try the read replica', puts('acme/staging/catalog', { 'db.url': 'postgres://replica-db/catalog' }))
  await write('ops', 'Stop tracing by default', puts('acme', { tracing: false }))
  await write('ann', 'Try more connections', puts('acme/staging/checkout', { 'db.pool': 20, payment }))
  await report('acme/staging/checkout', 2)
  await report(production('mail'), 4)
  const harmful = await propose('ann', 'Send mail in larger batches', puts(production('mail'), { 'batch.size': 50_000 }))
  await send('ben', `proposals/${harmful}/approve`, {})
  const sent = await send('ops', `proposals/${harmful}`)
  await report(production('mail'), 4, { revision: sent.previous, rejected: { revision: sent.revision, reason: 'batch.size is above 1000' } })
  const applied = await propose('ann', 'Retry failed payments', puts(checkout, { payment }))
  await send('ben', `proposals/${applied}/approve`, {})
  for (const name of services.filter((each) => !['checkout', 'search', 'orders', 'mail'].includes(each))) await report(production(name), 3)
  await reportRings(checkout)
  await reportRings(search)
  const rollout = await propose('ann', 'Wait longer for the index', puts(search, { http: { ...http, timeoutMs: 800 } }), {
    stages: [{ ring: 'canary', seconds: 1 }, stages[1]],
  })
  await send('ben', `proposals/${rollout}/approve`, { reason: 'It has run in staging for a week.' })
  while ((await send('ann', `rollouts/${rollout}`)).stages[1]!.state !== 'baking') {
    await reportRings(search)
    await sleep(500)
  }
  const review = await propose('ben', 'Switch to the new payment provider', [
    ...puts(checkout, { payment: { ...payment, timeoutMs: 15000 }, 'db.pool': 80, 'payment.key': await sealed('payment.key') }),
    { type: 'delete', tenant: checkout, collection: 'config', key: 'legacy-basket' },
  ], { stages })
  return { review, large, outdated, applied, harmful, rollout }
}
