import { toJson } from '../files/format.ts'
import { nameOf, type Item } from '../api/item.ts'
import { warnOnce } from './warn-once.ts'

/**
 * Leaves out the keys that have a lease. As a permanent key, the copy of a lock would never be released. A key that was
 * written with `--for` gets the permanent value that would return.
 */
export async function * loadableItems (items: AsyncIterable<Item>): AsyncGenerator<Item> {
  let count = 0
  let example = ''
  for await (const item of items) {
    if (item.value?.previousJson !== undefined) yield await withPermanentValue(item)
    else if (item.value?.lease === undefined) yield item
    else if (count++ === 0) example = JSON.stringify(nameOf(item.tenant, item.collection, item.value.key))
  }
  if (count > 0) warnOnce(`keys with a lease are left out (${count}, such as ${example}).`)
}

async function withPermanentValue (item: Item): Promise<Item> {
  const { ttlSeconds, previousJson, ...value } = item.value!
  const data = await toJson(Buffer.from(previousJson!), 'json', `${item.place}: the field "previousJson"`)
  warnOnce('keys that were written with --for get their permanent values. Their temporary values are left out.')
  return { ...item, value: { ...value, data } }
}
