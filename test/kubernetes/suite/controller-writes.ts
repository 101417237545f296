import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { matches } from '../../support/matches.ts'
import { tempDir } from '../../support/temp-dir.ts'
import type { Setup, Values } from '../controller-setup.ts'
import { call } from '../kube-apiserver.ts'
import { waitFor } from './wait-for.ts'

const generationOf = async ({ namespace }: Setup, name: string): Promise<number> => (
  (await namespace.get(`deployments/${name}`)).metadata.generation)

export async function fieldManagers (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  await setup.keepController()
  const data = { A: '1', 'a.b': '2' }
  const ways = { create: ['create'], client: ['apply'], server: ['apply', '--server-side'] }
  const send = (way: keyof typeof ways, metadata: object, data?: Values): Promise<void> => (
    setup.kubectl([...ways[way], '--validate=false', '-f', '-'], { apiVersion: 'v1', kind: 'ConfigMap', metadata, data }))

  /** Returns the data of each version of a ConfigMap after this one. */
  async function historyOf ({ name, resourceVersion }: Values): Promise<Values[]> {
    const query = `watch=true&timeoutSeconds=1&resourceVersion=${resourceVersion}&fieldSelector=metadata.name=${name}`
    const { body } = await call(namespace.server, 'GET', namespace.path(`configmaps?${query}`))
    const events = typeof body === 'string' ? body.trim().split('\n').map((line) => JSON.parse(line)) : [body]
    return events.map(({ object }) => object.data)
  }

  for (const [first, second] of [
    ['create', 'client'], ['create', 'server'], ['client', 'client'], ['client', 'server'], ['server', 'server'],
  ] as const) {
    const name = `${first}-${second}`
    await t.test(`restarts no pod for: kubectl ${ways[first].join(' ')}, then ${ways[second].join(' ')} without data`, async (t) => {
      await send(first, { name }, data)
      const { metadata } = await namespace.get(`configmaps/${name}`)
      await namespace.deploy(name)
      const annotations = await setup.collection(name, data)
      await namespace.patch(`configmaps/${name}`, { metadata: { annotations } }, 'kubectl-annotate')
      await setup.managed(name)
      await send(second, { name, annotations })
      await setup.arrival(name, 'A', '1')
      await setup.settle()
      t.equal(await generationOf(setup, name), 1)
      const history = await historyOf(metadata)
      if (second === 'server') t.strictSame(history, history.map(() => data), 'each version has the keys')
      else t.strictSame(history.at(-1), data)

      await setup.deliver(name, 'A', '2')
      await setup.client.delete(name, 'a.b')
      await setup.arrival(name, 'a.b', undefined)
      await waitFor(async () => await generationOf(setup, name) > 1, 'the rolling update')
    })
  }

  await t.test('neither changes nor removes a key that another manager declares', async (t) => {
    const metadata = { name: 'shared', annotations: await setup.collection('shared', { A: '1', B: '2' }) }
    await send('server', metadata, { A: '1', B: '2', FOREIGN: '3' })
    await setup.managed('shared')
    await setup.client.put('shared', 'A', 'new')
    await setup.report('configmap/shared', ({ rejected }) => /^kubectl also sets A in/.test(rejected?.reason))
    await setup.client.put('shared', 'A', '1')
    await setup.client.delete('shared', 'B')
    await setup.report('configmap/shared', ({ rejected }) => /^kubectl also sets B in/.test(rejected?.reason))
    t.strictSame(await setup.dataOf('shared'), { A: '1', B: '2', FOREIGN: '3' })
    await send('server', metadata, { FOREIGN: '3' })
    await setup.arrival('shared', 'B', undefined)
    t.strictSame(await setup.dataOf('shared'), { A: '1', FOREIGN: '3' })
  })

  await t.test('owns the keys of a ConfigMap that had no field manager', async (t) => {
    await setup.kubectl(['create', 'configmap', 'empty'])
    await namespace.patch('configmaps/empty', { metadata: { annotations: await setup.collection('empty', data) } })
    await setup.arrival('empty', 'A', '1')
    await setup.settle()
    await setup.client.delete('empty', 'A')
    await setup.arrival('empty', 'A', undefined)
    t.strictSame(await setup.dataOf('empty'), { 'a.b': '2' })
  })
}

