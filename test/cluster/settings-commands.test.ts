import t from 'tap'
import type { Settings } from '../../presentation/responses.ts'
import { commandsOf } from '../app/command.ts'
import { startEndpoint } from '../rollouts/endpoint.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'

t.test('loses no change of simultaneous commands on different nodes', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  for (const node of cluster.up) {
    await waitFor(async () => Number((await node.get('/cluster')).body.clusterVersion) >= 4, 'cluster version 4')
  }
  const names = ['a', 'b', 'c', 'd']
  // The server answers all test calls together, so the commands read the settings at the same time.
  const held: Array<() => void> = []
  const url = await startEndpoint(t, (_, response) => {
    if (held.push(() => response.end()) === names.length) for (const release of held) release()
  })
  // The start of many commands can delay the heartbeats.
  await leader.write('PUT', '/cluster/settings', { electionMs: 20_000, healthChecks: names.map((name) => ({ name: `old-${name}`, url })) })
  for (const name of names) await leader.write('POST', '/tenants', { name })
  await cluster.settled()

  const results = await Promise.all(names.flatMap((name, at) => {
    const changewell = commandsOf(t, cluster.up[at % 3]!)
    return [
      changewell('checks', 'set', name, url, '--timeout', '1m'),
      changewell('checks', 'delete', `old-${name}`),
      changewell('rollouts', 'defaults', name, '5%:1m'),
    ]
  }))
  t.strictSame(results.filter(({ code }) => code !== 0), [])
  for (const node of cluster.up) {
    const { healthChecks, defaultStages } = (await node.get('/cluster/settings?consistency=linearizable')).body as Settings
    t.strictSame(healthChecks!.map(({ name }) => name).sort(), names)
    t.strictSame(defaultStages!.map(({ tenant }) => tenant).sort(), names)
  }
  t.ok(await cluster.checksum())
})
