/* The words of a verdict. They contain names that readers have chosen. */
import { count } from '../../lib/amounts.ts'
import { readinessText, rejectionText } from '../consumer.ts'
import type { Standing, State } from './program.ts'
import type { End, Findings, Process } from './types.ts'

const findingsMax = 20
const namesMax = 3

type ShownState = State | 'blocked'

/** The states of a clause, and its verb for one instance and for several. */
const clauses: Array<[ShownState[], string, string]> = [
  [['rejects'], 'rejects it', 'reject it'],
  [['loops'], 'keeps restarting', 'keep restarting'],
  [['unready'], 'is not ready', 'are not ready'],
  [['starting'], 'is starting', 'are starting'],
  [['blocked'], 'is blocked', 'are blocked'],
  [['replaced'], 'has a later value', 'have a later value'],
  [['late'], 'does not have it yet', 'do not have it yet'],
  [['missing'], 'cannot be reached', 'cannot be reached'],
  [['left', 'pausing', 'awaited', 'absent', 'lost'], 'has left', 'have left'],
  [['unwell'], 'has another problem', 'have another problem'],
]

/** Returns a sentence such as "38 of 40 instances run with it; web-3 and web-9 have left". */
export function summaryOf (standings: Standing[]): string {
  const present = standings.filter(({ state }) => state !== 'gone')
  if (present.length === 0) return 'No running instance reads it'
  const running = present.filter(({ state }) => state === 'runs').length
  const isOneProgram = present.every(({ process }) => process.name === present[0]!.process.name)
  const nameOf = ({ process: { name, instance } }: Standing): string => (
    instance === '' ? name : isOneProgram || instance.includes(name) ? instance : `${name} (${instance})`)
  const rest = clauses.flatMap(([states, one, several]) => {
    const names = present.filter((each) => states.includes(shownState(each))).map(nameOf).sort()
    return names.length === 0 ? [] : `${listOf(names)} ${names.length === 1 ? one : several}`
  })
  const noun = present.every(({ process }) => process.isWorkload) ? 'workload' : 'instance'
  const verb = running === 1 || present.length === 1 ? 'runs' : 'run'
  return [`${running} of ${count(present.length, noun)} ${verb} with it`, ...rest].join('; ')
}

function shownState ({ state, process }: Standing): ShownState {
  if (state === 'late' && process.rejected !== undefined) return 'unwell'
  if (state === 'late' && process.probe?.blocked === true) return 'blocked'
  if (state === 'late' || state === 'starting') return process.probe?.state === 'ready' ? 'late' : process.probe?.state ?? 'late'
  return state === 'awaited' && process.end!.how === 'missing' ? 'missing' : state
}

function listOf (names: string[]): string {
  const shown = names.length > namesMax ? [...names.slice(0, namesMax - 1), `${names.length - namesMax + 1} others`] : names
  return shown.length === 1 ? shown[0]! : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

/** Instances with a reason come first, then those that are blocked, and then those that run. */
export function findingsOf (standings: Standing[]): Findings {
  const orderOf = ({ process: { rejected, end, probe, tenant, name, instance } }: Standing): string => (
    `${Number(rejected === undefined)}${Number(end !== undefined)}${Number(!probe?.blocked)} ${tenant} ${name} ${instance}`)
  const sorted = standings.map((each) => ({ each, order: orderOf(each) })).sort((a, b) => a.order < b.order ? -1 : 1)
  const instances = sorted.slice(0, findingsMax).map(({ each }) => {
    const { tenant, name, instance } = each.process
    return { tenant, name, instance, problem: problemOf(each) }
  })
  return { count: standings.length, instances }
}

function problemOf ({ state, process }: Standing): string {
  const { end, probe, rejected, revision, values } = process
  if (end?.reason !== undefined) return `${state === 'loops' ? 'keeps crashing' : 'has crashed'}: ${end.reason}`
  if (state === 'loops') return 'ends again after each restart'
  if (state === 'runs') return 'has not reported since the end of the time, or has just restarted'
  if (state === 'replaced') return `has gone on to revision ${revision}`
  const isRejecting = rejected !== undefined && (end === undefined || end.how === 'failed' || state === 'rejects')
  if (isRejecting) return rejectionText(rejected, end?.how === 'failed')
  if (end === undefined && probe !== undefined && probe.state !== 'ready') return readinessText(probe)
  if (end === undefined) return values === 'applied' ? 'was already restarting before the write' : `still at revision ${revision}`
  return absenceOf(process, end)
}

function absenceOf ({ revision, revoked, isWorkload, isSpare }: Process, { how }: End): string {
  if (how === 'left') return `ended at revision ${revision}`
  if (revoked) return `lost its access at revision ${revision}`
  if (isWorkload === true || isSpare === true) return 'its controller does not report'
  if (how === 'missing') return 'was connected to a node that is down or has restarted'
  return `stopped reporting at revision ${revision}`
}
