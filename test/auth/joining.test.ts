import { test, type Test } from 'tap'
import type { Config } from '../../app/config.ts'
import type { CommandDraft } from '../../model/types.ts'
import { convertToNewCluster } from '../support/convert-to-new-cluster.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { secure } from './secured.ts'

/** Opens the peer port, and returns its address and a function that joins or announces the node. */
async function listen ({ app, port }: TestNode): Promise<{ address: string, announce: () => Promise<void> }> {
  const address = await app.raft.listen('127.0.0.1', 0)
  const host = '127.0.0.1'
  return { address, announce: () => app.raft.announce({ peer: { host, port: Number(address.split(':')[1]) }, api: { host, port } }) }
}

async function start (
  t: Test, config: Partial<Config>
): Promise<{ node: TestNode, address: string, announce: () => Promise<void> }> {
  const node = await startNode(t, config)
  return { node, ...await listen(node) }
}

test('is never open while it joins a secured cluster, and gets the tokens with a snapshot', async (t) => {
  const { node: original, admin } = await secure(t)
  const { dataDir } = original.app.config
  await original.app.close()
  // The log of a recovered cluster does not contain the tokens.
  await convertToNewCluster(dataDir)
  const first = await start(t, { dataDir })
  await first.announce()
  const { node, announce } = await start(t, { join: first.address, role: 'replica' })
  const { database, access } = node.app
  const restore = database.restore.bind(database)
  let wasOn = false
  database.restore = (open) => {
    wasOn = access.isOn
    return restore(open)
  }
  await announce()
  t.equal(wasOn, true, 'requires authentication before it has data')
  t.equal((await node.get('/whoami', admin)).body.identity, 'token:admin')
  t.equal((await node.get('/changes')).status, 401)
  // A node that has missed the first token would forward these proposals.
  const proposals: CommandDraft[] = [{ kind: 'write', compare: [], then: [{ type: 'put', data: Buffer.from('1') }] }, { kind: 'settings', settings: {} }]
  for (const proposal of proposals) await t.rejects(node.app.raft.propose(proposal), /UNAUTHENTICATED/)
  t.equal((await node.post('/changes', { data: 1 }, admin)).status, 201)
})
