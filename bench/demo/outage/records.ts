import { readDebianPackages } from '../debian.ts'
import type { Source } from '../record.ts'

const recordCount = 50_000

const shops = 5000
const flags = 1000
const products = 22_000

const cities = ['Berlin', 'Kraków', 'São Paulo', 'Zürich', 'Malmö', 'Győr', 'Plzeň', 'Cádiz', '東京', 'Αθήνα'] as const
const items = ['Espresso cups', 'Wool blanket', 'Desk lamp', 'Hiking boots', 'Rain jacket', 'Bread knife', 'Crème brûlée torch'] as const
const teams = ['checkout', 'search', 'payments', 'mobile', 'logistics'] as const

/** Returns 50,000 packages from the index of a Debian system. On other systems, returns generated settings. */
export async function demoRecords (): Promise<Source> {
  // The index can contain several versions of a package.
  const packages = new Map((await readDebianPackages(Infinity))?.records.map((record) => [record.key, record]))
  if (packages.size < recordCount) return shopSettings()
  // In the URLs of the services, the first slash ends the name of the collection.
  const records = [...packages.values()].slice(0, recordCount)
    .map((record) => ({ ...record, collection: record.collection.replaceAll('/', '-') }))
  return { name: 'the package index', tenant: 'demo', records }
}

/** Returns 50,000 settings of an online shop, the same ones in each run. */
export function shopSettings (): Source {
  const record = (collection: string, key: string, data: unknown) => ({ collection, key, data: JSON.stringify(data) })
  const prices = (['de', 'pl'] as const).flatMap((country, place) => Array.from({ length: products }, (_, at) => (
    record('prices', `${country}/${String(10_000 + at)}`, {
      name: items[at % items.length],
      price: { amount: (499 + at * 37 % 20_000) / 100 * (place === 0 ? 1 : 4), currency: place === 0 ? 'EUR' : 'PLN' },
      taxRate: place === 0 ? 0.19 : 0.23,
      stock: at * 13 % 250,
      shipping: { days: 1 + at % 5, carriers: ['DHL', 'DPD', 'GLS'].slice(at % 3) },
    }))))
  return {
    name: 'an online shop',
    tenant: 'demo',
    records: [
      ...prices,
      ...Array.from({ length: shops }, (_, at) => record('shops', `shop-${at}`, {
        city: cities[at % cities.length], opens: `${7 + at % 4}:00`, closes: `${18 + at % 4}:30`, pickup: at % 3 === 0,
      })),
      ...Array.from({ length: flags }, (_, at) => record('flags', `${teams[at % teams.length]}.feature-${at}`, {
        enabled: at % 2 === 0, percentage: at % 101, owner: `${teams[at % teams.length]}@shop.example`,
      })),
    ],
  }
}
