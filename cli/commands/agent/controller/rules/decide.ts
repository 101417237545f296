/*
 * Decides from the objects and the values what should exist. It has no memory and no I/O, so a new
 * controller continues where the last one has stopped. See docs/internals/controller.md.
 */
import { shortList } from '../../../../../lib/amounts.ts'
import { groupBy } from '../../../../../lib/group-by.ts'
import { bindingsOf, type Binding } from './bindings.ts'
import { cleanupOf, trialObjectsOf } from './cleanup.ts'
import { ownerOf } from './owners.ts'
import { referencesIn } from './references.ts'
import { secretAdvice, Source, type Delivery } from './source.ts'
import { rejecting, stepOf } from './trial.ts'
import {
  isOpening, labelOf, marks, spareIdOf, warning, type Collection, type Consumer, type DataObject,
  type Facts, type Feed, type Plan, type Report,
} from './types.ts'
import { blocked, ready, starting, Workload } from './workload.ts'

export function decide (facts: Facts): Plan {
  const plan: Plan = { consumers: [], actions: [], warnings: [] }
  const sources = sourcesOf(facts, plan)
  const workloads = workloadsOf(sources, facts)
  const bindings = bindingsOf(workloads, sources, facts)

  for (const source of sources) {
    source.hasSecret = sources.some((other) => other.carriesSealedOf(source))
    const own = bindings.filter((binding) => binding.sources.includes(source))
    const feed = newestOf(own.flatMap(({ consumer }) => facts.feeds.get(consumer.id) ?? [])
      .filter(({ collections }) => collections?.includes(source.target!.collection) ?? true))
    if (feed !== undefined) planSource(source, feed, facts, plan)
  }
  for (const { update, repair, warnings } of workloads) {
    const action = update ?? repair
    if (action !== undefined) plan.actions.push(action)
    plan.warnings.push(...warnings)
  }

  const needed = new Set<string>()
  for (const binding of bindings) {
    const trialObjects = planSpare(binding, facts, plan)
    for (const name of trialObjects) needed.add(name)
    const report = awaitsSpare(binding, facts) ? undefined : reportOf(binding, facts)
    const metrics = binding.workload?.metricsTarget
    const isCompared = metrics !== undefined && trialObjects.length > 0
    plan.consumers.push({ ...binding.consumer, report, metrics, isCompared })
    if (report?.readiness.state !== 'unready') continue
    plan.warnings.push(warning(binding.workload!.object, 'Unready', report.readiness.reason!))
  }
  plan.actions.push(...cleanupOf(needed, facts))
  return plan
}

function sourcesOf ({ objects }: Facts, plan: Plan): Source[] {
  const isOriginal = ({ metadata }: DataObject): boolean => (
    metadata.labels?.[marks.trialOf] === undefined)
  const sources = objects.data.filter(isOriginal).map((object) => new Source(object))
  for (const { object } of sources.filter(({ target }) => target === undefined)) {
    const message = `it gets no values without ${marks.collection}: TENANT/COLLECTION. Set this ` +
      'annotation, or remove all that start with changewell.io/.'
    plan.warnings.push(warning(object, 'InvalidAnnotation', message))
  }
  return sources.filter(({ target }) => target !== undefined)
}

/** Returns the workloads that read a source, and adds them to its readers. */
function workloadsOf (sources: Source[], facts: Facts): Workload[] {
  const { workloads, pods, events } = facts.objects
  const byLabel = new Map(sources.map((source) => [source.label, source]))
  const podsByOwner = groupBy(pods, ownerOf)
  const timeOf = (time: Date | undefined): number => new Date(time ?? 0).getTime()
  const warnings = new Map(events
    .toSorted((a, b) => timeOf(a.lastTimestamp) - timeOf(b.lastTimestamp))
    .map(({ involvedObject, message = '' }) => [involvedObject.uid!, message]))

  return workloads.flatMap((object) => {
    const label = labelOf(object)
    const references = groupBy(referencesIn(object.spec!.template.spec!), (each) => each.label)
    const own = [...references.keys()].flatMap((each) => byLabel.get(each) ?? [])
    for (const source of own) {
      const requiredKeys = references.get(source.label)!.flatMap((each) => each.requiredKeys)
      source.readers.push({ label, uid: object.metadata.uid, requiredKeys })
    }
    if (own.length === 0) return []
    return new Workload(object, own, podsByOwner.get(label) ?? [], warnings, facts)
  })
}

/** Each reader of a source has its own replica. A slower one must not take a write back. */
function newestOf (feeds: Feed[]): Feed | undefined {
  const order = (a: Feed, b: Feed): number => (
    b.revision - a.revision || Number(b.isCurrent) - Number(a.isCurrent))
  return feeds.sort(order)[0]
}

