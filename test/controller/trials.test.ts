import t from 'tap'
import { matches } from '../support/matches.ts'
import { ago, own, running, Scene, statuses, statusOf } from './scene.ts'

/** Returns a scene whose extra pod has just been created. */
function trying (spec: object = {}): Scene {
  const scene = Scene.managed({ ZONE: 'UTC' }, spec)
  scene.tried = { ZONE: 'CET' }
  scene.settle()
  return scene
}

function reportWith (status: object, scene = trying()): any {
  scene.extraPod.status = status
  return scene.report('spare')
}

function configError (message: string): object {
  return statusOf({ state: { waiting: { reason: 'CreateContainerConfigError', message } } })
}

function warnOf (scene: Scene, message: string, seconds = 1): void {
  scene.add({ kind: 'Event', metadata: {}, involvedObject: { uid: scene.extraPod.metadata.uid }, message, lastTimestamp: ago(seconds) })
}

t.test('starts one extra pod with a copy, and changes nothing else', async (t) => {
  const scene = Scene.managed()
  Object.assign(scene.source, { binaryData: { logo: 'AA==' }, data: { ZONE: 'UTC', LOCAL: 'yes' } })
  scene.source.metadata.labels = { 'app.kubernetes.io/managed-by': 'Helm' }
  scene.web.spec.template.spec.newField = { kept: true }
  const before = structuredClone(scene.objects)
  scene.tried = { ZONE: 'CET' }
  const [spare] = scene.settle().consumers
  const [copy, pod, ...others] = scene.trialObjects
  t.strictSame(scene.objects, [...before, copy, pod])
  t.strictSame(others, [])

  const ownerReferences = [{ kind: 'Deployment', name: 'web', uid: scene.web.metadata.uid }]
  matches(t, copy, { metadata: { annotations: undefined, ownerReferences }, binaryData: { logo: 'AA==' } })
  t.strictSame(copy.data, { LOCAL: 'yes', ZONE: 'CET' })
  t.strictSame(copy.metadata.labels, { 'changewell.io/trial-of': spare!.instance })
  t.strictSame(pod.metadata.labels, { app: 'web', 'changewell.io/trial-of': spare!.instance })
  matches(t, pod, {
    metadata: { name: spare!.instance, ownerReferences },
    spec: { containers: [{ envFrom: [{ configMapRef: { name: copy.metadata.name } }] }], newField: { kept: true } },
  })
  t.equal(scene.report('workload').confirms, true, 'the extra pod is not one of the Deployment')
})

t.test('points each kind of reference to the copies', async (t) => {
  const specOf = (configMap: string, secret: string) => ({
    initContainers: [{ envFrom: [{ configMapRef: { name: configMap } }, { secretRef: { name: secret } }, { configMapRef: { name: 'other' } }] }],
    containers: [{
      env: [
        { name: 'A', value: 'env' },
        { name: 'B', valueFrom: { configMapKeyRef: { name: configMap, key: 'ZONE' } } },
        { name: 'C', valueFrom: { secretKeyRef: { name: secret, key: 'ZONE' } } },
      ],
    }],
    volumes: [
      { name: 'env', configMap: { name: configMap } },
      { name: 'b', secret: { secretName: secret } },
      { name: 'c', projected: { sources: [{ configMap: { name: configMap } }, { secret: { name: secret } }] } },
    ],
  })
  const scene = Scene.managed({ ZONE: 'UTC' }, { template: { metadata: {}, spec: specOf('env', 'env') } })
  scene.addSource({ ZONE: btoa('UTC') }, 'kubectl-create', 'Secret')
  scene.tried = { ZONE: 'CET' }
  scene.settle()
  const nameOf = (wanted: string) => scene.trialObjects.find(({ kind }) => kind === wanted).metadata.name
  t.strictSame(scene.extraPod.spec, specOf(nameOf('ConfigMap'), nameOf('Secret')))
})

t.test('gives the extra pod of any Deployment a valid name', async (t) => {
  const scene = Scene.managed()
  scene.web.metadata.name = `${'a'.repeat(49)}.${'b'.repeat(150)}`
  const [spare, workload] = scene.plan().consumers
  t.match(spare!.instance, /^[a-z][a-z\d-]{1,61}[a-z\d]$/)
  t.strictSame([workload!.name.length, workload!.instance.length], [128, 128])
})

t.test('confirms a trial only while the extra pod is or was ready', async (t) => {
  t.strictSame(reportWith(statuses.starting), { readiness: { state: 'starting', reason: 'the pod is not ready' } })
  t.strictSame(reportWith(statuses.ready), { readiness: { state: 'ready' }, confirms: true })
  t.strictSame(reportWith(statuses.blip), { readiness: { state: 'unready', reason: 'the pod is not ready' }, confirms: true })
  t.equal(reportWith(statusOf(running(20), true, 10), trying({ minReadySeconds: 15 })).confirms, undefined)
})

