/* Deletes the extra pods that no trial needs, and then their copies. */
import { ageOf } from './health.ts'
import { deletionOf, marks, type Action, type Facts, type Pod, type Stored } from './types.ts'

/** A kubelet that works has removed a pod this long after its grace period. */
const stuckMs = 30_000

/** @param needed the names of the objects of the running trials */
export function cleanupOf (needed: Set<string>, facts: Facts): Action[] {
  const actions: Action[] = []
  const podNames = new Set(facts.objects.pods.map(({ metadata }) => metadata.name))
  for (const object of trialObjectsOf(facts)) {
    const { name, labels, deletionTimestamp, deletionGracePeriodSeconds } = object.metadata
    if (deletionTimestamp !== undefined) {
      // A dead node never confirms the end of a pod, and the next trial needs its name.
      const isStuck = ageOf(deletionTimestamp, facts) > stuckMs && deletionGracePeriodSeconds !== 0
      if (isStuck) actions.push(deletionOf(object, { gracePeriodSeconds: 0 }))
    } else if (!needed.has(name)) {
      if (object.kind === 'Pod') actions.push(endOf(object))
      else if (!podNames.has(labels![marks.trialOf]!)) actions.push(deletionOf(object))
    }
  }
  return actions
}

function endOf (pod: Pod): Action {
  const { name, ownerReferences: [owner] = [] } = pod.metadata
  if (owner === undefined) return deletionOf(pod)
  const about = { kind: 'Deployment', metadata: owner } as const
  const message = `deleted the extra pod ${name}`
  return { ...deletionOf(pod), notice: { about, type: 'Normal', reason: 'TrialEnded', message } }
}

/** A person can copy an extra pod with its label, but not with its name. */
export function trialObjectsOf ({ objects }: Facts): Array<Stored & Pick<Pod, 'metadata'>> {
  const pods = objects.pods.filter(({ metadata: { name, labels } }) => (
    labels?.[marks.trialOf] === name))
  const copies = objects.data.filter(({ metadata: { labels }, immutable }) => (
    labels?.[marks.trialOf] !== undefined && immutable === true))
  return [...pods, ...copies]
}
