/* Names the owners of pods. The controller cannot read ReplicaSets, Jobs or custom resources. */
import { isGone } from './health.ts'
import { labelOf, marks, type Facts, type Pod } from './types.ts'

/** A ReplicaSet has the name of its owner and a hash. The label with this hash shows the kind. */
const hashLabels = { deployment: 'pod-template-hash', rollout: 'rollouts-pod-template-hash' }

/** A CronJob appends the minutes since 1970 to its name. A date, such as 20270101, is smaller. */
const schedule = /-(29|[3-9]\d)\d{6}$/

/** Returns a label that survives the replacement of the pod. An extra pod has none. */
export function ownerOf (pod: Pod): string {
  const { ownerReferences, labels = {} } = pod.metadata
  if (marks.trialOf in labels) return ''
  const owner = ownerReferences?.find(({ controller }) => controller === true)
  if (owner === undefined) return labelOf(pod)
  const { kind, name } = owner
  if (kind === 'Job' && schedule.test(name)) return `cronjob/${name.replace(schedule, '')}`
  for (const [parent, label] of Object.entries(hashLabels)) {
    if (kind === 'ReplicaSet' && label in labels) return `${parent}/${name.replace(/-[^-]*$/, '')}`
  }
  return `${kind.toLowerCase()}/${name}`
}

/** Returns the owners of the pods that read each ConfigMap and Secret, by its label. */
export function ownersByReference ({ objects, now }: Facts): Map<string, Set<string>> {
  const owners = new Map<string, Set<string>>()
  for (const pod of objects.pods) {
    const owner = ownerOf(pod)
    // Between two runs, only the finished pods show a CronJob.
    if (owner === '' || (isGone(pod, now) && !owner.startsWith('cronjob/'))) continue
    for (const label of pod.reads ?? []) {
      owners.set(label, (owners.get(label) ?? new Set<string>()).add(owner))
    }
  }
  return owners
}
