import t from 'tap'
import { matches } from '../support/matches.ts'
import { ago, envFrom, Scene, statuses } from './scene.ts'

const hashesOf = (workload: any) => workload.spec.template.metadata.annotations?.['changewell.io/hashes']

/** Returns a scene in which Kubernetes is about to replace the pods. */
function changed (spec: object = {}, kind = 'Deployment'): Scene {
  const scene = Scene.managed({ ZONE: 'UTC' }, spec, kind)
  scene.committed = { ZONE: 'CET' }
  scene.settle()
  return scene
}

t.test('confirms a change when the rolling update has ended', async (t) => {
  const scene = changed()
  t.strictSame(scene.done.slice(-2).map(({ kind }) => kind), ['ConfigMap', 'Deployment'], 'new pods find the new data')
  t.strictSame(scene.report('workload'), { readiness: { state: 'starting', reason: '0 of 3 pods are updated' } })
  scene.replacePod(scene.web, 0, statuses.ready)
  scene.replacePod(scene.web, 1, statuses.ready)
  scene.replacePod(scene.web, 3, statuses.starting)
  t.equal(scene.report('workload').readiness.reason, '2 of 3 pods are updated')
  scene.find('Pod', 'web-3').status = statuses.ready
  scene.find('Pod', 'web-2').metadata.deletionTimestamp = ago(-30)
  t.strictSame(scene.report('workload'), { readiness: { state: 'starting', reason: 'the old pods are ending' } })
  scene.find('Pod', 'web-2').metadata.deletionTimestamp = ago(1)
  t.strictSame(scene.report('workload'), { readiness: { state: 'ready' }, confirms: true }, 'a dead node holds nothing up')
})

t.test('is unready with the reason of Kubernetes if an updated pod fails', async (t) => {
  const scene = changed()
  scene.replacePod(scene.web, 0, statuses.crashing)
  const reason = 'the container app has exited with code 1 (Error): unknown zone, in the pod web-0'
  t.strictSame(scene.report('workload'), { readiness: { state: 'unready', reason } })
  matches(t, scene.plan().warnings, [{ about: { kind: 'Deployment' }, message: reason }])
})

t.test('does not blame a change for old pods, a short lapse or a pod without room', async (t) => {
  const scene = changed()
  scene.find('Pod', 'web-2').status = statuses.crashing
  scene.replacePod(scene.web, 0, statuses.blip)
  t.strictSame(scene.report('workload'), { readiness: { state: 'starting', reason: '1 of 3 pods are updated' } })
  scene.replacePod(scene.web, 1, statuses.pending)
  t.strictSame(scene.report('workload'), { readiness: { state: 'starting', reason: 'Unschedulable: no memory, in the pod web-1', blocked: true } })
})

t.test('names the cause if the Deployment cannot create pods or cannot be patched', async (t) => {
  const scene = changed()
  scene.web.status.conditions = [{ type: 'ReplicaFailure', message: 'exceeded quota' }]
  matches(t, scene.report('workload').readiness, { reason: 'exceeded quota', blocked: true })
  scene.committed = { ZONE: 'EST' }
  scene.refusalOf = ({ kind }) => kind === 'Deployment' ? { status: 400, message: 'denied by a policy' } : undefined
  matches(t, scene.report('workload'), { readiness: { reason: 'denied by a policy', blocked: true }, confirms: undefined })
})

t.test('keeps reporting the readiness, and tolerates a quarter of the pods', async (t) => {
  const scene = Scene.managed({ ZONE: 'UTC' }, { replicas: 4 })
  scene.find('Pod', 'web-0').status = statuses.crashing
  t.strictSame(scene.report('workload'), { readiness: { state: 'ready' }, confirms: true })
  scene.find('Pod', 'web-1').status = statuses.blip
  t.equal(scene.report('workload').readiness.state, 'unready')
})

t.test('replaces all pods after an undo, because any of them can have restarted in between', async (t) => {
  const scene = changed()
  const hashes = new Set([undefined, hashesOf(scene.web)])
  t.match(hashesOf(scene.web), /^configmap\/env=\w{16}\.\w{8}$/)
  for (const ZONE of ['UTC', 'CET']) {
    scene.committed = { ZONE }
    t.equal(scene.report('workload').confirms, undefined)
    hashes.add(hashesOf(scene.web))
  }
  t.equal(hashes.size, 4)
})

