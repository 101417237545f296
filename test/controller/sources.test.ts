import t from 'tap'
import { matches } from '../support/matches.ts'
import { collectionsOf, disown, own, Scene, statuses } from './scene.ts'

const isTemplatePatch = ({ kind }: { kind: string }) => kind === 'Deployment'

t.test('brings in a ConfigMap with the right values without a change of the Deployment', async (t) => {
  const scene = new Scene({ ZONE: 'UTC' })
  scene.addSource({ ZONE: 'UTC', LOCAL: 'yes' }, 'helm')
  scene.addWorkload('web')
  const { warnings } = scene.settle()
  t.strictSame(scene.done.map(({ verb, kind }) => `${verb} ${kind}`), ['apply ConfigMap', 'patch ConfigMap'])
  t.strictSame(scene.source.data, { ZONE: 'UTC', LOCAL: 'yes' })
  matches(t, warnings, [{ reason: 'SharedKeys', message: /^helm also sets ZONE in configmap\/env.*Remove these keys/ }])
  t.strictSame(scene.report('workload'), { readiness: { state: 'ready' }, confirms: true })
})

t.test('restarts the pods of a ConfigMap that lacks a value at the start', async (t) => {
  const scene = new Scene({ ZONE: 'UTC', LEVEL: 'info' })
  scene.addSource({ ZONE: 'UTC' })
  scene.addWorkload('web')
  t.equal(scene.report('workload').confirms, undefined)
  t.strictSame(scene.source.data, { ZONE: 'UTC', LEVEL: 'info' })
  t.equal(scene.done.filter(isTemplatePatch).length, 1)
})

t.test('plans nothing for a namespace that is up to date', async (t) => {
  matches(t, Scene.managed().plan(), { actions: [], warnings: [] })
})

t.test('removes deleted keys, and keeps the keys of others', async (t) => {
  const scene = new Scene({ ZONE: 'UTC', OLD: '1' })
  scene.addSource({ ZONE: 'UTC', OLD: '1', LOCAL: 'yes' })
  scene.settle()
  scene.committed = { ZONE: 'CET' }
  scene.settle()
  t.strictSame(scene.source.data, { ZONE: 'CET', LOCAL: 'yes' })
})

t.test('writes lost data again without a restart', async (t) => {
  const scene = Scene.managed()
  delete scene.source.data
  disown(scene.source, 'ZONE')
  scene.settle()
  t.strictSame(scene.source.data, { ZONE: 'UTC' })
  t.strictSame(scene.done.filter(isTemplatePatch), [])
})

for (const [change, values] of Object.entries({ changes: { ZONE: 'CET', NEW: '1' }, removes: { NEW: '1' } })) {
  t.test(`rejects a whole write that ${change} a key of another program`, async (t) => {
    const scene = Scene.managed()
    own(scene.source, 'argocd-controller', ['ZONE'])
    scene.committed = values
    t.match(scene.report('workload').rejection, /^argocd-controller also sets ZONE/)
    t.strictSame(scene.source.data, { ZONE: 'UTC' })
  })
}

t.test('rejects values that no pod may get, and keeps the data', async (t) => {
  const cases: Array<[Scene['committed'], RegExp]> = [
    [null, /^the collection acme\/checkout\/env does not exist/],
    [{ LD_PRELOAD: '/tmp/x.so' }, /"LD_PRELOAD" could take over the program.*changewell\.io\/allow/],
    [{ ZONE: 'a\0b' }, /"ZONE" contains a null character/],
    [{ ZONE: '\ud800' }, /invalid Unicode/],
  ]
  for (const [values, reason] of cases) {
    const scene = Scene.managed()
    scene.committed = values
    matches(t, scene.report('workload').rejection, reason)
    matches(t, scene.plan().warnings, [{ about: { kind: 'ConfigMap' }, message: reason }])
    t.strictSame(scene.source.data, { ZONE: 'UTC' })
  }
})

t.test('accepts a dangerous key that the annotation allows', async (t) => {
  const scene = Scene.managed()
  scene.source.metadata.annotations['changewell.io/allow'] = 'PATH, JAVA_OPTS'
  scene.committed = { JAVA_OPTS: '-Xmx1g' }
  scene.settle()
  t.strictSame(scene.source.data, { JAVA_OPTS: '-Xmx1g' })
})

t.test('rejects the removal of a key that a pod requires', async (t) => {
  const selectors = (optional: boolean) => [
    { containers: [{ env: [{ name: 'TZ', valueFrom: { configMapKeyRef: { name: 'env', key: 'ZONE', optional } } }] }] },
    { containers: [{}], volumes: [{ configMap: { name: 'env', items: [{ key: 'ZONE', path: 'zone' }], optional } }] },
  ]
  for (const optional of [false, true]) {
    for (const spec of selectors(optional)) {
      const scene = Scene.managed({ ZONE: 'UTC' }, { template: { metadata: {}, spec } })
      scene.committed = {}
      const wanted = optional ? undefined : 'the pods of deployment/web cannot start without the key "ZONE"'
      t.equal(scene.report('workload').rejection, wanted)
    }
  }
})

t.test('refuses an immutable ConfigMap and a missing or invalid annotation', async (t) => {
  const scene = new Scene({ ZONE: 'UTC' })
  scene.addSource().immutable = true
  matches(t, scene.plan(), { actions: [], warnings: [{ message: /is immutable/ }] })
  scene.source.metadata.annotations['changewell.io/collection'] = 'env'
  matches(t, scene.plan(), { actions: [], consumers: [], warnings: [{ reason: 'InvalidAnnotation' }] })
  scene.source.metadata.annotations = { 'changewell.io/hash': '1' }
  matches(t, scene.plan(), { actions: [], consumers: [], warnings: [{ message: /^it gets no values without/ }] })
})

