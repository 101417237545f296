import t from 'tap'
import type { Consumer } from '../../cli/commands/agent/controller/rules/types.ts'
import { containing, matches } from '../support/matches.ts'
import { ago, envFrom, Scene, statuses } from './scene.ts'

const container = {
  ...envFrom.containers[0],
  ports: [{ name: 'http', containerPort: 8080 }, { name: 'dns', containerPort: 53, protocol: 'UDP' }],
  readinessProbe: { httpGet: { path: '/up?deep=1' } },
  livenessProbe: { httpGet: { path: '/alive' } },
}

function sceneWith (annotation: string, podSpec: object = {}, replicas = 3): Scene {
  const template = { metadata: { labels: { app: 'web' } }, spec: { containers: [container], ...podSpec } }
  const scene = Scene.managed(undefined, { replicas, template })
  scene.web.metadata.annotations = { 'changewell.io/metrics': annotation }
  for (let at = 0; at < replicas; at++) scene.find('Pod', `web-${at}`).status = readyAt(`10.0.0.${at}`)
  return scene
}

function readyAt (podIP: string): object {
  return { ...statuses.ready, podIP }
}

function consumerOf (scene: Scene, role: string): Consumer {
  return scene.settle().consumers.find((consumer) => consumer.role === role)!
}

function urlsOf (scene: Scene, role = 'workload'): string[] | undefined {
  return consumerOf(scene, role).metrics?.pages.map(({ url }) => url).sort()
}

t.test('reads each pod at its own address, and ignores the paths of its probes', async (t) => {
  const scene = sceneWith(':9090/actuator/prometheus')
  scene.find('Pod', 'web-2').status = readyAt('fd00::2')
  t.strictSame(urlsOf(scene), ['10.0.0.0', '10.0.0.1', '[fd00::2]'].map((host) => `http://${host}:9090/actuator/prometheus`))
  t.strictSame(consumerOf(scene, 'workload').metrics!.pages[0]!.ignoredPaths, ['/up', '/alive'])
  t.strictSame(scene.settle().warnings, [])
})

t.test('finds a named port in each pod', async (t) => {
  const scene = sceneWith(':http/metrics')
  scene.find('Pod', 'web-1').network.ports = [{ name: 'http', containerPort: 3000 }]
  scene.find('Pod', 'web-2').network.ports = []
  t.strictSame(urlsOf(scene), ['http://10.0.0.0:8080/metrics', 'http://10.0.0.1:3000/metrics'])
})

t.test('omits pods that get no traffic, or have no address of their own', async (t) => {
  const scene = sceneWith(':8080/metrics', {}, 6)
  scene.find('Pod', 'web-1').status = { ...statuses.starting, podIP: '10.0.0.1' }
  scene.find('Pod', 'web-2').metadata.deletionTimestamp = ago(-30)
  scene.find('Pod', 'web-3').status = statuses.ready
  scene.find('Pod', 'web-4').status = readyAt('example.org')
  scene.find('Pod', 'web-5').network.isOfHost = true
  t.strictSame(urlsOf(scene), ['http://10.0.0.0:8080/metrics'])
})

t.test('reads the same 20 pods of a large workload', async (t) => {
  const scene = sceneWith(':8080/metrics', {}, 50)
  const urls = urlsOf(scene)!
  t.equal(urls.length, 20)
  scene.objects.reverse()
  t.strictSame(urlsOf(scene), urls)
})

t.test('gives the spare only the extra pod with the values of its trial', async (t) => {
  const scene = sceneWith(':http/metrics')
  t.strictSame(urlsOf(scene, 'spare'), [])
  t.equal(consumerOf(scene, 'workload').isCompared, false)
  scene.tried = { ZONE: 'CET' }
  scene.settle()
  scene.extraPod.status = readyAt('10.0.0.9')
  t.strictSame(urlsOf(scene, 'spare'), ['http://10.0.0.9:8080/metrics'])
  t.equal(urlsOf(scene)!.length, 3)
  t.equal(consumerOf(scene, 'workload').isCompared, true)

  scene.tried = { ZONE: 'EET' }
  scene.refusalOf = ({ verb }) => verb === 'delete' ? { status: 500, message: 'not now' } : undefined
  t.strictSame(urlsOf(scene, 'spare'), [])
})

t.test('warns of an unusable annotation, and changes nothing else', async (t) => {
  const form = 'must be a port and a path without a host'
  const cases: Array<[string, string, object?]> = [
    ...['', '8080', ':8080', '/metrics', 'db:8080/metrics', 'http://db/metrics', ':80@db/metrics', ':8080/a b', ':8080/a\n']
      .map((text): [string, string] => [text, form]),
    [`:8080/${'a'.repeat(300)}`, form],
    [':0/metrics', 'needs a port from 1 to 65535'],
    [':65536/metrics', 'needs a port from 1 to 65535'],
    [':admin/metrics', 'names the port admin, but no container has a TCP port of this name'],
    [':dns/metrics', 'names the port dns'],
    [':8080/metrics', 'does not work with hostNetwork', { hostNetwork: true }],
  ]
  for (const [text, fault, podSpec] of cases) {
    const scene = sceneWith(text, podSpec)
    const { warnings, ...plan } = scene.settle()
    const message = containing(`requests are not counted, because changewell.io/metrics ${fault}`)
    matches(t, warnings, [{ about: { metadata: { name: 'web' } }, reason: 'InvalidAnnotation', message }], JSON.stringify(text))
    scene.web.metadata.annotations = {}
    t.strictSame(scene.settle(), { ...plan, warnings: [] })
  }
})

t.test('warns of the annotation on the pod template', async (t) => {
  const scene = Scene.managed()
  scene.web.spec.template.metadata.annotations = { 'changewell.io/metrics': ':8080/metrics' }
  matches(t, scene.settle().warnings, [{ message: containing('belongs on the Deployment, not on its pod template') }])
})
