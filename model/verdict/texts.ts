/* The words of a verdict. They contain names that readers have chosen. */
import { count } from '../../lib/amounts.ts'
import { readinessText, rejectionText } from '../consumer.ts'
import type { State, Status } from './states.ts'
import type { End, Findings, Process } from './types.ts'

const findingsMax = 20
const namesMax = 3

type ShownState = State | 'blocked'

/** The states of a clause, and its verb for one instance and for several. */
const clauses: Array<[ShownState[], string, string]> = [
  [['rejecting'], 'rejects it', 'reject it'],
  [['crash-loop'], 'keeps restarting', 'keep restarting'],
  [['unready'], 'is not ready', 'are not ready'],
  [['starting'], 'is starting', 'are starting'],
  [['blocked'], 'is blocked', 'are blocked'],
  [['replaced'], 'has a later value', 'have a later value'],
  [['late'], 'does not have it yet', 'do not have it yet'],
  [['unreachable'], 'cannot be reached', 'cannot be reached'],
  [['stopped', 'recycling', 'reconnecting', 'absent', 'lost'], 'has left', 'have left'],
  [['unwell'], 'has another problem', 'have another problem'],
]

/** Returns a sentence such as "38 of 40 instances run with it; web-3 and web-9 have left". */
export function summaryOf (statuses: Status[]): string {
  const present = statuses.filter(({ state }) => state !== 'gone')
  if (present.length === 0) return 'No running instance reads it'
  const ready = present.filter(({ state }) => state === 'ready').length
  const noun = present.every(({ process }) => process.isWorkload) ? 'workload' : 'instance'
  const verb = ready === 1 || present.length === 1 ? 'runs' : 'run'
  const parts = [`${ready} of ${count(present.length, noun)} ${verb} with it`]

  const isOneProgram = new Set(present.map(({ process }) => process.name)).size === 1
  for (const [states, one, several] of clauses) {
    const matching = present.filter((status) => states.includes(shownState(status)))
    const names = matching.map(({ process }) => nameOf(process, isOneProgram)).sort()
    if (names.length > 0) parts.push(`${listOf(names)} ${names.length === 1 ? one : several}`)
  }
  return parts.join('; ')
}

function shownState ({ state, process: { rejected, probe, end } }: Status): ShownState {
  if (state === 'late' && rejected !== undefined) return 'unwell'
  if (state === 'late' && probe?.blocked === true) return 'blocked'
  if (state === 'late' || state === 'starting') {
    return probe === undefined || probe.state === 'ready' ? 'late' : probe.state
  }
  return state === 'reconnecting' && end?.how === 'missing' ? 'unreachable' : state
}

function nameOf ({ name, instance }: Process, isOneProgram: boolean): string {
  if (instance === '') return name
  return isOneProgram || instance.includes(name) ? instance : `${name} (${instance})`
}

function listOf (names: string[]): string {
  if (names.length === 1) return names[0]!
  if (names.length <= namesMax) return `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
  const shown = names.slice(0, namesMax - 1)
  return `${shown.join(', ')} and ${names.length - shown.length} others`
}

export function findingsOf (statuses: Status[]): Findings {
  const sorted = statuses.map((status) => ({ status, key: sortKeyOf(status.process) }))
  sorted.sort((a, b) => a.key < b.key ? -1 : 1)
  const instances = sorted.slice(0, findingsMax).map(({ status }) => {
    const { tenant, name, instance } = status.process
    return { tenant, name, instance, problem: problemOf(status) }
  })
  return { count: statuses.length, instances }
}

/** Instances with a reason come first, then those that are blocked, and then those that run. */
function sortKeyOf ({ rejected, end, probe, tenant, name, instance }: Process): string {
  const rank = [rejected === undefined, end !== undefined, !probe?.blocked].map(Number).join('')
  return `${rank} ${tenant} ${name} ${instance}`
}

function problemOf ({ state, process }: Status): string {
  const { end, rejected, revision } = process
  if (end?.reason !== undefined) {
    return `${state === 'crash-loop' ? 'keeps crashing' : 'has crashed'}: ${end.reason}`
  }
  if (state === 'crash-loop') return 'ends again after each restart'
  if (state === 'ready') return 'has not reported since the end of the time, or has just restarted'
  if (state === 'replaced') return `has gone on to revision ${revision}`
  if (end === undefined) return problemOfRunning(process)
  const hasFailed = end.how === 'failed'
  const showsRejection = rejected !== undefined && (hasFailed || state === 'rejecting')
  return showsRejection ? rejectionText(rejected, hasFailed) : absenceOf(process, end)
}

function problemOfRunning ({ rejected, probe, values, revision }: Process): string {
  if (rejected !== undefined) return rejectionText(rejected, false)
  if (probe !== undefined && probe.state !== 'ready') return readinessText(probe)
  if (values === 'applied') return 'was already restarting before the write'
  return `still at revision ${revision}`
}

function absenceOf ({ revision, revoked, isWorkload, isSpare }: Process, { how }: End): string {
  if (how === 'left') return `ended at revision ${revision}`
  if (revoked) return `lost its access at revision ${revision}`
  if (isWorkload === true || isSpare === true) return 'its controller does not report'
  if (how === 'missing') return 'was connected to a node that is down or has restarted'
  return `stopped reporting at revision ${revision}`
}
