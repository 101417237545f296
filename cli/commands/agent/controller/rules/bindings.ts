/* Gives each reader of a source a consumer, so that the result of a rollout can name it. */
import { groupBy } from '../../../../../lib/group-by.ts'
import { ownersByReference } from './owners.ts'
import type { Source } from './source.ts'
import { digestOf, labelOf, type Consumer, type Facts } from './types.ts'
import type { Workload } from './workload.ts'

/** A consumer with its sources, which belong to one tenant. */
export interface Binding {
  /** Only for an active workload. All other consumers are jobs, which prove nothing. */
  workload?: Workload
  sources: Source[]
  consumer: Consumer
}

/** For each source. A consumer needs a connection, and a queue can start thousands of Jobs. */
const passiveReadersMax = 10

export function bindingsOf (workloads: Workload[], sources: Source[], facts: Facts): Binding[] {
  const active = workloads.filter(({ isActive }) => isActive)
  const bindings = active.flatMap((workload) => (
    workload.sourcesByTenant.map((own) => bindingOfWorkload(workload, own, facts))))

  const activeLabels = new Set(active.map(({ object }) => labelOf(object)))
  const owners = ownersByReference(facts)
  const named: Array<{ label: string, source: Source }> = []
  for (const source of sources) {
    const readers = source.readers.map(({ label }) => label).sort()
    const all = new Set([...readers, ...[...owners.get(source.label) ?? []].sort()])
    const passive = [...all].filter((label) => !activeLabels.has(label))
    named.push(...passive.slice(0, passiveReadersMax).map((label) => ({ label, source })))
    // The source itself stands for the readers that are unknown, or beyond the limit.
    if (passive.length > passiveReadersMax || !readers.some((label) => activeLabels.has(label))) {
      bindings.push(bindingOfJob(source.object.metadata.uid, source.label, [source], facts))
    }
  }

  const byReader = groupBy(named, ({ label, source }) => `${label} ${source.target!.tenant}`)
  for (const group of byReader.values()) {
    const { label } = group[0]!
    const own = group.map(({ source }) => source)
    // Another cluster can have the same names, but not the same UIDs.
    const uids = own.map(({ object }) => object.metadata.uid).sort()
    bindings.push(bindingOfJob([label, ...uids].join(), label, own, facts))
  }
  return bindings
}

function bindingOfWorkload (workload: Workload, sources: Source[], facts: Facts): Binding {
  const { uid, name } = workload.object.metadata
  const common = consumerOf(uid, labelOf(workload.object), sources, facts)
  const opened = collectionsOf(sources.filter(({ object }) => object.kind === 'Secret'))
  const keepsSealed = common.collections.filter((collection) => !opened.includes(collection))
  const consumer: Consumer = { ...common, role: 'workload', name: name.slice(0, 128), keepsSealed }
  return { workload, sources, consumer }
}

function bindingOfJob (key: string, label: string, sources: Source[], facts: Facts): Binding {
  const common = consumerOf(key, label, sources, facts)
  return { sources, consumer: { ...common, role: 'job', name: label.slice(0, 128) } }
}

/** @param key determines the id, together with the tenant */
function consumerOf (
  key: string, label: string, sources: Source[], { namespace }: Facts
): Omit<Consumer, 'role' | 'name'> {
  const { tenant } = sources[0]!.target!
  const instance = `${namespace}/${label}`.slice(0, 128)
  return { id: digestOf([key, tenant]), tenant, collections: collectionsOf(sources), instance }
}

function collectionsOf (sources: Source[]): string[] {
  return [...new Set(sources.map(({ target }) => target!.collection))].sort()
}
