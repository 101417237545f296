import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { controllerChartDir, objectsOf, ofKind, type KubernetesObject } from '../deploy/objects.ts'
import { runTool } from '../deploy/tools.ts'
import { tempDir } from '../support/temp-dir.ts'
import { FaultProxy, type Call } from './fault-proxy.ts'
import { call, expectCall, type KubeApiserver } from './kube-apiserver.ts'
import { waitFor } from './suite/wait-for.ts'

const release = 'changewell-controller'

const groups: Record<string, string> = {
  deployments: 'apps', leases: 'coordination.k8s.io', roles: 'rbac.authorization.k8s.io', rolebindings: 'rbac.authorization.k8s.io',
}

/** The way of one controller to the API server. */
export interface Access {
  proxy: FaultProxy
  /** The variables with which a controller finds the proxy. */
  env: Record<string, string>
  /** Returns the writes so far, except those of the Lease. */
  writes: () => Call[]
}

/** A namespace with the Role of deploy/helm/controller. Its methods stand in for the rest of Kubernetes. */
export class ControlledNamespace {
  readonly server: KubeApiserver
  readonly name: string
  /** The objects of the chart. */
  readonly chart: KubernetesObject[]

  private constructor (server: KubeApiserver, name: string, values: string[]) {
    this.server = server
    this.name = name
    const options = ['url=http://changewell:9000', ...values].flatMap((value) => ['--set', value])
    this.chart = objectsOf(runTool('helm', ['template', release, controllerChartDir, '--namespace', name, ...options]))
  }

  /** @param values of the chart, such as `replicas=2` */
  static async create (server: KubeApiserver, name: string, values: string[] = []): Promise<ControlledNamespace> {
    const namespace = new ControlledNamespace(server, name, values)
    await expectCall(server, 'POST', '/api/v1/namespaces', { metadata: { name } })
    for (const kind of ['ServiceAccount', 'Role', 'RoleBinding']) {
      await namespace.create(`${kind.toLowerCase()}s`, ofKind(namespace.chart, kind)[0]!)
    }
    const spec = {
      user: `system:serviceaccount:${name}:${release}`, resourceAttributes: { namespace: name, verb: 'list', resource: 'pods' },
    }
    await waitFor(async () => (
      await expectCall(server, 'POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec })).status.allowed, 'the Role')
    return namespace
  }

  /** Writes the credentials of the ServiceAccount of the chart, for a new proxy. */
  async access (t: Pick<Test, 'teardown'>, form: 'kubeconfig' | 'pod' = 'kubeconfig'): Promise<Access> {
    const proxy = await FaultProxy.start(t, this.server)
    const folder = tempDir(t)
    const { token } = (await this.create(`serviceaccounts/${release}/token`, { spec: {} })).status
    const kubeconfig = JSON.stringify({
      clusters: [{ name: 'test', cluster: { server: `https://127.0.0.1:${proxy.port}`, 'certificate-authority': 'ca.crt' } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: this.name } }],
      'current-context': 'test',
    })
    const files = { kubeconfig, token, namespace: this.name, 'ca.crt': this.server.certificate.cert }
    for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content)
    const inPod = {
      KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(proxy.port), CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR: folder,
    }
    const env = { HOME: folder, ...form === 'pod' ? inPod : { KUBECONFIG: join(folder, 'kubeconfig') } }
    const writes = (): Call[] => proxy.calls.filter(({ method, path }) => method !== 'GET' && !path.includes('/leases'))
    return { proxy, env, writes }
  }

  /** @param resource such as `pods`, `pods/web` or `pods?limit=1` */
  path (resource: string): string {
    const group = groups[resource.split(/[/?]/, 1)[0]!]
    return `/${group === undefined ? 'api' : `apis/${group}`}/v1/namespaces/${this.name}/${resource}`
  }

  /** Returns undefined if the object does not exist. */
  async get (resource: string): Promise<any> {
    const { status, body } = await call(this.server, 'GET', this.path(resource))
    if (status !== 200 && status !== 404) throw new Error(`cannot get ${resource}: ${body.message}`)
    return status === 404 ? undefined : body
  }

  create (resource: string, body: object): Promise<any> {
    return expectCall(this.server, 'POST', `${this.path(resource)}?fieldManager=kubectl-create`, body)
  }

  patch (resource: string, body: object, manager = 'kubectl-patch'): Promise<any> {
    return expectCall(this.server, 'PATCH', `${this.path(resource)}?fieldManager=${manager}`, body, 'application/merge-patch+json')
  }

  delete (resource: string): Promise<unknown> {
    return expectCall(this.server, 'DELETE', this.path(resource))
  }

  /** Creates a Deployment whose pods are ready, and read the ConfigMap of the same name. */
  async deploy (name: string, replicas = 1, podSpec: object = {}): Promise<void> {
    const container = {
      name: 'app',
      image: `registry.example/${name}:1.2.3`,
      envFrom: [{ configMapRef: { name } }],
      ports: [{ name: 'http', containerPort: 8080 }],
      readinessProbe: { httpGet: { path: '/ready', port: 'http' } },
      resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } },
    }
    const labels = { app: name }
    const template = { metadata: { labels }, spec: { containers: [container], ...podSpec } }
    await this.create('deployments', { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } })
    await this.rollOut(name)
  }

  /** Replaces the pods of a Deployment with ready pods of its template. */
  async rollOut (name: string): Promise<void> {
    const { metadata: { uid, generation }, spec: { replicas, template } } = await this.get(`deployments/${name}`)
    const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: `${name}-${generation}`, uid, controller: true }
    const labels = { ...template.metadata.labels, 'pod-template-hash': String(generation) }
    for (let at = 0; at < replicas; at++) {
      const metadata = { ...template.metadata, name: `${owner.name}-${at}`, labels, ownerReferences: [owner] }
      await this.create('pods', { metadata, spec: template.spec })
      await this.setReady(metadata.name)
    }
    const labelSelector = `app=${name},pod-template-hash,pod-template-hash!=${generation}`
    if (generation > 1) await this.delete(`pods?${new URLSearchParams({ labelSelector })}`)
    const status = { observedGeneration: generation, replicas, updatedReplicas: replicas, readyReplicas: replicas }
    await this.patch(`deployments/${name}/status`, { status })
  }

  async setReady (pod: string, podIP = '10.0.0.1'): Promise<void> {
    const time = new Date().toISOString().replace(/\.\d+/, '')
    const conditions = ['PodReadyToStartContainers', 'Initialized', 'Ready', 'ContainersReady', 'PodScheduled']
      .map((type) => ({ type, status: 'True', lastTransitionTime: time }))
    const id = '0123456789abcdef'.repeat(4)
    const container = {
      name: 'app',
      image: 'registry.example/app:1.2.3',
      imageID: `registry.example/app@sha256:${id}`,
      containerID: `containerd://${id}`,
      ready: true,
      started: true,
      restartCount: 0,
      state: { running: { startedAt: time } },
    }
    const status = { phase: 'Running', podIP, podIPs: [{ ip: podIP }], startTime: time, conditions, containerStatuses: [container] }
    await this.patch(`pods/${pod}/status`, { status }, 'kubelet')
  }
}
