import { createHash, randomBytes } from 'node:crypto'
import { test } from 'tap'
import { Installation } from '../support/installation.ts'
import { restartsOf } from '../support/namespace.ts'

// The limit is the memory that the chart requests.
const store = await Installation.install('memory', { replicas: 1, 'resources.limits.memory': '512Mi' })
const keys = '/tenants/large/collections/values/keys'
const valueCount = 400
const hashes: string[] = []

const hashOf = (value: string) => createHash('sha256').update(value).digest('hex')
const restarts = async () => (await store.nodes()).map(restartsOf)

test(`stores ${valueCount} values of 1 MB within a limit of 512 MiB`, async (t) => {
  await store.request('POST', '/tenants', { name: 'large' })
  await store.request('POST', '/tenants/large/collections', { name: 'values' })
  for (let key = 0; key < valueCount; key++) {
    // Random bytes cannot be compressed.
    const data = randomBytes(750_000).toString('base64')
    await store.request('PUT', `${keys}/${key}`, { data })
    hashes.push(hashOf(data))
  }
  t.strictSame(await restarts(), [0], 'is not killed')
})

test('starts again within the limit, and reads all values', async (t) => {
  await store.kubectl('delete', 'pod', 'changewell-0')
  await store.ready()
  const found: string[] = []
  for (let key = 0; key < valueCount; key++) found.push(hashOf((await store.request('GET', `${keys}/${key}`)).data))
  t.strictSame(found, hashes)
  t.strictSame(await restarts(), [0], 'is not killed')
})
