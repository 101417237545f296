/* The example company of the demo: its data, its services, and what a person can try with them. */
import type { Call } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'

const production = 'example/production'

/** The services inherit these values. */
const defaults = { TIME_ZONE: 'UTC', CURRENCY: 'EUR', LOG_LEVEL: 'info' }

const services = {
  checkout: { PAYMENT_TIMEOUT_MS: 2000 },
  search: { PAGE_SIZE: 20 },
  mail: { SENDER: 'shop@example.com' },
}

export const instances = Object.keys(services).flatMap((service) => [1, 2].map((number) => (
  { name: `${service}-${number}`, service, collection: `${production}/${service}/env` })))

/** An ordinary program, which knows nothing of Changewell. It crashes with an unknown time zone. */
export const serviceSource = `
process.on('uncaughtExceptionMonitor', (error) => console.log('crashes: ' + error))
const clock = new Intl.DateTimeFormat('en', { timeZone: process.env.TIME_ZONE })
console.log('runs in the time zone ' + clock.resolvedOptions().timeZone)
setInterval(() => {}, 60000)
`

export async function createCompany (call: Call): Promise<void> {
  const changes = [
    { type: 'tenant-create', tenant: 'example' },
    ...creationOf(production, defaults),
    { type: 'collection-update', tenant: production, collection: 'env', shared: true },
    ...Object.entries(services).flatMap(([name, values]) => creationOf(`${production}/${name}`, values)),
  ]
  await call('POST', '/imports', { changes, message: 'Example data of changewell demo' })
  await call('PUT', `${tenantPath(production)}/protection`, { stages: [{ ring: '5%', seconds: 5 }] })
}

function creationOf (tenant: string, values: object): object[] {
  return [
    { type: 'tenant-create', tenant },
    { type: 'collection-create', tenant, collection: 'env' },
    ...Object.entries(values).map(([key, data]) => ({ type: 'put', tenant, collection: 'env', key, data })),
  ]
}

export function introduction (url: string): string {
  return `
Console: ${url}/

All data is an example. ${instances.length} real processes run these services: ${Object.keys(services).join(', ')}.
They inherit their time zone from ${production}, and a few of them try each change first.

Make a mistake:
  1. Open ${url}/#/data/${encodeURIComponent(production)}/env/TIME_ZONE
  2. Select Edit, and replace UTC with the typo Europe/Berln. It crashes every service that gets it.
  3. Select Preview and Start rollout, and watch this terminal.

Then try Europe/Berlin, which reaches all instances. Ctrl-C stops the demo and deletes its data.

`
}
