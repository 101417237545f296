import { join } from 'node:path'
import type { Test } from 'tap'
import { kustomized, manifests, manifestsDir, objectsIn, ofKind, rendered, type KubernetesObject } from '../../deploy/objects.ts'
import { call, expectCall, type KubeApiserver } from '../kube-apiserver.ts'
import { matches } from '../../support/matches.ts'

/** Resource names in API paths, by kind. */
const plurals: Record<string, string> = {
  ServiceAccount: 'serviceaccounts',
  Role: 'roles',
  RoleBinding: 'rolebindings',
  Service: 'services',
  StatefulSet: 'statefulsets',
  PodDisruptionBudget: 'poddisruptionbudgets',
  NetworkPolicy: 'networkpolicies',
  ConfigMap: 'configmaps',
  Deployment: 'deployments',
  Job: 'jobs',
}

/** Applies the manifests and the chart to a real API server, which validates every field. */
export async function manifestsSuite (t: Test, server: KubeApiserver): Promise<void> {
  for (const [source, objects, namespace] of [
    ['manifests', manifests(), 'manifests'], ['manifests with components', kustomized('everything'), 'kustomized'],
    ['chart', rendered('default'), 'space'], ['chart with all features', rendered('everything'), 'space'],
  ] as [string, KubernetesObject[], string][]) {
    await t.test(`${source}: passes a server-side dry run and is stored unchanged`, async (t) => {
      await call(server, 'POST', '/api/v1/namespaces', { metadata: { name: namespace } })
      const supported = objects.filter(({ kind }) => kind in plurals && kind !== 'Job')
      t.equal(supported.length, 8)
      for (const object of supported) {
        const { status, body } = await apply(server, namespace, object, '&dryRun=All')
        t.equal(status, 201, `${object.kind} ${object.metadata.name}: dry run ${status === 201 ? '' : JSON.stringify(body)}`)
      }
      for (const object of supported) {
        t.equal((await call(server, 'GET', pathOf(namespace, object))).status, 404, 'the dry run stores nothing')
        t.equal((await apply(server, namespace, object, '')).status, 201, `${object.kind} ${object.metadata.name}`)
        matches(t, await expectCall(server, 'GET', pathOf(namespace, object)), comparableFields(object), `${object.kind} is stored unchanged`)
      }
      const [set] = ofKind(supported, 'StatefulSet') as [KubernetesObject]
      const stored = await expectCall(server, 'GET', pathOf(namespace, set))
      t.equal(stored.spec.podManagementPolicy, 'Parallel')
      await dryRunPod(t, server, namespace, supported)
    })
  }

  await t.test('accepts the examples for run and sync', async (t) => {
    for (const name of ['run-deployment', 'sync-deployment', 'sync-job']) {
      for (const object of objectsIn(join(manifestsDir, `../delivery/${name}.yaml`))) {
        const { status, body } = await apply(server, 'manifests', object, '&dryRun=All')
        t.equal(status, 201, `${name}: ${object.kind} ${status === 201 ? '' : JSON.stringify(body)}`)
      }
    }
  })

  await t.test('rejects an unknown field', async (t) => {
    // If the server accepted unknown fields, the dry runs above would not detect misspelled fields.
    const [service] = ofKind(manifests(), 'Service') as [KubernetesObject]
    const { status, body } = await apply(server, 'manifests', { ...service, spec: { ...service.spec, publishNotReadyAdresses: true } }, '&dryRun=All')
    t.ok(status >= 400, JSON.stringify(body))
  })

  await t.test('grants only the permissions of the Role, and only in its namespace', async (t) => {
    for (const [namespace, verb, group, resource, isAllowed] of [
      ['manifests', 'patch', '', 'pods', true], ['manifests', 'create', 'coordination.k8s.io', 'leases', true],
      ['manifests', 'delete', '', 'pods', false], ['manifests', 'delete', 'coordination.k8s.io', 'leases', false],
      ['manifests', 'list', '', 'secrets', false], ['default', 'list', '', 'pods', false],
    ] as const) {
      const { status } = await expectCall(server, 'POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', {
        spec: { user: 'system:serviceaccount:manifests:changewell', resourceAttributes: { namespace, verb, group, resource } },
      })
      t.equal(status.allowed, isAllowed, `${verb} ${resource} in ${namespace}`)
    }
  })

  await t.test('has a ServiceMonitor with the API version of the operator', async (t) => {
    const [monitor] = objectsIn(join(manifestsDir, 'components/service-monitor/service-monitor.yaml')) as [KubernetesObject]
    matches(t, monitor, { apiVersion: 'monitoring.coreos.com/v1', kind: 'ServiceMonitor' })
  })
}

/** Dry-runs a pod from the StatefulSet's template. The API server validates pods more strictly than pod templates. */
async function dryRunPod (
  t: Test, server: KubeApiserver, namespace: string, objects: KubernetesObject[]
): Promise<void> {
  const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
  const { metadata, spec } = set.spec.template
  const [claim] = set.spec.volumeClaimTemplates
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, name: `${set.metadata.name}-0` },
    spec: { ...spec, volumes: [...spec.volumes ?? [], { name: claim.metadata.name, persistentVolumeClaim: { claimName: `data-${set.metadata.name}-0` } }] },
  }
  const { status, body } = await call(server, 'POST', `/api/v1/namespaces/${namespace}/pods?dryRun=All`, pod)
  t.equal(status, 201, `pod from the template: ${status === 201 ? '' : JSON.stringify(body)}`)
}

/** Uses server-side apply, which rejects fields that are not in the schema. */
function apply (server: KubeApiserver, namespace: string, object: KubernetesObject, query: string) {
  return call(server, 'PATCH', `${pathOf(namespace, object)}?fieldManager=test&force=true${query}`, object, 'application/apply-patch+yaml')
}

function pathOf (namespace: string, { apiVersion, kind, metadata }: KubernetesObject): string {
  return `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}/namespaces/${namespace}/${plurals[kind]}/${metadata.name}`
}

/** Omits fields that the server stores in another form, such as quantities. */
function comparableFields ({ kind, metadata, spec, rules, roleRef }: KubernetesObject): object {
  if (kind === 'StatefulSet') return { kind, metadata, spec: { replicas: spec.replicas, serviceName: spec.serviceName, selector: spec.selector } }
  const parts = Object.entries({ kind, metadata, spec, rules, roleRef })
  return Object.fromEntries(parts.filter(([, value]) => value !== undefined))
}