t.test('blames the values only if Kubernetes refuses their content', async (t) => {
  const scene = Scene.managed()
  scene.committed = { 'a b': '1' }
  scene.refusalOf = () => ({ status: 422, message: 'invalid key' })
  t.equal(scene.report('workload').rejection, 'cannot write the ConfigMap: invalid key')
  scene.refusalOf = () => ({ status: 403, message: 'forbidden' })
  t.strictSame(scene.report('workload'), { readiness: { state: 'starting', reason: 'cannot write the ConfigMap: forbidden', blocked: true } })
})

t.test('writes nothing while no node confirms the values', async (t) => {
  const scene = Scene.managed()
  scene.committed = { ZONE: 'CET' }
  scene.feedOf = () => ({ isCurrent: false })
  matches(t, scene.plan(), { actions: [], warnings: [] })
  t.equal(scene.report('workload'), undefined)
  scene.feedOf = () => ({ isCurrent: false, committed: undefined!, isRefused: true, problem: 'Access denied' })
  matches(t, scene.plan(), { actions: [], warnings: [{ about: { kind: 'ConfigMap' }, message: /^cannot read acme\/checkout\/env.*stays as it is. Access denied$/ }, { about: { kind: 'Deployment' } }] })
})

t.test('takes the values of the newest replica, and confirms nothing for a slower one', async (t) => {
  const scene = Scene.managed()
  const api = scene.addWorkload('api')
  scene.committed = { ZONE: 'CET' }
  scene.feedOf = ({ name }) => name === 'web' ? { revision: 9, committed: collectionsOf({ ZONE: 'UTC' }) } : {}
  scene.settle()
  for (const workload of [scene.web, api]) for (const at of [0, 1, 2]) scene.replacePod(workload, at, statuses.ready)
  t.strictSame(scene.source.data, { ZONE: 'CET' })
  t.equal(scene.report('workload'), undefined)

  scene.feedOf = ({ name }) => name === 'web' ? { revision: 9, committed: collectionsOf({ ZONE: 'UTC' }) } : { isCurrent: false }
  t.strictSame(scene.plan().actions, [], 'also if the newest one has lost its node')
})

t.test('fills a ConfigMap that no workload reads, and reports for it', async (t) => {
  const scene = new Scene({ ZONE: 'UTC' })
  scene.addSource()
  matches(t, scene.settle().consumers, [{ name: 'configmap/env', instance: 'shop/configmap/env', report: { confirms: true } }])
  t.strictSame(scene.source.data, { ZONE: 'UTC' })
})

t.test('gives a sealed value only to a Secret', async (t) => {
  const scene = new Scene({ ZONE: 'UTC', PASSWORD: { sealed: 'hunter2' } })
  scene.addSource()
  matches(t, scene.settle().warnings, [{ reason: 'SealedKeys', message: /it lacks the sealed keys PASSWORD/ }])
  const secret = scene.addSource({}, 'kubectl-create', 'Secret')
  t.strictSame(scene.settle().warnings, [])
  t.strictSame(scene.source.data, { ZONE: 'UTC' })
  t.strictSame(secret.data, { ZONE: btoa('UTC'), PASSWORD: btoa('hunter2') })

  const hashOf = ({ metadata }: any) => metadata.annotations['changewell.io/hash']
  scene.remove(secret)
  const other = scene.addSource({}, 'kubectl-create', 'Secret')
  scene.settle()
  t.not(hashOf(other), hashOf(secret), 'the values alone do not give the hash')

  scene.committed = { PASSWORD: { sealed: '', fault: 'no key fits' } }
  matches(t, scene.settle().warnings, [{ about: { kind: 'Secret' }, message: 'the key "PASSWORD" is sealed: no key fits' }])
  t.equal(other.data.PASSWORD, btoa('hunter2'))
})

t.test('rejects the sealing of a key that no Secret would get', async (t) => {
  const scene = Scene.managed({ PASSWORD: 'hunter2' })
  scene.committed = { PASSWORD: { sealed: 'hunter2' } }
  t.match(scene.report('workload').rejection, /^configmap\/env would lose the sealed key "PASSWORD"/)
  scene.addSource({}, 'kubectl-create', 'Secret')
  t.match(scene.report('workload').rejection, /add it to the pods/)
  scene.web.spec.template.spec.containers[0].envFrom.push({ secretRef: { name: 'env' } })
  t.equal(scene.report('workload').rejection, undefined)
  t.strictSame(scene.source.data, {})
})

t.test('names the collections whose sealed values a workload does not get', async (t) => {
  const scene = Scene.managed()
  scene.addSource({}, 'kubectl-create', 'Secret')
  scene.addWorkload('api').spec.template.spec.containers[0].envFrom.push({ secretRef: { name: 'env' } })
  t.strictSame(scene.settle().consumers.map(({ name, role, keepsSealed }) => [name, role, keepsSealed]), [
    ['web', 'spare', ['env']], ['web', 'workload', ['env']], ['api', 'spare', []], ['api', 'workload', []],
  ])
})

t.test('does not miss a collection in a replica that follows only others', async (t) => {
  const scene = Scene.managed()
  scene.feedOf = () => ({ collections: ['env'] })
  scene.source.metadata.annotations['changewell.io/collection'] = 'acme/checkout/other'
  matches(t, scene.plan(), { actions: [], warnings: [] })
})