t.test('rejects a trial with the reason that Kubernetes gives', async (t) => {
  const killed = { restartCount: 2, ...running(1), lastState: { terminated: { exitCode: 137, reason: 'OOMKilled' } } }
  t.equal(reportWith(statuses.crashing).rejection, 'the container app has exited with code 1 (Error): unknown zone')
  t.equal(reportWith(statusOf(killed, true, 1)).rejection, 'the container app has exited with code 137 (OOMKilled)')
  t.equal(reportWith(configError('invalid subPath')).rejection, 'CreateContainerConfigError: invalid subPath')
  const initializing = statusOf({ state: { waiting: { reason: 'PodInitializing' } } })
  const init = { ...initializing, initContainerStatuses: statuses.crashing.containerStatuses }
  t.match(reportWith(init).rejection, /exited with code 1/)

  const scene = trying()
  warnOf(scene, 'Readiness probe failed: statuscode: 503')
  warnOf(scene, 'Readiness probe failed: connection refused', 100)
  t.equal(reportWith(statuses.hanging, scene).rejection,
    'Readiness probe failed: statuscode: 503, after 120 seconds (changewell.io/ready-timeout)')
  t.equal(reportWith(statusOf(running(600), false, 31), scene).rejection, 'Readiness probe failed: statuscode: 503')
  matches(t, scene.plan().warnings, [{ about: { kind: 'Deployment' }, reason: 'TrialFailed' }])
})

t.test('takes one crash for no verdict', async (t) => {
  const restarted = (seconds: number) => (
    statusOf({ restartCount: 1, ...running(seconds), lastState: { terminated: { exitCode: 1 } } }, true, seconds))
  matches(t, reportWith(restarted(5)), { readiness: { state: 'starting' }, confirms: undefined, rejection: undefined })
  t.equal(reportWith(restarted(31)).confirms, true)
})

t.test('gives a slow program the time that its probes or the annotation declare', async (t) => {
  const scene = trying()
  scene.web.metadata.annotations = { 'changewell.io/ready-timeout': '11m' }
  t.equal(reportWith(statuses.hanging, scene).rejection, undefined)
  scene.web.metadata.annotations = { 'changewell.io/ready-timeout': '11' }
  t.match(scene.report('spare').rejection, /after 120 seconds/)
  matches(t, scene.plan().warnings[0], { reason: 'InvalidAnnotation' })
  scene.web.spec.template.spec.containers[0].startupProbe = { periodSeconds: 10, failureThreshold: 60 }
  scene.settle()
  t.equal(reportWith(statuses.hanging, scene).rejection, undefined)
})

t.test('quotes no text of a program that can read a Secret', async (t) => {
  const scene = Scene.managed()
  scene.web.spec.template.spec.volumes = [{ secret: { secretName: 'unmanaged' } }]
  scene.tried = { ZONE: 'CET' }
  scene.settle()
  warnOf(scene, 'Liveness probe failed: hunter2')
  t.equal(reportWith(statuses.crashing, scene).rejection, 'the container app has exited with code 1 (Error): Liveness probe failed')
})

t.test('waits without blame for a pod that cannot run', async (t) => {
  const lostNode = structuredClone(statuses.ready)
  lostNode.conditions[0] = { type: 'Ready', status: 'False', lastTransitionTime: ago(100) }
  const cases: Array<[object, string]> = [
    [statuses.pending, 'Unschedulable: no memory'],
    [{ phase: 'Failed', reason: 'Evicted', message: 'low on memory' }, 'Evicted: low on memory'],
    [statusOf({ state: { waiting: { reason: 'ImagePullBackOff', message: 'app:2' } } }), 'ImagePullBackOff: app:2'],
    [configError('secret "db" not found'), 'CreateContainerConfigError: secret "db" not found'],
    [lostNode, 'the node of the pod does not respond'],
  ]
  for (const [status, reason] of cases) t.strictSame(reportWith(status), { readiness: { state: 'starting', reason, blocked: true } })

  for (const refused of ['ConfigMap', 'Pod']) {
    const scene = Scene.managed()
    scene.refusalOf = ({ kind }) => kind === refused ? { status: 403, message: 'exceeded quota' } : undefined
    scene.tried = { ZONE: 'CET' }
    matches(t, scene.report('spare'), { readiness: { reason: /exceeded quota/, blocked: true }, rejection: undefined })
  }
})

t.test('replaces an evicted pod, but not in a tight loop', async (t) => {
  const scene = trying()
  const evicted = Object.assign(scene.extraPod, { status: { phase: 'Failed' } })
  t.strictSame(scene.plan().actions, [])
  evicted.metadata.creationTimestamp = ago(31)
  scene.settle()
  t.not(scene.extraPod.metadata.uid, evicted.metadata.uid)
})

