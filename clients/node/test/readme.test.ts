import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInThisContext } from 'node:vm'
import t from 'tap'
import type { Consumer } from '../../../model/consumer.ts'
import { matches } from '../../../test/support/matches.ts'
import { keysPath, startNodeWithCollection, type TestNode } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { connect, type CollectionView, type ConnectOptions, type Replica } from '../src/index.ts'

const readme = readFileSync(join(project, 'clients/node/README.md'), 'utf8')

function exampleWith (text: string): string {
  return [...readme.matchAll(/^```js\n(.*?)^```$/gms)].find(([code]) => code.includes(text))![1]!
}

async function consumersOf (node: TestNode): Promise<Consumer[]> {
  return (await node.get('/tenants/acme/consumers')).body.consumers
}

t.test('confirms and rejects revisions with the example of the README', async (t) => {
  const node = await startNodeWithCollection(t)
  const example = exampleWith('manual: true')
  const environment = { CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: tempDir(t) }
  let replica: Promise<Replica> | undefined
  const ended = runInThisContext(`async (connect, reconfigure) => {\n${example}}`)(
    (options: ConnectOptions) => (replica = connect({ ...options, environment })),
    (settings: CollectionView) => { if (settings.get('port') === 'eighty') throw new Error('invalid port') })
  t.teardown(async () => {
    await (await replica)?.close()
    await ended
  })
  const hasState = (state: string): Promise<void> =>
    waitFor(async () => (await consumersOf(node))[0]?.state === state, state)

  await hasState('current')
  await node.put(`${keysPath}/port`, { data: 'eighty' })
  await hasState('rejected')
  matches(t, await consumersOf(node), [{ name: 'checkout', rejected: { reason: 'invalid port' } }])
  await node.put(`${keysPath}/port`, { data: 80 })
  await hasState('current')
})

t.test('confirms only a backend that responds, with the example of the README', async (t) => {
  const node = await startNodeWithCollection(t)
  const setBackend = async (path: string): Promise<number> =>
    (await node.put(`${keysPath}/backend`, { data: node.url + path })).body.revision
  await setBackend('/readyz')
  const replica: Replica = await runInThisContext(`async (connect) => {\n${exampleWith('async ready')}return acme}`)(
    (options: ConnectOptions) => connect({ ...options, url: node.url, folder: false, environment: {} }))
  t.teardown(() => replica.close())
  const hasState = (state: string): Promise<void> =>
    waitFor(async () => (await consumersOf(node))[0]?.readiness?.state === state, state)

  await hasState('ready')
  const bad = await setBackend('/missing')
  await hasState('starting')
  const [consumer] = await consumersOf(node)
  t.equal(consumer!.readiness!.reason, 'The backend responds with status 404')
  t.ok(consumer!.revision < bad)
})

t.test('stays listed only after a failed run, with the job of the README', async (t) => {
  const node = await startNodeWithCollection(t)
  const job = runInThisContext(`async (connect, sendInvoices) => {\n${exampleWith('job: true')}}`)
  const open = (options: ConnectOptions) => connect({ ...options, url: node.url, folder: false, environment: {} })
  await job(open, () => {})
  await waitFor(async () => (await consumersOf(node)).length === 0, 'the goodbye')
  await t.rejects(job(open, () => { throw new Error('unknown currency') }), /unknown currency/)
  matches(t, await consumersOf(node), [{ name: 'invoices', job: true, state: 'failed', rejected: { reason: 'unknown currency' } }])
})
