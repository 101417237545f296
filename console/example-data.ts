/** The data of the screenshots: a company that keeps 30 services with three environments in Git. */
import { generateKeyPairSync, hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { openReplica, type Replica } from '../clients/node/src/index.ts'
import { hashOf, keyOf, present, type ItemName } from '../formats/mark/item.ts'
import { emptyState, encodeState, type MarkEntry } from '../formats/mark/state.ts'
import type { ConsumerList } from '../model/consumer.ts'
import { seal } from '../model/sealed/cipher.ts'
import type { PublicKey } from '../model/sealed/recipient.ts'
import type { RolloutDetails } from '../presentation/responses.ts'

const services = `accounts ads analytics auth basket billing catalog checkout coupons delivery
  exports fraud gateway images inventory invoices ledger loyalty mail orders payments pricing
  ratings refunds reports returns search shipping support tax`.split(/\s+/)

const developer = { read: ['acme'], write: ['acme/dev', 'acme/staging'], propose: ['acme'], approve: ['acme'] }

export const identities = {
  ann: developer,
  ben: developer,
  ci: { read: ['*'], write: ['*'] },
  team: { read: ['acme/dev/checkout', 'acme/staging/checkout', 'acme/production/checkout'], write: ['acme/staging/checkout'] },
  ops: { read: ['*'], write: ['*'], admin: true, metrics: true },
}

export const tokenOf = (user: string): string => `${user}-0123456789abcdefghij`

interface Change extends ItemName {
  type?: string
  data?: unknown
  schema?: object
}

const http = { timeoutMs: 250, retries: 3, keepAlive: true }
const payment = { currency: 'EUR', timeoutMs: 8000, retries: 3 }
const flag = { state: 'ENABLED', variants: { on: true, off: false }, defaultVariant: 'off' }
const production = (service: string): string => `acme/production/${service}`
const tenantPath = (tenant: string): string => `tenants/${encodeURIComponent(tenant)}`
const checkout = production('checkout')

function puts (tenant: string, values: object): Change[] {
  return Object.entries(values).map(([key, data]) => ({ tenant, collection: 'config', key, data }))
}

function newTenant (tenant: string, values: object): Change[] {
  return [
    { type: 'tenant-create', tenant },
    { type: 'collection-create', tenant, collection: 'config' },
    ...puts(tenant, values),
  ]
}

function newDefaults (tenant: string, values: object): Change[] {
  return [...newTenant(tenant, values), { type: 'collection-update', tenant, collection: 'config', shared: true }]
}

function newService (service: string): Change[] {
  return [
    ...newTenant(`acme/dev/${service}`, { 'db.url': `postgres://localhost/${service}` }),
    ...newTenant(`acme/staging/${service}`, { 'db.url': `postgres://stage-db/${service}` }),
    ...newTenant(production(service), { 'db.url': `postgres://prod-db/${service}`, 'db.pool': 50 }),
  ]
}

const firstChanges: Change[] = [
  ...newDefaults('acme', { currency: 'EUR', 'db.pool': 10, http, 'log.level': 'info' }),
  ...newDefaults('acme/dev', { 'log.level': 'debug' }),
  ...newDefaults('acme/staging', {}),
  ...newDefaults('acme/production', { 'log.level': 'warn' }),
  ...services.flatMap(newService),
  { type: 'collection-update', tenant: checkout, collection: 'config', pattern: 'db.pool', schema: { type: 'integer' } },
  ...puts(checkout, { payment: { ...payment, retries: 1 }, 'legacy-basket': true, 'one-page': flag }),
  ...puts('acme/staging/checkout', { 'one-page': { ...flag, defaultVariant: 'on' } }),
  ...puts('acme/dev/checkout', { 'one-page': { ...flag, state: 'DISABLED' } }),
]

const publicKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'jwk' }) as PublicKey

async function sealed (key: string): Promise<unknown> {
  return JSON.parse(await seal('"example"', { collection: 'config', key }, [{ name: 'checkout', publicKey }]))
}

/** Returns names like those of the pods of a Deployment. */
function podsOf (tenant: string, count: number): string[] {
  const suffixOf = (text: string, length: number): string => hash('sha256', text).slice(0, length)
  const replicaSet = `${tenant.split('/').at(-1)}-${suffixOf(tenant, 4)}`
  return Array.from({ length: count }, (_, at) => `${replicaSet}-${suffixOf(tenant + at, 4)}`)
}

/**
 * Fills a new cluster, and returns the ids of proposals and rollouts in several states.
 *
 * @param running gets the instances that keep running. The caller must close them.
 */