t.test('offers no spare for a Deployment whose new pods fail anyway, unless a trial runs', async (t) => {
  const scene = Scene.managed()
  const roles = () => scene.plan().consumers.map(({ role }) => role)
  scene.find('Pod', 'web-0').status = statuses.crashing
  t.strictSame(roles(), ['spare', 'workload'], 'one of three')

  scene.replacePod(scene.web, 3, statuses.ready)
  Object.assign(scene.web.status, { replicas: 4, updatedReplicas: 1 })
  t.strictSame(roles(), ['workload'], 'a broken image')
  t.equal(scene.report('workload').readiness.state, 'unready', 'so that no later write is blamed')

  scene.find('Pod', 'web-0').status = statuses.pending
  t.strictSame(roles(), ['spare', 'workload'], 'a pod that waits for room')
  scene.tried = { ZONE: 'CET' }
  scene.settle()
  scene.web.status.conditions = [{ reason: 'ProgressDeadlineExceeded', message: 'timed out' }]
  t.strictSame(roles(), ['spare', 'workload'], 'during a trial')
  scene.tried = undefined
  t.strictSame(roles(), ['workload'], 'an update that has timed out')
  scene.web.status.conditions = []
  scene.committed = { JAVA_OPTS: '-Xmx1g' }
  t.strictSame(roles(), ['spare', 'workload'], 'stored values that cannot be written')
})

t.test('reports the recovery of a Deployment only when it has its spare again', async (t) => {
  const scene = Scene.managed({ ZONE: 'UTC' }, { replicas: 1 })
  scene.feedOf = ({ role }) => role === 'spare' ? null : {}
  scene.find('Pod', 'web-0').status = statuses.crashing
  t.equal(scene.report('workload').readiness.state, 'unready')
  scene.find('Pod', 'web-0').status = statuses.ready
  t.equal(scene.report('workload'), undefined)
  scene.feedOf = () => ({})
  t.equal(scene.report('workload').readiness.state, 'ready')
})

t.test('finishes a change after a crash between the ConfigMap and the template', async (t) => {
  const scene = Scene.managed()
  scene.committed = { ZONE: 'CET' }
  scene.perform(scene.plan().actions[0]!)
  matches(t, scene.plan().actions, [{ verb: 'patch', kind: 'Deployment' }])
})

t.test('restarts no pod with half of a write', async (t) => {
  const scene = Scene.managed({ USER: 'old' })
  scene.addSource({ USER: btoa('old') }, 'kubectl-create', 'Secret')
  scene.web.spec.template.spec.containers[0].envFrom.push({ secretRef: { name: 'env' } })
  scene.settle()
  scene.committed = { USER: 'new', PASSWORD: { sealed: '', fault: 'no key fits' } }
  t.match(scene.report('workload').rejection, /no key fits/)
  t.equal(hashesOf(scene.web), undefined)
  scene.committed = { USER: 'new', PASSWORD: { sealed: 'hunter2' } }
  scene.settle()
  t.match(hashesOf(scene.web), /^configmap\/env=\S+,secret\/env=\S+$/)
  t.equal(scene.done.filter(({ kind }) => kind === 'Deployment').length, 1)
})

t.test('does not restart a Deployment that came after the change, or whose ConfigMap is new or released', async (t) => {
  const scene = changed()
  const hashes = hashesOf(scene.web)
  const api = scene.addWorkload('api')
  scene.settle()
  t.equal(hashesOf(api), undefined)
  scene.remove(scene.source)
  scene.addSource()
  scene.settle()
  scene.remove(scene.source)
  t.strictSame(scene.settle().consumers, [])
  t.equal(hashesOf(scene.web), hashes)
})

t.test('restores the hash after kubectl rollout undo', async (t) => {
  const scene = changed()
  const hashes = hashesOf(scene.web)
  delete scene.web.spec.template.metadata.annotations
  scene.settle()
  t.equal(hashesOf(scene.web), hashes)
})

