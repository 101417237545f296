import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { tokenOf } from '../../test/auth/files.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { startSharedNode, testClients } from './case.ts'
import { FaultProxy, hangUp, problem } from './fault-proxy.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const { clusterId } = (await node.get('/cluster')).body

testClients('logs the start and the end of each lasting problem once', async (t, _adapter, language) => {
  const adapter = Adapter.start(t, language)
  const count = (text: string): number => adapter.log.split('\n').filter((line) => line.includes(text)).length
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const [folder, tokenFile] = [join(tempDir(t), 'blocked'), join(tempDir(t), 'token')]
  writeFileSync(folder, '')
  writeFileSync(tokenFile, tokenOf('app'))
  // The node has no access control, so it must not get the token.
  const forward: FaultProxy['fault'] = (exchange) => {
    delete exchange.request.headers.authorization
    proxy.forward(exchange)
  }
  proxy.fault = forward
  const options = { urls: [proxy.url], tenant: tenant.name, folder, tokenFile, rejectText: '"bad"', consumer: false as const }
  const replica = await adapter.open(t, options)
  await waitFor(() => count(folder) > 0, 'the warning about the folder')

  await tenant.put('mode', 'bad')
  await waitFor(() => count('settings/mode is invalid') > 0, 'the warning about the state')
  await tenant.put('mode', 'good')
  await waitFor(() => count('current again') === 1, 'the end of the rejection')

  // A library can wait up to 10 seconds before it logs an outage.
  for (const [status, code] of [[503, 'NO_LEADER'], [401, 'UNAUTHENTICATED']] as const) {
    proxy.fault = problem(status, code, clusterId)
    proxy.disconnect()
    await waitFor(() => count(`${code} from the fault proxy`) > 0, code, 60)
    const { length } = proxy.requests
    await waitFor(() => proxy.requests.length > length, 'another attempt')
  }
  proxy.fault = forward
  await waitFor(() => count('current again') === 2, 'the end of the denial', 60)
  t.equal(count(folder), 1)

  rmSync(folder)
  await replica.close()
  await waitFor(() => count('saved again') > 0, 'the end of the problem with the folder')
  const texts = ['is invalid', 'NO_LEADER from', 'UNAUTHENTICATED from', 'current again', 'saved again', tokenOf('app')]
  t.strictSame(texts.map(count), [1, 1, 1, 2, 1, 0], adapter.log)
})

testClients('logs a start from the copy on disk while no node responds', async (t, _adapter, language) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenant.name, folder: tempDir(t) }
  const [short, long] = [Adapter.start(t, language), Adapter.start(t, language)]
  await (await short.open(t, options)).close()

  proxy.fault = hangUp
  await (await short.open(t, options)).close()
  await t.resolves(waitFor(() => short.log.includes('not current'), 'the warning of a short program'))

  // The warning must not wait for the timeout of the request, which has another text.
  proxy.fault = () => {}
  await long.open(t, options)
  await t.resolves(waitFor(() => long.log.includes('No node has responded'), 'the warning about the silence', 60))
})
