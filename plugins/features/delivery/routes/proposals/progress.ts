/* Shows which instances have the values of a rollout. */
import type { FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { groupBy } from '../../../../../lib/group-by.ts'
import { gapsOf, type Consumer, type ConsumerState } from '../../../../../model/consumer.ts'
import { isWithin } from '../../../../../model/names.ts'
import { isRolling, type ProposalRecord } from '../../../../../model/proposal-record.ts'
import { instanceStates, programsListedMax, type InstanceState } from '../../../../../model/trial.ts'
import { scopeOf } from '../../consumers/inquiries.ts'
import { ringStagesOf } from '../../rollouts/queries.ts'
import { byName, instancesOf, type Instance } from '../../trials/forecast.ts'
import { Outlook } from '../../trials/outlook.ts'
import { instancesListedMax, type proposal, type rolloutDetails } from './schemas.ts'

type Progress = Pick<Static<typeof rolloutDetails>, 'stages' | 'programs' | 'gaps' | 'results'>
type ShownInstance = NonNullable<Progress['programs']>[number]['instances'][number]

const statesInRing: Record<ConsumerState, InstanceState> = {
  current: 'trying', late: 'picked', rejected: 'rejected', failed: 'ended', silent: 'ended',
}

const statesOfPicked: Partial<Record<InstanceState, ConsumerState>> = {
  trying: 'current', picked: 'late', rejected: 'rejected', ended: 'silent',
}

export async function renderProgress (
  request: FastifyRequest, record: ProposalRecord, shown: NonNullable<Static<typeof proposal>['stages']>
): Promise<Progress> {
  const { consumers, database, trials } = request.server
  const rings = record.rollout!.stages.flatMap((stage) => stage.rings.map(({ id }) => id))
  const [list, view] = await Promise.all([
    rings.length === 0 ? null : consumers.list(request.owner, scopeOf(database.catalog, rings)),
    isRolling(record) && database.clusterVersion >= 4 ? trials.view(request.owner, record) : null,
  ])
  // The names exclude a tenant that has got a hidden name since.
  const within = <Item extends { tenant: string }>(items: Item[], tenants: string[]): Item[] => (
    items.filter(({ tenant }) => tenants.some((name) => isWithin(tenant, name))))
  const inRings = (names: string[]): Consumer[] => within(list?.consumers ?? [], names)
  const outside = within(view === null ? [] : instancesOf(view), record.tenants)
  const stages = shown.map((stage) => {
    const hasTrial = stage.percent !== undefined && stage.state !== 'pending' && stage.state !== 'skipped'
    const states = hasTrial
      ? outside.flatMap(({ state }) => statesOfPicked[state] ?? [])
      : inRings(stage.tenants).map(({ state }) => state)
    const counts = { current: 0, late: 0, rejected: 0, failed: 0, silent: 0 }
    for (const state of states) counts[state]++
    return { ...stage, consumers: counts }
  })
  const gaps = list === null ? view?.gaps ?? [] : gapsOf(list)
  const { results } = record.rollout!
  if (view === null) return { stages, gaps, ...results && { results } }
  const staged = inRings(ringStagesOf(record).flatMap((stage) => stage.rings.map(({ name }) => name)))
    .map((consumer): Instance => ({ ...consumer, state: statesInRing[consumer.state] }))
  const stagedNames = new Set(staged.map(nameOf))
  const others = outside.filter((each) => !stagedNames.has(nameOf(each)))
  const programs = programsOf([...staged, ...others])
  return { stages, gaps, programs, results: new Outlook(database, view, record.rollout!).results }
}

function nameOf ({ tenant, name, instance }: Instance): string {
  return JSON.stringify([tenant, name, instance])
}

function programsOf (all: Instance[]): NonNullable<Progress['programs']> {
  const rank = ({ state, readiness }: Instance): number => (
    readiness?.state === 'unready' ? 0 : instanceStates.indexOf(state))
  const listed = new Set(all.toSorted((a, b) => rank(a) - rank(b)).slice(0, instancesListedMax))
  const programs = [...groupBy(all, ({ tenant, name }) => `${tenant}\n${name}`).values()].map((own) => {
    const counts = { rejected: 0, ended: 0, picked: 0, trying: 0, waiting: 0, untried: 0 }
    for (const { state } of own) counts[state]++
    const instances = own.filter((each) => listed.has(each)).map(renderInstance)
    instances.sort((a, b) => a.instance < b.instance ? -1 : 1)
    const hasSpare = own.some(({ spare }) => spare)
    return { tenant: own[0]!.tenant, name: own[0]!.name, hasSpare, counts, instances }
  })
  return programs.sort(byName).slice(0, programsListedMax)
}

function renderInstance ({ instance, state, readiness, job, workload, spare }: Instance): ShownInstance {
  const shown: ShownInstance = { instance, state }
  // The serializer drops the times of a probe.
  if (readiness !== undefined && state !== 'ended') shown.readiness = readiness
  if (job === true) shown.job = true
  if (workload === true) shown.workload = true
  if (spare === true) shown.spare = true
  return shown
}