function collectionOf (source: Source, all: Feed['committed']): Collection | undefined {
  return all?.get(source.target!.collection)
}

function planSource (source: Source, feed: Feed, facts: Facts, plan: Plan): void {
  const warn = (reason: string, message: string | undefined): void => {
    if (message !== undefined) plan.warnings.push(warning(source.object, reason, message))
  }
  if (feed.problem !== undefined) {
    warn('CannotRead', `cannot read ${source.origin}, which its annotation names, so the data ` +
      `stays as it is. ${feed.problem}`)
  }
  if (!feed.isCurrent) return

  const collection = collectionOf(source, feed.committed)
  source.delivery = { ...source.progressTo(collection, facts), collection }
  const { action, fault, obstacle } = source.delivery
  if (action !== undefined) plan.actions.push(action)
  if ((fault ?? obstacle) !== undefined) return warn('CannotWrite', fault ?? obstacle)

  const data = source.dataOf(collection!)
  warn('SharedKeys', source.conflictOf(data.keys()))
  const sealed = [...collection!.values.keys()].filter((key) => !data.has(key))
  if (sealed.length === 0 || source.hasSecret) return
  warn('SealedKeys', `it lacks the sealed keys ${shortList(sealed)}. ${secretAdvice}`)
}

/** A workload that recovers must not look well before it has its spare again. */
function awaitsSpare ({ workload, consumer }: Binding, { feeds }: Facts): boolean {
  if (workload === undefined || !isOpening(feeds.get(spareIdOf(consumer)))) return false
  return workload.noCanaryCause === undefined && !workload.isBroken
}

/** Returns undefined while the replica of the consumer differs from the newest one. */
function reportOf ({ workload, sources, consumer }: Binding, facts: Facts): Report | undefined {
  const committed = facts.feeds.get(consumer.id)?.committed
  if (committed === undefined) return undefined
  const own: Delivery[] = []
  for (const source of sources) {
    const { delivery } = source
    if (delivery === undefined) return undefined
    if (delivery.collection?.digest !== collectionOf(source, committed)?.digest) return undefined
    own.push(delivery)
  }
  const { fault } = own.find((each) => each.fault !== undefined) ?? {}
  if (fault !== undefined) return rejecting(fault)
  const pending = own.find(({ action }) => action !== undefined)
  if (pending?.obstacle !== undefined) return blocked(pending.obstacle)
  if (pending !== undefined) return starting('the values are being written')
  return workload?.report() ?? { ...ready, confirms: true }
}

/** Returns the names of the objects that the trial of a workload needs. */
function planSpare ({ workload, sources, consumer }: Binding, facts: Facts, plan: Plan): string[] {
  if (workload === undefined || workload.noCanaryCause !== undefined) return []
  // The name must also be a valid host name and label.
  const prefix = consumer.name.slice(0, 50).replaceAll('.', '-')
  const podName = `${prefix}-trial-${consumer.id.slice(0, 5)}`
  const id = spareIdOf(consumer)
  const spare: Consumer = { ...consumer, id, role: 'spare', instance: podName }
  // The counters of a spare must also rise from one trial to the next.
  spare.metrics = workload.metrics.targetOf(id, [])
  const feed = facts.feeds.get(id)
  const { committed, tried, isRefused = false, problem } = feed ?? {}
  const isTrying = sources.some((source) => (
    collectionOf(source, tried)?.digest !== collectionOf(source, committed)?.digest))
  const isUnknown = feed !== undefined && committed === undefined
  // Any trial would fail, and hold up a shared default for all other services.
  if (workload.isBroken && !isTrying && !isUnknown) return []

  plan.consumers.push(spare)
  const { object } = workload
  if (problem !== undefined) plan.warnings.push(warning(object, 'CannotRead', problem))
  if (committed === undefined) {
    // The trial may still run, and a restart of the controller must not restart its pod.
    const present = trialObjectsOf(facts).map(({ metadata }) => metadata.name)
    return isRefused ? [] : present.filter((name) => name.startsWith(podName))
  }
  if (!isTrying) {
    spare.report = { ...ready, confirms: true, ...!workload.hasProbe && { lacksProbe: true } }
    return []
  }

  const values = new Map(sources.map((source) => (
    [source, { committed: collectionOf(source, committed), tried: collectionOf(source, tried) }])))
  const { report, action, needs, pod } = stepOf({ workload, podName, values }, facts)
  spare.report = report
  if (pod !== undefined) spare.metrics = workload.metrics.targetOf(id, [pod])
  if (action !== undefined) plan.actions.push(action)
  const { rejection, readiness } = report
  if (rejection !== undefined) plan.warnings.push(warning(object, 'TrialFailed', rejection))
  if (readiness.blocked) plan.warnings.push(warning(object, 'TrialWaits', readiness.reason!))
  return needs
}
