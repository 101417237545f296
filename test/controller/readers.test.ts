/* The readers of a source that cannot try a change. */
import t from 'tap'
import { matches } from '../support/matches.ts'
import { Scene, statuses } from './scene.ts'

const jobsOf = (scene: Scene) => scene.settle().consumers.filter(({ role }) => role === 'job')
const namesOf = (scene: Scene) => jobsOf(scene).map(({ name }) => name)

function addPod (scene: Scene, kind: string, name: string, labels = {}): any {
  const metadata = { name: `${name}-x`, labels, ownerReferences: [{ kind, name, controller: true }] }
  return scene.add({ kind: 'Pod', metadata, status: statuses.ready, reads: ['configmap/env'] })
}

t.test('names inactive workloads beside an active one', async (t) => {
  const scene = Scene.managed()
  scene.addWorkload('paused', { paused: true })
  scene.addWorkload('empty', { replicas: 0 })
  scene.addWorkload('manual', { updateStrategy: { type: 'OnDelete' } }, 'DaemonSet')
  scene.addWorkload('part', { updateStrategy: { rollingUpdate: { partition: 1 } } }, 'StatefulSet')
  t.strictSame(namesOf(scene), ['daemonset/manual', 'deployment/empty', 'deployment/paused', 'statefulset/part'])
})

t.test('names the pods of other controllers by their owner', async (t) => {
  const scene = Scene.managed()
  addPod(scene, 'ReplicaSet', 'web-5d9c', { 'pod-template-hash': '5d9c' })
  addPod(scene, 'Deployment', 'gone', { 'changewell.io/trial-of': 'gone-trial' })
  addPod(scene, 'Job', 'other').reads = ['secret/env']
  addPod(scene, 'Job', 'done').status = { phase: 'Succeeded' }
  t.strictSame(namesOf(scene), [])

  addPod(scene, 'ReplicaSet', 'web-bare')
  for (const hash of ['a1', 'b2']) addPod(scene, 'ReplicaSet', `web-${hash}`, { 'rollouts-pod-template-hash': hash })
  addPod(scene, 'Job', 'migrate-20270101')
  addPod(scene, 'CloneSet', 'shop')
  delete addPod(scene, 'None', 'debug').metadata.ownerReferences
  t.strictSame(namesOf(scene), ['cloneset/shop', 'job/migrate-20270101', 'pod/debug-x', 'replicaset/web-bare', 'rollout/web'])
})

t.test('keeps one consumer for all runs and sources of a CronJob', async (t) => {
  const scene = Scene.managed()
  const first = Object.assign(addPod(scene, 'Job', 'mail-29981520'), { status: { phase: 'Succeeded' } })
  const before = jobsOf(scene)
  matches(t, before, [{ name: 'cronjob/mail', instance: 'shop/cronjob/mail', collections: ['env'] }])
  scene.remove(first)
  addPod(scene, 'Job', 'mail-30000000').reads.push('secret/env')
  t.strictSame(jobsOf(scene), before)
  scene.addSource({}, 'kubectl-create', 'Secret')
  t.strictSame(namesOf(scene), ['secret/env', 'cronjob/mail'])
})

t.test('names ten readers of a source, and the source for the rest', async (t) => {
  const scene = Scene.managed()
  for (let at = 10; at < 100; at++) addPod(scene, 'Job', `task-${at}`)
  t.strictSame(namesOf(scene), ['configmap/env', ...Array.from({ length: 10 }, (_, at) => `job/task-${10 + at}`)])
})

t.test('does not count the pods of a bare ReplicaSet for a Deployment', async (t) => {
  const scene = Scene.managed({ ZONE: 'UTC' }, { replicas: 1 })
  addPod(scene, 'ReplicaSet', 'web-bare').status = statuses.crashing
  t.strictSame(scene.report('workload'), { readiness: { state: 'ready' }, confirms: true })
})