t.test('updates the template of a workload that is paused or empty, and waits for none of them', async (t) => {
  const cases: Array<[object, string?]> = [
    [{ paused: true }],
    [{ replicas: 0 }],
    [{ updateStrategy: { type: 'OnDelete' } }, 'DaemonSet'],
    [{ updateStrategy: { rollingUpdate: { partition: 1 } } }, 'StatefulSet'],
  ]
  for (const [spec, kind] of cases) {
    const scene = changed(spec, kind)
    t.type(hashesOf(scene.web), 'string')
    matches(t, scene.plan().consumers, [{ name: 'configmap/env', role: 'job' }, { name: `${scene.web.kind.toLowerCase()}/web`, role: 'job' }])
  }
})

t.test('gives no spare to a workload that must not have one more pod, and says why', async (t) => {
  const withClaim = (claimName: string) => ({
    template: { metadata: {}, spec: { ...envFrom, volumes: [{ persistentVolumeClaim: { claimName } }] } },
  })
  const cases: Array<[string | null, object, string?]> = [
    ['it is a StatefulSet', {}, 'StatefulSet'],
    ['it is a DaemonSet', { replicas: undefined }, 'DaemonSet'],
    ['its strategy is Recreate', { strategy: { type: 'Recreate' } }],
    ['maxSurge is 0', { strategy: { rollingUpdate: { maxSurge: 0 } } }],
    ['maxSurge is 0', { strategy: { rollingUpdate: { maxSurge: '0%' } } }],
    ['the volume own is for one pod', withClaim('own')],
    [null, withClaim('shared')],
    [null, { strategy: { rollingUpdate: { maxSurge: '25%' } } }],
  ]
  for (const [cause, spec, kind] of cases) {
    const scene = Scene.managed({ ZONE: 'UTC' }, spec, kind)
    for (const [name, mode] of [['own', 'ReadWriteOnce'], ['shared', 'ReadWriteMany']]) {
      scene.add({ kind: 'PersistentVolumeClaim', metadata: { name }, spec: { accessModes: [mode] } })
    }
    scene.committed = { ZONE: 'CET' }
    t.strictSame(scene.settle().consumers.map(({ role }) => role), cause === null ? ['spare', 'workload'] : ['workload'])
    t.equal(/because (.*)\.$/.exec(scene.done.at(-1)!.notice!.message)?.[1] ?? null, cause)
  }
  const scene = Scene.managed()
  scene.web.metadata.annotations = { 'changewell.io/canary': 'false' }
  matches(t, scene.plan().consumers, [{ role: 'workload', name: 'web', instance: 'shop/deployment/web', collections: ['env'] }])
  scene.web.metadata.annotations = { 'changewell.io/canary': 'no' }
  matches(t, scene.plan(), { consumers: [{ role: 'workload' }], warnings: [{ reason: 'InvalidAnnotation' }] })
  scene.web.metadata.annotations = { 'changewell.io/canary': 'True' }
  matches(t, scene.plan(), { consumers: [{ role: 'spare' }, { role: 'workload' }], warnings: [] })
})

t.test('deletes the failed pod of a StatefulSet only after its values are replaced', async (t) => {
  const scene = changed({}, 'StatefulSet')
  scene.replacePod(scene.web, 2, statuses.hanging)
  t.strictSame(scene.plan().actions, [])
  scene.committed = { ZONE: 'UTC' }
  scene.settle()
  t.strictSame(scene.done.filter(({ verb }) => verb === 'delete').map(({ name }) => name), ['web-2'])
})

t.test('has separate consumers for each tenant of a Deployment', async (t) => {
  const scene = Scene.managed()
  const other = scene.addSource()
  Object.assign(other.metadata, { name: 'shared', annotations: { 'changewell.io/collection': 'acme/platform/env' } })
  scene.web.spec.template.spec.volumes = [{ configMap: { name: 'shared' } }]
  const { consumers } = scene.plan()
  t.strictSame(consumers.map(({ role, tenant }) => `${role} ${tenant}`),
    ['spare acme/checkout', 'workload acme/checkout', 'spare acme/platform', 'workload acme/platform'])
  t.equal(new Set(consumers.map(({ id }) => id)).size, 4)
  t.not(consumers[0]!.instance, consumers[2]!.instance, 'so a failed pod has one cause')
})
