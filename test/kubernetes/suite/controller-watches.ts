import type { Test } from 'tap'
import { ofKind } from '../../deploy/objects.ts'
import { logged, type KeptController, type Setup } from '../controller-setup.ts'
import type { Call } from '../fault-proxy.ts'
import { call } from '../kube-apiserver.ts'
import { waitFor } from './wait-for.ts'

const isOfConfigMaps = ({ method, path }: Call): boolean => method === 'GET' && path.includes('/configmaps?')
const isNextPage = (call: Call): boolean => /continue=[^&]/.test(call.path)
const isNewList = (call: Call): boolean => isOfConfigMaps(call) && !call.isWatch && !isNextPage(call)
const listsOf = ({ proxy }: KeptController): number => proxy.calls.filter(isNewList).length

export async function silentWatch (t: Test, setup: Setup): Promise<void> {
  const controller = await setup.keepController()
  await setup.manage('web', { A: '1' })
  await setup.namespace.deploy('web')
  await setup.report('web', ({ readiness }) => readiness.state === 'ready')

  await t.test('notices a silent watch, and overwrites nothing that it has missed', async (t) => {
    controller.proxy.silenceWatches()
    await setup.namespace.patch('configmaps/web', { data: { B: 'theirs' } }, 'other')
    const before = controller.writes().length
    await setup.client.put('web', 'B', 'ours')
    await waitFor(async () => controller.writes().length > before, 'a write with an outdated version')
    await setup.event('web', /^other also sets B/)
    t.strictSame(await setup.dataOf('web'), { A: '1', B: 'theirs' })
    t.match(controller.output.stderr, /cannot watch the ConfigMaps: the API server has not responded/)
  })

  await t.test('finds the changes that it has missed after a cut connection', async (t) => {
    controller.proxy.setFaults((call) => isOfConfigMaps(call) ? { status: 503 } : null)
    controller.proxy.disconnect()
    controller.proxy.reconnect()
    await setup.report('web', ({ readiness }) => readiness.blocked === true)
    await setup.namespace.patch('configmaps/web', { data: { A: null, B: null } }, 'other')
    controller.proxy.setFaults(() => null)
    await setup.arrival('web', 'B', 'ours')
    t.strictSame(await setup.dataOf('web'), { A: '1', B: 'ours' })
  })
}

export async function missingRight (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  const { metadata: { name }, rules } = ofKind(namespace.chart, 'Role')[0]!
  const forbid = (resource: string, verb: string): Promise<unknown> => namespace.patch(`roles/${name}`, {
    rules: rules.map((rule: any) => (
      { ...rule, verbs: rule.verbs.filter((each: string) => each !== verb || !rule.resources.includes(resource)) })),
  })
  await forbid('pods', 'watch')
  const annotations = await setup.collection('web', { A: '1' })
  await namespace.create('configmaps', { metadata: { name: 'web', annotations } })
  const controller = await setup.keepController()

  await t.test('names a missing right to watch, and writes nothing without it', async (t) => {
    await logged(controller, /cannot watch the Pods: .* cannot watch resource "pods"/)
    await waitFor(async () => controller.proxy.count('GET', 'watch') >= 3, 'further attempts')
    t.strictSame(controller.writes(), [])
    t.equal(controller.output.stderr.match(/cannot watch the Pods/g)!.length, 1)
  })

  await t.test('names a missing right to write, and continues once it has the right', async (t) => {
    await forbid('configmaps', 'patch')
    await setup.event('web', /cannot patch resource "configmaps"/)
    await setup.report('configmap/web', ({ readiness, rejected }) => readiness.blocked === true && rejected === undefined)
    await namespace.patch(`roles/${name}`, { rules })
    await t.resolves(setup.arrival('web', 'A', '1'))
  })
}

/** Needs an API server of its own, which forgets versions soon. */
export async function expiredVersions (t: Test, setup: Setup): Promise<void> {
  const { namespace } = setup
  // The ConfigMap of the test is on the second page.
  for (let at = 0; at < 100; at++) await namespace.create('configmaps', { metadata: { name: `other-${at}` } })
  const controller = await setup.keepController()
  await setup.manage('web', { A: '1' })
  await namespace.deploy('web')
  await setup.report('web', ({ readiness }) => readiness.state === 'ready')

  /** Holds the response to the next such list, and removes the key. Ends when the version of the list has expired. */
  async function outlast (isHeld: (call: Call) => boolean): Promise<void> {
    let release = (): void => {}
    const until = new Promise<void>((resolve) => { release = resolve })
    const { proxy } = controller
    const before = proxy.calls.filter(isHeld).length
    proxy.setFaults((call) => isHeld(call) ? { until } : null)
    proxy.disconnect()
    proxy.reconnect()
    await waitFor(async () => proxy.calls.filter(isHeld).length > before, 'the list')
    proxy.setFaults(() => null)
    // The list has its version by the time that a later version has expired.
    for (let round = 0; round < 2; round++) {
      const { metadata: { resourceVersion } } = await namespace.patch('configmaps/web', { data: { A: null } })
      const path = namespace.path(`configmaps?limit=1&resourceVersionMatch=Exact&resourceVersion=${resourceVersion}`)
      await waitFor(async () => (await call(namespace.server, 'GET', path)).status === 410, 'the version to expire')
      await namespace.patch('configmaps/web', { metadata: { labels: { round: String(rounds++) } } })
    }
    release()
  }
  let rounds = 0

  for (const [name, isHeld] of [['a watch', isNextPage], ['a paged list', isNewList]] as const) {
    await t.test(`lists again if the version of ${name} has expired`, async (t) => {
      const before = listsOf(controller)
      await outlast(isHeld)
      await setup.arrival('web', 'A', '1')
      t.ok(listsOf(controller) >= before + 2, 'one list after the cut, and one after the expiry')
    })
  }

  await t.test('continues after a restart of the API server, and restarts no pod', async (t) => {
    await namespace.server.kill()
    await namespace.server.start()
    await namespace.patch('configmaps/web', { data: { A: null } })
    await setup.arrival('web', 'A', '1')
    await setup.settle()
    t.equal((await namespace.get('deployments/web')).metadata.generation, 1)
  })
}
