/* Each pod is a page of metrics on its own loopback address. The test writes the status of the pods. */
import t from 'tap'
import { MetricsPod } from '../controller/metrics-pod.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { ControlledNamespace } from './controlled-namespace.ts'
import { Setup } from './controller-setup.ts'
import { KubeApiserver, withoutKubeApiserver } from './kube-apiserver.ts'

const skip = withoutKubeApiserver || without('helm')

await t.test('aborts a value that passes the probe, but fails requests', { skip }, async (t) => {
  const [{ url }, server] = await Promise.all([startNodeProcess(t), KubeApiserver.open(t)])
  const namespace = await ControlledNamespace.create(server, 'shop')
  const setup = await Setup.create(t, namespace, url)
  await setup.keepController()
  await setup.manage('web', { DB_ROLE: 'writer' })
  await namespace.deploy('web', 2)

  let port = 0
  let addresses = 1
  /** The pod serves ten requests a second, and fails them with the wrong role. */
  async function startPod ({ metadata, spec }: any): Promise<void> {
    const { DB_ROLE } = await setup.dataOf(spec.containers[0].envFrom[0].configMapRef.name)
    const ip = `127.0.0.${++addresses}`
    const pod = await MetricsPod.start(t, ip, port)
    port = pod.port
    const start = performance.now()
    pod.respond = (response) => {
      pod[DB_ROLE === 'writer' ? 'ok' : 'failed'] = Math.floor((performance.now() - start) / 100)
      response.end(pod.page.replace('"/up"', '"/ready"'))
    }
    await namespace.setReady(metadata.name, ip)
  }

  for (const pod of (await namespace.get('pods')).items) await startPod(pod)
  await namespace.patch('deployments/web', { metadata: { annotations: { 'changewell.io/metrics': `:${port}/metrics` } } })
  await setup.event('web', /^counting requests with http_requests_total/)
  await setup.report('web', ({ requests }) => requests?.total > 0)

  const { stdout } = await setup.changewell('put', 'shop/web', 'DB_ROLE', '--text', 'reader', '--stages', '50%:10m')
  const path = `/rollouts/${stdout.trim()}`
  await waitFor(async () => {
    const { items } = await namespace.get('pods?labelSelector=changewell.io/trial-of&fieldSelector=status.phase=Pending')
    for (const pod of items) await startPod(pod)
    return (await setup.get(path)).state === 'aborted'
  }, 'the abort', 420)

  const rollout = await setup.get(path)
  t.match(rollout.reason, /web in shop: with the change, (\S+) of \1 requests failed .*Without it, 0 of [1-9]/)
  matches(t, rollout.requests, [{ name: 'web', alarm: 'failed' }])
  t.strictSame(await setup.dataOf('web'), { DB_ROLE: 'writer' })
  t.equal(addresses, 5, 'two extra pods have tried the value')
})
