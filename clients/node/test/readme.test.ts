import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInThisContext } from 'node:vm'
import t from 'tap'
import { matches } from '../../../test/support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { connect, type CollectionView, type ConnectOptions, type Replica } from '../src/index.ts'

t.test('confirms and rejects revisions with the example of the README', async (t) => {
  const node = await startNodeWithCollection(t)
  const readme = readFileSync(join(project, 'clients/node/README.md'), 'utf8')
  const example = [...readme.matchAll(/^```js\n(.*?)^```$/gms)].find(([code]) => code.includes('manual: true'))![1]
  const environment = { CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: tempDir(t) }
  let replica: Promise<Replica> | undefined
  const ended = runInThisContext(`async (connect, reconfigure) => {\n${example}}`)(
    (options: ConnectOptions) => (replica = connect({ ...options, environment })),
    (settings: CollectionView) => { if (settings.get('port') === 'eighty') throw new Error('invalid port') })
  t.teardown(async () => {
    await (await replica)?.close()
    await ended
  })
  const consumers = async (): Promise<any[]> => (await node.get('/tenants/acme/consumers')).body.consumers
  const hasState = (state: string): Promise<void> => waitFor(async () => (await consumers())[0]?.state === state, state)

  await hasState('current')
  await node.put(`${keysPath}/port`, { data: 'eighty' })
  await hasState('rejected')
  matches(t, await consumers(), [{ name: 'checkout', rejected: { reason: 'invalid port' } }])
  await node.put(`${keysPath}/port`, { data: 80 })
  await hasState('current')
})
