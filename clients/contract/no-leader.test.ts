import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { start } from '../../test/app/command.ts'
import { bearer, files, tokenOf } from '../../test/auth/files.ts'
import { createCollection } from '../../test/support/cluster/clients.ts'
import { Cluster } from '../../test/support/cluster/cluster.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { testClients } from './case.ts'
import { FaultProxy, problem } from './fault-proxy.ts'
import { allHave, startPrograms } from './programs.ts'

const node = await startNode(t, files(t, { tokens: ['ann'] }).config)
await node.post('/tenants', { name: 'acme' }, bearer('ann'))
const clusterId = node.app.database.clusterId!
const options = { tenant: 'acme', tokenFile: join(tempDir(t), 'token') }
writeFileSync(options.tokenFile, tokenOf('ann'))

const isLookup = (url = ''): boolean => url === '/tenants/acme'
const noLeader = problem(503, 'NO_LEADER', clusterId)

void t.test('each library, run and sync start from a node without a leader', async (t) => {
  const cluster = await Cluster.start(t, 2, { CHANGEWELL_LEADER_WAIT_SECONDS: '1' })
  const [survivor, lost] = [await cluster.leader(), (await cluster.followers())[0]!]
  await createCollection(survivor)
  await survivor.set('COLOUR', 'blue')
  await lost.kill()
  await waitFor(async () => (await survivor.view()).leader === null, 'the loss of the leader')

  const once = (...flags: string[]): ReturnType<typeof start> => (
    start(t, ['run', 't/c', '--once', ...flags, '--', 'printenv', 'COLOUR'], { CHANGEWELL_URL: survivor.url, HOME: tempDir(t) }))
  const [strict, lenient] = [once('--no-cache'), once()]
  const programs = await startPrograms(t, survivor.url)
  await allHave(t, programs, 'blue')
  for (const { name, replica, log } of programs) {
    if (replica === undefined) t.match(log(), /using the copy of revision/, name)
    else t.equal((await replica.status()).state, 'stale', name)
  }
  const { code, stdout, stderr } = await lenient.ended
  t.strictSame([code, stdout], [0, 'blue\n'])
  t.match(stderr, /using the copy of revision/)
  t.equal(strict.output.stdout, '', '--once --no-cache waits for a leader')

  await lost.start()
  for (const { name, replica, log } of programs) {
    const isCurrent = async (): Promise<boolean> => (
      replica === undefined ? log().includes('connected again') : (await replica.status()).state === 'current')
    await t.resolves(waitFor(isCurrent, 'a current copy', 60), name)
  }
  t.notMatch((await strict.ended).stderr, /using the copy/)
  await survivor.set('COLOUR', 'green')
  await allHave(t, programs, 'green')
})

testClients('prefers a URL with a leader for its first copy', async (t, adapter) => {
  const proxies = await Promise.all([1, 2].map(() => FaultProxy.open(t, node.url)))
  let first: FaultProxy | undefined
  for (const proxy of proxies) {
    proxy.fault = (exchange) => {
      first ??= proxy
      if (first === proxy && isLookup(exchange.request.url)) noLeader(exchange)
      else proxy.forward(exchange)
    }
  }
  matches(t, await adapter.replica(t).open({ ...options, urls: proxies.map(({ url }) => url) }), { state: 'current' })
  t.strictSame(first!.positions, [])
})

testClients('ignores a missing tenant on a node without a leader, and loads only one stale copy', async (t, adapter) => {
  const proxy = await FaultProxy.open(t, node.url)
  const lookups = (): number => proxy.requests.filter(({ url }) => isLookup(url)).length
  proxy.fault = (exchange) => {
    if (isLookup(exchange.request.url)) noLeader(exchange)
    else if (lookups() === 1) problem(404, 'TENANT_NOT_FOUND', clusterId)(exchange)
    else proxy.forward(exchange)
  }
  const replica = await adapter.open(t, { ...options, urls: [proxy.url] })
  await waitFor(() => lookups() >= 4, 'further attempts')
  matches(t, await replica.status(), { state: 'stale', problem: { code: 'NO_LEADER' } })
  t.strictSame(proxy.positions, [0], 'another node without a leader could have older data')
})
