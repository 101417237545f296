/* The example company of the demo: its data, its services, and what a person can try with them. */
import type { Call } from '../../../api/call.ts'
import { tenantPath } from '../../../api/paths.ts'

const production = 'example/production'

/** The services inherit these values. */
const defaults = { TIME_ZONE: 'UTC', CURRENCY: 'EUR', LOG_LEVEL: 'info' }

const services = {
  checkout: { PAYMENT_TIMEOUT_MS: 2000, LOCALE: 'en-US' },
  search: { PAGE_SIZE: 20 },
  mail: { SENDER: 'shop@example.com' },
}

export const instances = Object.keys(services).flatMap((service) => [1, 2].map((number) => (
  { name: `${service}-${number}`, service, collection: `${production}/${service}/env` })))

/**
 * An ordinary program, which knows nothing of Changewell. It crashes with an unknown time zone. With an invalid
 * currency, it keeps running and fails its probe. With an invalid locale, only its orders fail.
 * Its argument is its port.
 */
export const serviceSource = `
process.on('uncaughtExceptionMonitor', (error) => console.log('crashes: ' + error))
const { TIME_ZONE: timeZone, CURRENCY: currency, LOCALE: locale } = process.env
const clock = new Intl.DateTimeFormat('en', { timeZone })
const price = (locale) => new Intl.NumberFormat(locale, { style: 'currency', currency }).format(42)
const orders = { 200: 0, 500: 0 }
let hasFailed = false

function metrics () {
  const lines = Object.entries(orders).map(([status, count]) => (
    'http_requests_total{path="/order",status="' + status + '"} ' + count))
  return ['# TYPE http_requests_total counter', ...lines, ''].join('\\n')
}

require('node:http').createServer(({ url }, response) => {
  if (url === '/metrics') return response.setHeader('content-type', 'text/plain').end(metrics())
  try {
    response.end(url === '/order' ? price(locale) : price('en'))
  } catch (error) {
    response.writeHead(500).end()
    console.error(String(error))
    if (!hasFailed) console.log('keeps running, but answers with status 500')
    hasFailed = true
  }
  if (url === '/order') orders[response.statusCode]++
}).listen(process.argv[2], '127.0.0.1', () => {
  console.log('runs in the time zone ' + clock.resolvedOptions().timeZone + ' with the currency ' + currency)
})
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
  const pageOf = (key: string, tenant = production): string => `${url}/#/data/${encodeURIComponent(tenant)}/env/${key}`
  return `
Console: ${url}/

All data is an example. ${instances.length} real instances run these services: ${Object.keys(services).join(', ')}.
They inherit their time zone and currency from ${production}, and a few of them try each change first.

Make a mistake:
  1. Open ${pageOf('TIME_ZONE')}
  2. Select Edit, and replace UTC with the typo Europe/Berln. It crashes every service that gets it.
  3. Select Preview and Start rollout, and watch this terminal.

Make a mistake that crashes nothing:
  4. Open ${pageOf('CURRENCY')}
  5. Replace EUR with EURO in the same way. The services then answer with status 500, and their probe notices it.

Make a mistake that passes the probe:
  6. Open ${pageOf('LOCALE', `${production}/checkout`)}
  7. Replace en-US with en_US. The probe passes, but the orders of the demo's customers fail. The cluster compares the
     requests of the instances, tries twice to rule out chance, and takes the change back in about two minutes.

Then try the time zone Europe/Berlin, which reaches all instances. Ctrl-C stops the demo and deletes its data.

`
}
