/* Follows the objects of the namespace, and keeps only what the rules read. */
import type { CoreV1Event, V1PersistentVolumeClaim } from '@kubernetes/client-node'
import type { Api } from './kubernetes/api.ts'
import { Mirror, type MirrorOptions } from './kubernetes/mirror.ts'
import { networkOf } from './rules/metrics.ts'
import { referencesIn } from './rules/references.ts'
import {
  marks, type DataObject, type Objects, type Pod, type WorkloadObject,
} from './rules/types.ts'

/** Returns a function that returns the objects, or the reason why they can be out of date. */
export function watchObjects (
  api: Api, hasSecrets: boolean, onChange: () => void
): () => Objects | string {
  function watch<Item extends object> (options: MirrorOptions<Item>): Mirror<Item> {
    return new Mirror(api, options, onChange)
  }

  const data = [watch({ kind: 'ConfigMap', trim: trimData })]
  if (hasSecrets) {
    // The releases of Helm are large.
    data.push(watch({ kind: 'Secret', fieldSelector: 'type!=helm.sh/release.v1', trim: trimData }))
  }
  const workloads = (['Deployment', 'StatefulSet', 'DaemonSet'] as const)
    .map((kind) => watch({ kind, trim: trimWorkload }))
  const pods = watch({ kind: 'Pod', trim: trimPod })
  const claims = watch({ kind: 'PersistentVolumeClaim', trim: trimClaim })
  const fieldSelector = 'type=Warning,involvedObject.kind=Pod'
  const events = watch({ kind: 'Event', fieldSelector, trim: trimEvent })

  const all = [...data, ...workloads, pods, claims, events]
  return () => all.find(({ problem }) => problem !== null)?.problem ?? {
    data: data.flatMap(({ items }) => items),
    workloads: workloads.flatMap(({ items }) => items),
    pods: pods.items,
    claims: claims.items,
    events: events.items,
  }
}

function trimData (object: DataObject): DataObject | undefined {
  const { annotations = {}, labels = {} } = object.metadata
  // A manifest can remove the annotation by accident, and a person can misspell it.
  const isAnnotated = Object.keys(annotations).some((name) => name.startsWith('changewell.io/'))
  return isAnnotated || marks.trialOf in labels ? object : undefined
}

function trimWorkload (object: WorkloadObject): WorkloadObject {
  delete object.metadata.managedFields
  delete object.metadata.annotations?.['kubectl.kubernetes.io/last-applied-configuration']
  return object
}

function trimPod ({ kind, metadata, spec, status }: Pod): Pod {
  delete metadata.managedFields
  const reads = [...new Set(referencesIn(spec!).map(({ label }) => label))]
  return { kind, metadata, status: status!, reads, network: networkOf(spec!) }
}

function trimClaim ({ metadata, spec }: V1PersistentVolumeClaim): V1PersistentVolumeClaim {
  return { metadata: { name: metadata!.name! }, spec: { accessModes: spec!.accessModes! } }
}

/** The status of a container already says that it waits for its restart. */
function trimEvent (event: CoreV1Event): CoreV1Event | undefined {
  const { reason, involvedObject: { uid = '' }, message = '', lastTimestamp } = event
  if (reason === 'BackOff') return undefined
  return { metadata: {}, involvedObject: { uid }, message, lastTimestamp: lastTimestamp! }
}
