import { Slices } from '../../../lib/pacing/slices.ts'
import type { Store } from '../../../storage/rows/store.ts'
import { readFlags } from './flags.ts'
import type { Item } from './scan.ts'
import { bytesOf } from './values.ts'

/** Number of keys whose flags are read together. */
const itemsPerRead = 256

/** Requests that share a read also share its response. */
const rendered = new WeakMap<Item[], Promise<Buffer>>()

/** Returns keys with their values as JSON, in the format of Consul. */
export function renderItems (store: Store, items: Item[]): Promise<Buffer> {
  return rendered.get(items) ?? rendered.set(items, render(store, items)).get(items)!
}

async function render (store: Store, items: Item[]): Promise<Buffer> {
  const slices = new Slices()
  const parts = [Buffer.from('[')]
  for (let start = 0; start < items.length; start += itemsPerRead) {
    const group = items.slice(start, start + itemsPerRead)
    const flags = await Promise.all(group.map(({ collection: { tenant, id }, key, revision }) => (
      readFlags(store, { tenant, collection: id }, key, revision))))
    for (const [at, { path, revision, data }] of group.entries()) {
      if (slices.isOver) await slices.next()
      const bytes = bytesOf(data)
      const value = bytes.length === 0 ? 'null' : `"${bytes.toString('base64')}"`
      parts.push(Buffer.from(`${start + at === 0 ? '' : ','}{"LockIndex":0,"Key":${JSON.stringify(path)},"Flags":${flags[at]},` +
        `"Value":${value},"CreateIndex":${revision},"ModifyIndex":${revision}}`))
    }
  }
  return Buffer.concat([...parts, Buffer.from(']')])
}
