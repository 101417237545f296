import { test } from 'tap'
import { keysPath } from '../support/node.ts'
import { secure } from './secured.ts'

test('collection and comparedTo reveal nothing from after a rename to a hidden name', async (t) => {
  const { node, admin, create } = await secure(t)
  const reader = await create('reader', { read: ['acme'] })
  const { id } = (await node.post('/tenants', { name: 'acme' }, admin)).body
  await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
  const { revision: before } = (await node.put(`${keysPath}/k`, { data: 'earlier' }, admin)).body
  await node.put('/tenants/acme', { name: 'hidden' }, admin)
  const { revision: after } = (await node.put('/tenants/hidden/collections/settings/keys/k', { data: 'hidden' }, admin)).body
  const read = async (query: string): Promise<string> => (await node.get(`/snapshot?${query}`, reader)).text
  const queries = ['collection=settings', `comparedTo=${before}`, `revision=${after}&comparedTo=${before}`, `revision=${before}&comparedTo=${after}`]

  async function check (state: string): Promise<void> {
    for (const [tenant, expected] of [['acme', [404, 404, 404, 200]], [id, [403, 403, 403, 403]]]) {
      const responses = await Promise.all(queries.map((query) => node.get(`/snapshot?tenant=${tenant}&${query}`, reader)))
      t.strictSame(responses.map(({ status }) => status), expected, `${state}: ${tenant}`)
      t.strictSame(responses.filter(({ text }) => text.includes('hidden')), [], `${state}: ${tenant}`)
    }
    const text = await read(`tenant=acme&collection=settings&revision=${before}&comparedTo=${after}`)
    t.strictSame([text.includes('earlier'), text.includes('changedOnly')], [true, false], `${state}: the earlier state is whole`)
  }

  await check('renamed')
  t.equal((await node.delete('/tenants/hidden?recursive=true', admin)).status, 200)
  await check('deleted')
})