t.test('blames the values only while the other pods are well', async (t) => {
  const scene = trying()
  for (const name of ['web-0', 'web-1']) scene.find('Pod', name).status = statuses.blip
  const readiness = { reason: /but the other pods are not ready either$/, blocked: true }
  matches(t, reportWith(statuses.crashing, scene), { readiness, rejection: undefined })
  t.equal(reportWith(statuses.ready, scene).confirms, true, 'so a fix can pass')
  scene.find('Pod', 'web-1').status = statuses.ready
  scene.web.status.updatedReplicas = 1
  t.match(reportWith(statuses.crashing, scene).readiness.reason, /but the other pods are being updated$/)
  scene.web.status.updatedReplicas = 3
  t.match(scene.report('spare').rejection, /exited with code 1/)
})

t.test('rejects a trial that could not be delivered', async (t) => {
  const scene = Scene.managed()
  scene.tried = { NODE_OPTIONS: '--inspect' }
  t.match(scene.report('spare').rejection, /could take over/)
  scene.tried = null
  t.match(scene.report('spare').rejection, /does not exist/)
  scene.tried = { 'a b': '1' }
  scene.refusalOf = () => ({ status: 422, message: 'invalid key' })
  t.match(scene.report('spare').rejection, /invalid key/)
  t.strictSame(scene.trialObjects, [])

  const declared = trying()
  own(declared.source, 'helm', ['ZONE'])
  t.match(reportWith(statuses.crashing, declared).rejection, /exited with code 1/)
  t.match(reportWith(statuses.ready, declared).rejection, /^helm also sets ZONE/)
})

t.test('replaces the extra pod for a new image or new values, and not for a new size', async (t) => {
  const scene = trying()
  const uids = new Set([scene.extraPod.metadata.uid])
  const changes = [
    () => { scene.web.spec.replicas = 1 },
    () => { scene.web.spec.template.spec.containers[0].image = 'app:2' },
    () => { scene.tried = { ZONE: 'EST' } },
  ]
  const counts = changes.map((change) => {
    scene.extraPod.status = statuses.ready
    change()
    const isConfirmed = scene.plan().consumers[0]!.report!.confirms === true
    scene.settle()
    return [uids.add(scene.extraPod.metadata.uid).size, isConfirmed]
  })
  t.strictSame(counts, [[1, true], [2, false], [3, false]])
  t.equal(scene.extraPod.spec.containers[0].image, 'app:2')
})

t.test('does not judge a new trial by the pod of the last one', async (t) => {
  const scene = trying()
  Object.assign(scene.extraPod, { status: statuses.crashing }).metadata.deletionTimestamp = ago(-30)
  t.strictSame(scene.report('spare'), { readiness: { state: 'starting', reason: 'the previous extra pod is ending' } })
})

t.test('removes an extra pod that a dead node does not end, and forces this only once', async (t) => {
  const scene = trying()
  const { metadata } = scene.extraPod
  Object.assign(metadata, { deletionTimestamp: ago(5), deletionGracePeriodSeconds: 30 })
  t.strictSame(scene.plan().actions, [])
  metadata.deletionTimestamp = ago(31)
  matches(t, scene.plan().actions, [{ verb: 'delete', name: metadata.name, body: { gracePeriodSeconds: 0 } }])
  metadata.deletionGracePeriodSeconds = 0
  t.strictSame(scene.plan().actions, [])
})

t.test('deletes an extra pod that has lost its owner, but not the copy of a person', async (t) => {
  const scene = trying()
  const debugged = scene.add({ ...scene.extraPod, metadata: { ...scene.extraPod.metadata, name: 'debug' } })
  for (const { metadata } of scene.trialObjects) delete metadata.ownerReferences
  scene.remove(scene.web)
  scene.settle()
  t.strictSame(scene.trialObjects, [debugged])
})

t.test('keeps the extra pod while a new controller opens its replicas, or Changewell is away', async (t) => {
  const scene = trying()
  for (const feed of [null, { isCurrent: false }]) {
    scene.feedOf = () => feed
    t.strictSame(scene.plan().actions, [])
  }
})

const endings: Record<string, (scene: Scene) => void> = {
  'the trial ends': (scene) => { scene.tried = undefined },
  'the Deployment is scaled to zero': (scene) => { scene.web.spec.replicas = 0 },
  'the Deployment is deleted': (scene) => scene.remove(scene.web),
  'the ConfigMap is released': (scene) => scene.remove(scene.source),
  'the right to read is lost': (scene) => { scene.feedOf = () => ({ isCurrent: false, committed: undefined!, isRefused: true }) },
}
for (const [ending, end] of Object.entries(endings)) {
  t.test(`deletes the pod and then its copy when ${ending}`, async (t) => {
    const scene = trying()
    end(scene)
    matches(t, scene.plan().actions, [{ verb: 'delete', kind: 'Pod', notice: { about: { metadata: { name: 'web' } } } }])
    scene.settle()
    t.strictSame(scene.trialObjects, [])
  })
}

t.test('says that an idle spare would have no readiness probe', async (t) => {
  const scene = Scene.managed()
  t.equal(scene.report('spare').lacksProbe, true)
  scene.web.spec.template.spec.containers[0].readinessProbe = {}
  t.equal(scene.report('spare').lacksProbe, undefined)
})