export async function writes (t: Test, setup: Setup): Promise<void> {
  const { namespace, client } = setup
  const access = await namespace.access(t)
  // A later Kubernetes has fields that the library does not know.
  access.proxy.setFaults(() => ({ field: 'hostUsers', alias: 'laterFlag' }))
  const controller = await setup.keepController([], access)

  await t.test('shares, changes and removes keys with unusual names and values', async (t) => {
    // Server-side apply reads its JSON as YAML, which refuses or changes some characters.
    const texts = ['', 'null', '\x7f', 'a\x85b', '\x9f', 'a \u2028 b', '\ufeff\uffff', '😀/\\"\n\t\x1b', '1e3']
    const keys = ['__proto__', 'constructor', 'a.b', '.hidden', '1', '-', 'true', 'f', 'toJSON']
    await setup.manage('odd', Object.fromEntries(keys.map((key, at) => [key, texts[at]!])))
    t.strictSame(new Map(Object.entries(await setup.dataOf('odd'))), new Map(keys.map((key, at) => [key, texts[at]])))
    for (const key of keys) await client.put('odd', key, 'new')
    for (const key of keys) await setup.arrival('odd', key, 'new')
    for (const key of keys) await client.delete('odd', key)
    for (const key of keys) await setup.arrival('odd', key, undefined)
  })

  await t.test('rejects a key and a size that Kubernetes refuses', async (t) => {
    await setup.manage('refused', { A: '1' })
    const refusal = (pattern: RegExp): Promise<void> => (
      setup.report('configmap/refused', ({ rejected }) => pattern.test(rejected?.reason)))
    await client.put('refused', 'a b', '1')
    await refusal(/a valid config key must consist of/)
    const putLarge = (...keys: string[]): Promise<unknown> => client.transaction({
      then: keys.map((key) => ({ type: 'put', collection: 'refused', key, data: 'x'.repeat(400_000) })),
    })
    await putLarge('B', 'C')
    await putLarge('D')
    await client.delete('refused', 'a b')
    await refusal(/^(?!.*config key).*1048576 bytes/)
    // The server does not read a request of over 3 MiB to its end.
    for (const key of ['E', 'G', 'I']) await putLarge(key, `${key}2`)
    await refusal(/too large/i)
    t.strictSame(await setup.dataOf('refused'), { A: '1' })
    await namespace.delete('configmaps/refused')
  })

  await t.test('leaves a deleted ConfigMap deleted, and fills a new one without a restart', async (t) => {
    await setup.manage('again', { A: '1' })
    await namespace.deploy('again')
    await setup.deliver('again', 'A', '2')
    await waitFor(async () => await generationOf(setup, 'again') === 2, 'the rolling update')
    await namespace.delete('configmaps/again')
    await setup.settle()
    t.equal(await namespace.get('configmaps/again'), undefined)
    const annotations = { 'changewell.io/collection': `${namespace.name}/again` }
    await namespace.create('configmaps', { metadata: { name: 'again', annotations } })
    await setup.arrival('again', 'A', '2')
    await setup.settle()
    t.equal(await generationOf(setup, 'again'), 2)
  })

  await t.test('gives an extra pod the whole template, and removes it after the trial', async (t) => {
    await setup.manage('web', { A: '1' })
    await namespace.deploy('web', 1, { hostUsers: false })
    await setup.report('web', ({ readiness }) => readiness.state === 'ready')
    await setup.settle()
    const id = (await setup.changewell('put', `${namespace.name}/web`, 'A', '--text', '2', '--stages', '50%:1s')).stdout.trim()
    const trialObjects = async (resource: string): Promise<any[]> => (
      (await namespace.get(`${resource}?labelSelector=changewell.io/trial-of`)).items)
    await waitFor(async () => (await trialObjects('pods')).length === 1, 'the extra pod')
    const [[pod], [copy], { spec }] = [await trialObjects('pods'), await trialObjects('configmaps'), await namespace.get('pods/web-1-0')]
    spec.containers[0].envFrom[0].configMapRef.name = copy.metadata.name
    t.strictSame(pod.spec, { ...spec, hostUsers: false })
    t.strictSame([copy.data, await setup.dataOf('web')], [{ A: '2' }, { A: '1' }])

    await namespace.setReady(pod.metadata.name)
    await waitFor(async () => await generationOf(setup, 'web') === 2, 'the rolling update')
    await namespace.rollOut('web')
    matches(t, await setup.changewell('rollouts', 'wait', id), { code: 0 })
    await waitFor(async () => (await trialObjects('configmaps')).length === 0, 'the end of the copy')
    t.strictSame(await trialObjects('pods'), [])
    t.notMatch(controller.output.stderr, /cannot (create|delete)/)
  })
}

export async function secrets (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  const folder = tempDir(t)
  const [keyFile, valueFile] = [join(folder, 'private.key'), join(folder, 'value')]
  const annotations = await setup.collection('web', { USER: 'ann' })
  await setup.changewell('recipients', 'create', namespace.name, 'shop', '--private-key-file', keyFile)
  const password = 'correct-horse-ä'
  const encoded = Buffer.from(password).toString('base64')
  writeFileSync(valueFile, password)
  await setup.changewell('put', `${namespace.name}/web`, 'PASSWORD', '--seal', '--text', '--file', valueFile)
  await namespace.create('configmaps', { metadata: { name: 'web', annotations } })
  await namespace.create('secrets', { metadata: { name: 'web', annotations }, stringData: { USER: 'ann', FOREIGN: 'x' } })
  const controller = await setup.keepController(['--secrets', '--unseal', keyFile])

  await t.test('gives a sealed value only to a Secret', async (t) => {
    await waitFor(async () => 'PASSWORD' in await setup.dataOf('web', 'secrets'), 'the password')
    await setup.arrival('web', 'USER', 'ann')
    t.strictSame(await setup.dataOf('web', 'secrets'), { USER: btoa('ann'), PASSWORD: encoded, FOREIGN: btoa('x') })
    t.strictSame(await setup.dataOf('web'), { USER: 'ann' })
  })

  await t.test('removes a deleted key from a Secret', async (t) => {
    await setup.client.delete('web', 'USER')
    await waitFor(async () => !('USER' in await setup.dataOf('web', 'secrets')), 'the removal')
    t.strictSame(await setup.dataOf('web', 'secrets'), { PASSWORD: encoded, FOREIGN: btoa('x') })
  })

  await t.test('reports a refused Secret without its values', async (t) => {
    await setup.client.put('web', 'a b', '1')
    await setup.event('web', /cannot write the Secret: status 422/)
    const { stdout } = await setup.changewell('consumers', namespace.name, '--json')
    t.match(stdout, /secret\/web/)
    const texts = JSON.stringify([await namespace.get('events'), controller.output, stdout])
    for (const text of [password, encoded]) t.notOk(texts.includes(text))
  })
}
