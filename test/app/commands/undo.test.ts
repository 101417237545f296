import { test } from 'tap'
import { callOf, openStreamCall, type Call } from '../../../cli/api/call.ts'
import { undoWrite } from '../../../cli/writes/undo-write.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { matches } from '../../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { commandsOf, start } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

test('undo and the warnings of revert', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  const put = async (key: string, data: unknown, fields = {}): Promise<number> => (
    (await node.put(`${keysPath}/${key}`, { data, ...fields })).body.revision)
  const valueOf = async (key: string): Promise<unknown> => (await node.get(`${keysPath}/${key}`)).body.data

  await t.test('previews an undo, makes it once, and warns about a schema', async (t) => {
    for (const data of [1, 'text']) await put('k', data)
    await node.put('/tenants/acme/collections/settings/schemas/k', { schema: { type: 'string' } })
    const change = '~ acme/settings/k\n    "text" → 1\n'
    const stderr = /violate a schema:\n {2}acme\/settings k: the value must be string/
    matches(t, await changewell('undo', '4', '--dry-run'), { code: 0, stdout: `${change}Nothing was written. Without --dry-run, this command makes 1 change.\n`, stderr })
    matches(t, await changewell('undo', '4', '-m', 'Back'), { code: 0, stdout: `${change}The write was undone at revision 6 with 1 change. To undo this, run: changewell undo 6\n`, stderr })
    matches(t, await node.newest(1), [{ data: 1, message: 'Back' }])
    matches(t, await changewell('undo', '4'), { code: 0, stdout: 'Nothing to do: an undo of the write at revision 4 would change nothing.\n' })
    matches(t, JSON.parse((await changewell('undo', '6', '--json')).stdout), { revision: 7, changes: [{ data: 'text' }] })
  })

  await t.test('explains a conflict and a wrong revision', async (t) => {
    matches(t, await changewell('undo', '3'), { code: 1, stdout: '', stderr: /later write at revision 7 has changed the key "k" of collection "settings" of tenant "acme"\. Nothing was written/ })
    matches(t, await changewell('undo', 'acme'), { code: 2, stderr: /A revision is a number/ })
  })

  await t.test('does not advise the undo of a write that has repeated the value', async (t) => {
    const [, wrong] = [await put('twice', 1), await put('twice', 2), await put('twice', 2)]
    const { stderr } = await changewell('undo', `${wrong}`)
    t.match(stderr, /repeated the value.*\nTo discard both, run: changewell revert acme\/settings twice --at \d+\n$/)
  })

  await t.test('asks on a terminal', async (t) => {
    const command = `undo ${await put('asked', 1)} --url ${node.url}`
    matches(t, await runInTerminal(t, [command], [['[y/N] ', 'n\r']]), { code: 1, output: /^- acme\/settings\/asked\r\n.*Undo the write with 1 change\?/s })
    t.equal(await valueOf('asked'), 1)
    matches(t, await runInTerminal(t, [command], [['[y/N] ', 'y\r']]), { code: 0 })
    t.equal(await valueOf('asked'), undefined)
  })

  await t.test('states the size of an undo that deletes a tenant', async (t) => {
    const place = { tenant: 'globex', collection: 'env' }
    const changes = [{ type: 'tenant-create', tenant: 'globex' }, { type: 'collection-create', ...place }, { ...place, key: 'k', data: 1 }]
    const { revision } = (await node.post('/imports', { changes })).body
    const size = 'This undo changes 1 tenant, and deletes 1 tenant with all data, 1 collection with all keys, 1 key\\.'
    const asked = await runInTerminal(t, [`undo ${revision} --url ${node.url}`], [['[y/N] ', 'n\r']])
    matches(t, asked, { code: 1, output: new RegExp(`${size} Undo the write with 3 changes\\?`) })
    matches(t, await changewell('undo', `${revision}`), { code: 0, stderr: new RegExp(size) })
  })

  await t.test('a revert does not call the data the same if it skips a key', async (t) => {
    const revision = await put('leased', 1)
    await put('leased', 2, { lease: (await node.post('/leases', { ttlSeconds: 600 })).body.id })
    matches(t, await changewell('revert', 'acme', '--at', String(revision)), {
      code: 0,
      stdout: `Nothing was written, but the data may still differ from revision ${revision}.\n`,
      stderr: 'changewell: warning: The key leased of acme/settings stays as it is, because it has a lease.\n',
    })
  })

  await t.test('--revert-on-failure claims nothing after a lost response', async (t) => {
    const call = callOf(await openStreamCall(node.url))
    const losing: Call = async (...request) => {
      await call(...request)
      throw new ExplainedError('the connection was lost.')
    }
    const revision = await put('lost', 1)
    const write = { tenant: 'acme', previous: revision - 1, revision }
    t.match(await undoWrite(losing, write), /^The write may remain.*\nTo make sure, run: changewell undo \d+$/)
    t.match(await undoWrite(call, write), /^Nothing was undone, because an undo would change nothing/)
  })

  await t.test('--revert-on-failure uses a revert on a node without undo, if it is exact', async (t) => {
    const call = callOf(await openStreamCall(node.url))
    const old: Call = (method, path, body) => call(method, path.replace(/undo$/, 'unknown'), body)
    const undo = (revision: number): Promise<string> => undoWrite(old, { tenant: 'acme', previous: revision - 1, revision })
    await put('old', 1)
    const written = await put('old', 2)
    t.equal(await undo(written), `The write was undone at revision ${written + 1}.`)
    t.equal(await valueOf('old'), 1)
    t.match(await undo(written), /^The write was not undone: a revert would also undo the later revision/)
    const lease = (await node.post('/leases', { ttlSeconds: 600 })).body.id
    t.match(await undo(await put('old', 3, { lease })), /^The write was not undone: the node runs a release without undo/)
    await changewell('collections', 'share', 'acme/settings')
    await node.post('/tenants', { name: 'acme/eu' })
    const { revision } = (await node.put('/tenants/acme%2Feu/collections/settings/keys/old', { data: 4 })).body
    t.match(await undo(revision), /^The write was not undone: the node runs a release without undo/, 'a first override')
  })
})

test('undo --wait waits for the consumers of all tenants of the write', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.post('/imports', { changes: [{ type: 'tenant-create', tenant: 'globex' }, { type: 'collection-create', tenant: 'globex', collection: 'settings' }] })
  await node.post('/changes', { changes: ['acme', 'globex'].map((tenant) => ({ tenant, collection: 'settings', key: 'k', data: 1 })) })
  const report = (tenant: string, revision: number): Promise<unknown> => (
    node.post(`/tenants/${tenant}/consumers`, { name: 'web', instance: 'one', revision, intervalSeconds: 600 }))
  for (const tenant of ['acme', 'globex']) await report(tenant, 6)
  const { output, ended } = start(t, ['undo', '5', '--wait', '60s'], { CHANGEWELL_URL: node.url })
  await waitFor(() => output.stderr.includes('0 of 2 consumers'), 'the wait')
  await report('acme', 8)
  await waitFor(() => output.stderr.includes('1 of 2 consumers'), 'the first consumer')
  await report('globex', 8)
  const stderr = /2 of 2 consumers have applied revision 8/
  matches(t, await ended, { code: 0, stdout: /The write was undone at revision 8/, stderr })
})
