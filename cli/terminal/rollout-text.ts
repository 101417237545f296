/* Describes the progress of a rollout. */
import { stdout } from 'node:process'
import type { RolloutDetails, RolloutProgram } from '../../presentation/responses.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { consumerName, readinessText } from '../../model/consumer.ts'
import {
  countsText, failuresFirst, statusCountsOf, statusOf, programText, workloadsOf, workloadText, type RolloutInstance,
} from '../../presentation/rollout-progress.ts'
import type { ProgramRequests } from '../../model/requests.ts'
import { requestCountsText } from '../../presentation/requests.ts'
import { kindOf } from '../../presentation/workloads.ts'
import { table } from './table.ts'

type Stage = RolloutDetails['stages'][number]

const programsMax = 40
const instancesMax = 4

/** Returns the stage that waits for its consumers, or bakes. An aborted rollout keeps its last one. */
export function currentStage<Each extends Pick<Stage, 'state'>> (stages: Each[]): Each | undefined {
  return stages.find(({ state }) => state === 'confirming' || state === 'baking')
}

/** Returns a text such as `3 current, 1 late`. */
export function consumersText ({ consumers }: Stage): string {
  const present = Object.entries(consumers).filter(([, number]) => number > 0)
  return present.map(([state, number]) => `${number} ${state}`).join(', ') || 'none'
}

/** Returns a table with the instances of each program by state, and a row for each workload. */
export function programsTable (programs: RolloutProgram[]): string {
  const shown = failuresFirst(programs)
  const rest = programs.length > programsMax ? shown.splice(programsMax - 1) : []
  const rows = shown.flatMap((each) => [
    [programText(each), countsText(statusCountsOf([each])) || 'no canary', pickedText(each)],
    ...workloadsOf(each).slice(0, instancesMax).map((one) => [`  ${one.instance}`, kindOf(one)!, workloadText(one)]),
  ])
  if (rest.length > 0) rows.push([`${rest.length} more programs`, countsText(statusCountsOf(rest)), 'to see all, add --json'])
  const problems = shown.flatMap((each) => probeProblemOf(each)?.line ?? [])
  // A pipe keeps the heading of release 0.4.0.
  const headings = ['PROGRAM', 'INSTANCES', stdout.isTTY ? 'CANARIES' : 'PICKED']
  return table([headings, ...rows]) + problems.map((line) => `${line}\n`).join('')
}

/** Returns a table with the requests of each program. */
export function requestsTable (programs: ProgramRequests[]): string {
  const rows = programs.slice(0, programsMax).map((each) => [
    programText(each), requestCountsText(each.with), requestCountsText(each.without), each.alarm ?? '',
  ])
  const omitted = programs.length - rows.length
  const alarmHeading = programs.some(({ alarm }) => alarm !== undefined) ? 'ALARM' : ''
  return table([['PROGRAM', 'WITH THE CHANGE', 'WITHOUT IT', alarmHeading], ...rows]) +
    (omitted > 0 ? `To see ${omitted} more, add --json.\n` : '')
}

/**
 * Says why one instance of a program is not ready with the new values. `kind` is the same for all
 * instances of the program with this problem.
 */
export function probeProblemOf (program: RolloutProgram): { line: string, kind: string } | undefined {
  const { tenant, name, instances } = program
  const first = instances.find((each) => statusOf(each) === 'unready') ??
    instances.find((each) => statusOf(each) === 'blocked') ??
    instances.find((each) => statusOf(each) === 'starting' && each.readiness!.reason !== undefined)
  if (first === undefined) return undefined
  const problem = readinessText(first.readiness!)
  return {
    line: escapeLine(`${consumerName({ tenant, name, instance: first.instance })} ${problem}`),
    kind: `${programText(program)} ${problem}`,
  }
}

/** Returns a text such as `web-2 (rejected), web-1 and 3 more`. */
function pickedText ({ instances, counts }: RolloutProgram): string {
  const statuses = ['rejected', 'ended', 'unready', 'blocked', 'starting', 'picked', 'trying'] as const
  const names = statuses.flatMap((status) => instances.filter((each) => statusOf(each) === status))
    .slice(0, instancesMax).map(pickedName)
  const omitted = counts.rejected + counts.ended + counts.picked + counts.trying - names.length
  return names.join(', ') + (omitted > 0 && names.length > 0 ? ` and ${omitted} more` : '')
}

function pickedName (picked: RolloutInstance): string {
  const status = statusOf(picked)
  const notes = [kindOf(picked), status === 'trying' ? undefined : status].filter((note) => note !== undefined)
  return notes.length === 0 ? picked.instance : `${picked.instance} (${notes.join(', ')})`
}

/** Returns a line such as `stage-passed 5%` or `aborted by corp:ann: too slow`. */
export function eventText ({ type, ring, identity, reason }: RolloutDetails['events'][number]): string {
  const words = [type, ring, identity && `by ${identity}`].filter((word) => word !== undefined).join(' ')
  return escapeLine(reason === undefined ? words : `${words}: ${reason}`)
}
