/* Gives the values of a trial to one extra pod, through copies of the sources. */
import type { V1ObjectMeta } from '@kubernetes/client-node'
import { ageOf, healthOf, isGone, isTerminating } from './health.ts'
import { referencesIn } from './references.ts'
import { progressOf, saltedHashOf, type Change, type Source } from './source.ts'
import {
  deletionOf, digestOf, idOf, marks, type Action, type Collection, type Facts, type Pod,
  type Report,
} from './types.ts'
import { blocked, ready, starting, unready, type Workload } from './workload.ts'

export interface Trial {
  workload: Workload
  /** The name of the extra pod. It is fixed, so there is never a second one. */
  podName: string
  /** The sources of one tenant, each with its values. */
  values: Map<Source, Change>
}

export interface TrialStep {
  report: Report
  action?: Action | undefined
  /** The names of the pod and the copies that the trial needs. */
  needs: string[]
  /** The extra pod, if it has the values of this trial. */
  pod?: Pod
}

/** The kubelet can refuse each new pod at once. */
const replaceMs = 30_000

export function stepOf (trial: Trial, facts: Facts): TrialStep {
  const fault = firstOf(trial, (source, change) => source.newFaultOf(change))
  if (fault !== undefined) return { report: rejecting(fault), needs: [] }
  // Stored values would reach the pods only after the repair, when no rollout watches them.
  const lasting = firstOf(trial, (source, change) => source.lastingFaultOf(change, facts))
  if (lasting !== undefined) return { report: blocked(lasting), needs: [] }

  const copies = new Map([...trial.values].map(([source, { tried }]) => (
    [source.label, copyOf(trial, source, tried!)])))
  const needs = [trial.podName, ...[...copies.values()].map(({ name }) => name)]
  const missing = [...copies.values()].find(({ kind, name }) => (
    !facts.objects.data.some((each) => each.kind === kind && each.metadata.name === name)))
  if (missing === undefined) return { ...stepOfPod(trial, podOf(trial, copies), facts), needs }

  const { action, fault: refusal, obstacle } = progressOf(missing, facts)
  if (refusal !== undefined) {
    // The trial is the cause only if Kubernetes has accepted the committed values.
    const isNew = [...trial.values.keys()].every(({ isDelivered }) => isDelivered)
    return { report: isNew ? rejecting(refusal) : blocked(refusal), action, needs }
  }
  return { report: obstacle === undefined ? creating : blocked(obstacle), action, needs }
}

export function rejecting (rejection: string): Report {
  return { readiness: { state: 'starting' }, rejection }
}

const creating = starting('the extra pod is being created')

function stepOfPod (
  trial: Trial, creation: Action & { hash: string }, facts: Facts
): Omit<TrialStep, 'needs'> {
  const pod = facts.objects.pods.find(({ metadata }) => metadata.name === trial.podName)
  if (pod === undefined) {
    const failure = facts.failures.get(idOf(creation))
    return { report: failure === undefined ? creating : blocked(failure.message), action: creation }
  }
  if (isTerminating(pod)) return { report: starting('the previous extra pod is ending') }
  // A new image or other values need a new pod.
  if (pod.metadata.annotations?.[marks.hash] !== creation.hash) {
    return { report: creating, action: deletionOf(pod) }
  }
  const isDue = isGone(pod, facts.now) && ageOf(pod.metadata.creationTimestamp, facts) > replaceMs
  return { report: reportOf(trial, pod), action: isDue ? deletionOf(pod) : undefined, pod }
}

function reportOf (trial: Trial, pod: Pod): Report {
  const { state, reason } = healthOf(pod, trial.workload.rules)
  if (state === 'blocked') return blocked(reason)
  if (state === 'starting') return starting(reason)
  if (state === 'ready') {
    // This check comes last, so that a team sees a bad value before it has changed its manifest.
    const conflict = firstOf(trial, (source, { tried }) => source.conflictWith(tried!))
    return conflict === undefined ? { ...ready, confirms: true } : rejecting(conflict)
  }
  const { disturbance } = trial.workload
  if (disturbance !== undefined) return blocked(`${reason}, but ${disturbance}`)
  return state === 'failed' ? rejecting(reason) : { ...unready(reason), confirms: true }
}

function firstOf (
  { values }: Trial, problemOf: (source: Source, change: Change) => string | undefined
): string | undefined {
  return [...values].map(([source, change]) => problemOf(source, change)).find(Boolean)
}

/** A copy has none of the metadata of its source, so no tool takes it for a part of a release. */
function copyOf (trial: Trial, source: Source, collection: Collection): Action {
  const { kind, type, binaryData } = source.object
  const data = source.wholeDataOf(collection)
  const hash = digestOf([source.label, saltedHashOf(source.object, data), binaryData])
  const name = `${trial.podName}-${hash.slice(0, 10)}`
  const metadata = metadataOf(trial, name)
  const body = { metadata, type, immutable: true, data: Object.fromEntries(data), binaryData }
  return { verb: 'create', kind, name, body }
}

/**
 * The pod has the labels of the template, so Services send it traffic. It lacks the label
 * `pod-template-hash`, so no ReplicaSet counts it.
 *
 * @param copies by the label of their source
 */
function podOf (trial: Trial, copies: Map<string, Action>): Action & { hash: string } {
  const { workload, podName: name } = trial
  const spec = structuredClone(workload.template.spec!)
  for (const { label, rename } of referencesIn(spec)) {
    if (copies.has(label)) rename(copies.get(label)!.name)
  }
  const { labels, annotations } = workload.template.metadata!
  const hash = digestOf([spec, labels, annotations])
  const metadata = {
    ...metadataOf(trial, name, labels),
    annotations: { ...annotations, [marks.hash]: hash },
  }
  const message = `started the extra pod ${name} with the values of a trial` +
    (workload.hasProbe ? '' : '. Without a readiness probe, only a crash shows a bad value.')
  const notice = workload.notice('TrialStarted', message)
  return { verb: 'create', kind: 'Pod', name, body: { metadata, spec }, notice, hash }
}

function metadataOf (
  { workload, podName }: Trial, name: string, labels: Record<string, string> = {}
): V1ObjectMeta {
  const { name: owner, uid } = workload.object.metadata
  return {
    name,
    labels: { ...labels, [marks.trialOf]: podName },
    // Kubernetes deletes the object with its owner.
    ownerReferences: [
      { apiVersion: 'apps/v1', kind: 'Deployment', name: owner, uid, controller: true },
    ],
  }
}
