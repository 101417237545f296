import { test } from 'tap'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { Kv } from './kv.ts'

test('serves the Consul API on each node, and never responds with 404 during an outage', async (t) => {
  const cluster = await Cluster.start(t, 2, { CHANGEWELL_CONSUL_TENANT: 'acme', CHANGEWELL_LEADER_WAIT_SECONDS: '1' })
  const leader = await cluster.leader()
  const [follower] = await cluster.followers()
  await leader.write('POST', '/tenants', { name: 'acme' })
  const kv = new Kv(follower!.url)
  await kv.put('web/port', '80')
  const { index } = await new Kv(leader.url).get('web/?recurse')
  t.equal((await kv.get('web/?recurse')).index, index, 'both nodes have the same index')
  const leaderAddress = async (): Promise<unknown> => (await follower!.get('/v1/status/leader')).body
  t.equal(await leaderAddress(), new URL(follower!.url).host)

  const blocked = kv.get(`web/?recurse&index=${index}&wait=4s`)
  await kv.get('web/port')
  await leader.kill()
  await waitFor(async () => await leaderAddress() === '', 'the follower to lose its leader')
  const responses = await Promise.all([blocked, kv.get('web/?recurse'), kv.get('missing'), kv.send('PUT', 'web/port', '1'), kv.send('DELETE', 'missing')])
  for (const response of responses) matches(t, response, { status: 503, body: { code: 'NO_LEADER' } })
  const stale = await kv.get('web/port?raw&stale')
  t.strictSame([stale.body, stale.index, stale.headers.get('x-consul-knownleader')], ['80', index, 'false'])
  t.equal((await kv.get(`web/port?stale&index=${index + 1}`)).status, 503, 'a client that has seen a later state gets no earlier one')
})
