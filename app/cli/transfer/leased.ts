import { nameOf, type Item } from '../api/item.ts'
import { warnOnce } from './warn-once.ts'

/** Leaves out the keys that have a lease. As a permanent key, the copy of a lock would never be released. */
export async function * withoutLeased (items: AsyncIterable<Item>): AsyncGenerator<Item> {
  let count = 0
  let example = ''
  for await (const item of items) {
    if (item.value?.lease === undefined) yield item
    else if (count++ === 0) example = JSON.stringify(nameOf(item.tenant, item.collection, item.value.key))
  }
  if (count > 0) warnOnce(`keys with a lease are left out (${count}, such as ${example}).`)
}