export async function fill (url: string, running: Replica[]): Promise<Record<string, number>> {
  async function send<Reply = Required<RolloutDetails>> (
    user: string, path: string, body?: object, method = 'POST'
  ): Promise<Reply> {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${tokenOf(user)}` }
    const response = await fetch(`${url}/${path}`, { headers, ...body && { method, body: JSON.stringify(body) } })
    if (!response.ok) throw new Error(await response.text())
    return await response.json() as Reply
  }

  async function propose (user: string, message: string, changes: Change[]): Promise<number> {
    return (await send(user, 'imports', { message, changes, propose: true })).id
  }

  const entries = new Map<string, MarkEntry>()
  let markVersion = 0

  /** Writes like `apply --git`. */
  function merge (message: string, changes: Change[]): Promise<Required<RolloutDetails>> {
    const id = hash('sha1', message)
    for (const change of changes) {
      const value = change.data ?? change.schema
      const content = value === undefined ? present : Buffer.from(JSON.stringify(value))
      const [replaced = ''] = entries.get(keyOf(change)) ?? []
      entries.set(keyOf(change), [hashOf(content), replaced, id.slice(0, 12), markVersion])
    }
    const parts = [encodeState({ ...emptyState(), entries })]
    const mark = { tenant: 'acme', kind: 'git', ifVersion: markVersion++, parts }
    const commit = { id, url: `https://git.example.com/acme/config/commit/${id}` }
    return send('ci', 'imports', { message, changes, commit, mark, rollout: true })
  }

  /** One report is enough for an instance that gets no rollout. */
  async function report (tenant: string, count: number, fields = {}): Promise<void> {
    const { revision } = await send('ops', 'cluster')
    const program = { name: tenant.split('/').at(-1), inherit: true, intervalSeconds: 3600, revision }
    await Promise.all(podsOf(tenant, count).map((instance) => (
      send('ops', `${tenantPath(tenant)}/consumers`, { ...program, instance, readiness: { state: 'ready' }, ...fields }))))
  }

  async function start (name: string, count: number): Promise<void> {
    const tenant = production(name)
    for (const instance of podsOf(tenant, count)) {
      running.push(await openReplica({
        url,
        token: tokenOf('ops'),
        tenant,
        inherit: true,
        consumer: { name, instance, ready: () => true },
        validate (view) {
          const currency = String(view.collection('config').get('currency'))
          if (currency.length !== 3) throw new Error(`Invalid currency code: ${currency}`)
        },
      }))
    }
    const path = `${tenantPath(tenant)}/consumers`
    while ((await send<ConsumerList>('ops', path)).conditions!.current < count) await sleep(200)
  }

  async function waitForRollout (id: number, isReached: (rollout: RolloutDetails) => boolean): Promise<void> {
    while (!isReached(await send('ops', `rollouts/${id}`))) await sleep(200)
  }

  await merge('Add the services', firstChanges)
  await send('ops', 'tokens', { name: 'deploy', read: ['acme'], propose: ['acme'], expiresSeconds: 90 * 86_400 })
  await send('ops', `${tenantPath(checkout)}/recipients/checkout`, { publicKey }, 'PUT')
  const rejected = await propose('ben', 'Log all requests', puts(production('auth'), { 'log.level': 'debug' }))
  await send('ann', `proposals/${rejected}/reject`, { reason: 'The debug log contains session ids.' })
  const outdated = await propose('ben', 'Shrink the pool of orders', puts(production('orders'), { 'db.pool': 30 }))
  await merge('Add connections for the sale', puts(production('orders'), { 'db.pool': 400 }))
  await merge('Wait longer for other services', puts('acme', { http: { ...http, timeoutMs: 400 } }))
  await merge('Try more connections', puts('acme/staging/checkout', { 'db.pool': 20, payment }))
  await merge('Retry failed payments', puts(checkout, { payment }))
  const stages = [{ ring: '10%', seconds: 600 }, { ring: '50%', seconds: 1800 }]
  await send('ops', `${tenantPath('acme/production')}/protection`, { stages }, 'PUT')

  const live = { checkout: 6, billing: 6, search: 12 }
  for (const [at, name] of services.entries()) {
    await report(`acme/dev/${name}`, 1)
    await report(`acme/staging/${name}`, 2)
    if (!(name in live)) await report(production(name), 3 + at % 4)
  }
  await report(production('orders'), 2, { readiness: { state: 'unready', reason: 'status 503: too many connections' } })
  for (const [name, count] of Object.entries(live)) await start(name, count)

  const { id: caught } = await merge('Bill in dollars', puts(production('billing'), { currency: 'USDD' }))
  const { id: rollout } = await merge('Wait longer for the index', puts(production('search'), { http: { ...http, timeoutMs: 800 } }))
  await waitForRollout(caught, ({ state, returning }) => state === 'aborted' && returning === undefined)
  await waitForRollout(rollout, ({ programs = [] }) => programs.some(({ counts }) => counts.trying > 0))

  const large = await propose('ann', 'Move to the new databases', services.slice(10, 18).flatMap((name) => (
    puts(production(name), { 'db.url': `postgres://prod-db-2/${name}`, 'db.tls': true }))))
  const review = await propose('ben', 'Switch the payment provider', [
    ...puts(checkout, { payment: { ...payment, timeoutMs: 15000 }, 'db.pool': 80, 'payment.key': await sealed('payment.key') }),
    { type: 'delete', tenant: checkout, collection: 'config', key: 'legacy-basket' },
  ])
  await send('ops', `${tenantPath(production('accounts'))}/freeze`, { reason: 'Migration of the user database' }, 'PUT')
  return { review, large, outdated, caught, rollout }
}
