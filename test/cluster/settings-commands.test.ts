import t from 'tap'
import type { Settings } from '../../presentation/responses.ts'
import { commandsOf } from '../app/command.ts'
import { previousBuild } from '../prepare/releases.ts'
import { startEndpoint } from '../rollouts/endpoint.ts'
import { program } from '../support/build.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { programIn } from '../support/release.ts'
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

t.test('changes checks while a member runs release 0.3.0', { skip: previousBuild.missing }, async (t) => {
  const cluster = new Cluster(t, {}, programIn(previousBuild.folder))
  const old = await cluster.add()
  await waitFor(async () => (await old.get('/cluster')).body.clusterVersion === 3, 'cluster version 3')
  const changewell = commandsOf(t, old)
  const url = await startEndpoint(t, (_, response) => response.end())
  const plain = url.replace('127.0.0.1', '0.0.0.0')
  matches(t, await changewell('checks', 'set', 'smoke', url), { code: 0, stderr: /this node cannot test a check/ })
  matches(t, await changewell('checks', 'set', 'plain', plain, '--allow-http'), { code: 1, stderr: /needs release 0.4.0/ })

  const node = await cluster.add({ CHANGEWELL_JOIN: old.proxy.address })
  await cluster.settled()
  await node.kill()
  node.program = program()
  await node.start()
  await cluster.settled()
  const upgraded = commandsOf(t, node)
  matches(t, await upgraded('checks', 'set', 'other', url), { code: 0, stderr: /test call: healthy/ })
  matches(t, await upgraded('checks', 'set', 'plain', plain, '--allow-http'), { code: 1, stderr: /needs cluster version 4/ })
  matches(t, await upgraded('checks', 'delete', 'smoke'), { code: 0 })
  matches(t, (await old.get('/cluster/settings?consistency=linearizable')).body.healthChecks, [{ name: 'other' }])
})
