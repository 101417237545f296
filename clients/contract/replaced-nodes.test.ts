import t from 'tap'
import { createCollection } from '../../test/support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../../test/support/cluster/cluster.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import './case.ts'
import { allHave, startPrograms } from './programs.ts'

void t.test('each library, run and sync follow a cluster whose nodes are all replaced', async (t) => {
  const cluster = await Cluster.start(t, 1, { CHANGEWELL_STREAM_HEARTBEAT_SECONDS: '1' })
  const first = cluster.nodes[0]!
  await createCollection(first)
  await first.set('COLOUR', 'blue')
  const programs = await startPrograms(t, first.url)
  await allHave(t, programs, 'blue')

  async function replace (old: ClusterNode): Promise<ClusterNode> {
    const added = await cluster.add({ CHANGEWELL_JOIN: old.proxy.address })
    await cluster.settled()
    const { status } = await added.write('DELETE', `/cluster/members/${old.id}`, undefined)
    t.equal(status, 204)
    return added
  }

  const second = await replace(first)
  await first.kill()
  await second.set('COLOUR', 'green')
  await allHave(t, programs, 'green')

  // The removed node continues to run.
  const third = await replace(second)
  await third.set('COLOUR', 'red')
  await allHave(t, programs, 'red')

  for (const { name, replica, log } of programs) {
    await waitFor(() => log().includes('update the URLs'), 'the warning')
    t.equal(log().match(/update the URLs/g)?.length, 1, `${name} asks once for new URLs`)
    if (replica !== undefined) t.equal((await replica.status()).state, 'current', name)
  }
})
