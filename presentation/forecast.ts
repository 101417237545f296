/* Says how a rollout would run. Readers choose the names of programs, so callers must show all texts as plain text. */
import { countText, numberText } from '../lib/amounts.ts'
import type { StageRequest } from '../model/rollout-record.ts'
import { resultWarnings, subjectOf } from './program-results.ts'
import type { Forecast } from './responses.ts'
import { programText } from './rollout-progress.ts'

export interface ForecastText {
  summary: string
  /** The headings, then the largest programs with their instances in each stage. Empty without programs. */
  table: string[][]
  warnings: string[]
  /** They name the programs with a spare, and those without a readiness probe or request counters. */
  notes: string[]
}

type Noun = keyof typeof nounForms

const nounForms = {
  instance: { one: 'an instance', several: 'Instances' },
  consumer: { one: 'a consumer', several: 'Consumers' },
}

const rowsMax = 8
const namesMax = 3

/**
 * @param durationText formats seconds
 * @param noun the word for an instance in the sentences of release 0.4.0
 */
export function describeForecast (
  forecast: Forecast, stages: ReadonlyArray<StageRequest & { percent?: number }>,
  durationText: (seconds: number) => string, noun: Noun = 'instance'
): ForecastText {
  const { programs, seconds } = forecast
  // Only percentages are judged by their requests.
  const usesRequests = stages.some(({ percent }) => percent !== undefined)
  const extent = extentOf(forecast).map((part) => `${part}, `).join('')
  const wouldPause = !stages.some(({ percent }, at) => (
    percent !== undefined || programs.some((each) => each.stages[at]! > 0)))
  return {
    summary: wouldPause
      ? `The rollout would pause, because no ring has ${nounForms[noun].one}.`
      : `The rollout ${extent && `${extent}and `}takes about ${durationText(seconds)}.`,
    table: programs.length === 0 ? [] : [['Program', 'Instances', ...stages.map(({ ring }) => ring)], ...rowsOf(forecast, stages)],
    warnings: warningsOf(forecast, noun),
    notes: [spareNoteOf(forecast), probeNoteOf(forecast, usesRequests), requestsNoteOf(forecast, usesRequests)]
      .filter((note) => note !== undefined),
  }
}

/** A spare is not one of the instances of its program, and their number is unknown. */
function extentOf ({ programs, programCount }: Forecast): string[] {
  const withSpare = programs.filter(({ hasSpare }) => hasSpare)
  const extra = instancesOf(withSpare)
  const others = programCount - withSpare.length
  const bound = programs.length < programCount ? 'at least ' : ''
  const updated = `${bound}${countText(instancesOf(programs) - extra, 'instance')} of ${countText(others, 'program')}`
  return [
    ...others > 0 ? [`updates ${updated} step by step`] : [],
    ...extra > 0 ? [`starts ${bound}${countText(extra, 'extra instance')}`] : [],
  ]
}

function rowsOf ({ programs, programCount }: Forecast, stages: readonly StageRequest[]): string[][] {
  const rowOf = (label: string, group: Forecast['programs'], suffix = ''): string[] => {
    const tried = stages.map((_, at) => group.reduce((sum, program) => sum + program.stages[at]!, 0))
    return [label, ...[instancesOf(group), ...tried].map((number) => numberText(number) + suffix)]
  }
  const sorted = programs.toSorted((a, b) => b.instances - a.instances)
  const rest = programCount > rowsMax ? sorted.splice(rowsMax - 1) : []
  const rows = sorted.map((program) => rowOf(programText(program), [program], program.hasSpare ? ' extra' : ''))
  if (rest.length === 0) return rows
  return [...rows, rowOf(`${numberText(programCount - rows.length)} more programs`, rest, programs.length < programCount ? '+' : '')]
}

function warningsOf (forecast: Forecast, noun: Noun): string[] {
  const { programs, untried, results, gaps } = forecast
  const warnings = results === undefined ? warningsOfOldNode(forecast) : resultWarnings(results)
  const trying = new Set(programs.map(programText))
  const partial = untried.filter((group) => results !== undefined && group.cause !== 'job' && trying.has(programText(group)))
  if (partial.length > 0) {
    warnings.push(`Only the last write reaches ${countText(instancesOf(partial), 'further instance')} of ${namesOf(partial)}.`)
  }
  const withCause = results?.programs.filter(({ cause }) => cause !== undefined) ?? []
  const named = new Set([...partial.map(programText), ...withCause.map(subjectOf)])
  const single = programs.filter((program) => !program.hasCanary && !named.has(programText(program)))
  const warnOfSingle = (group: Forecast['programs'], effect: string): void => {
    const subject = group.length === 1 ? '1 program' : `each of ${countText(group.length, 'program')}`
    if (group.length > 0) warnings.push(`The only instance of ${subject} ${effect}: ${namesOf(group)}.`)
  }
  warnOfSingle(single.filter(isInStage), 'tries the change, so a crash interrupts it')
  warnOfSingle(single.filter((program) => !isInStage(program)), 'tries the change last, after the stages')
  if (gaps.length > 0) warnings.push(`${nounForms[noun].several} can be missing. ${gaps.join(' ')}`)
  return warnings
}

/** Nodes up to 0.5.0 have no results. */
function warningsOfOldNode ({ programs, untried }: Forecast): string[] {
  if (untried.length > 0) return [`Only the last write reaches instances of ${namesOf(untried)}.`]
  return programs.some(isInStage) ? [] : ['No running program can try the change in a stage.']
}

function spareNoteOf ({ programs }: Forecast): string | undefined {
  const withSpare = programs.filter(({ hasSpare }) => hasSpare)
  if (withSpare.length === 0) return undefined
  const subject = withSpare.length === 1 ? '1 program' : `Each of ${countText(withSpare.length, 'program')}`
  return `${subject} tries the change on one extra instance, and then gets a rolling update: ${namesOf(withSpare)}.`
}

function probeNoteOf ({ programs }: Forecast, usesRequests: boolean): string | undefined {
  // A node up to 0.4.0 knows no probes, and omits the field.
  const lacking = programs.filter(({ hasProbe }) => hasProbe === false)
    .filter(({ hasRequests }) => !(usesRequests && hasRequests))
  if (lacking.length === 0) return undefined
  return `Without a readiness probe, a program can pass a stage while it answers with errors: ${namesOf(lacking)}. ` +
    (lacking.every(({ hasSpare }) => hasSpare) ? 'Add one to its pods.' : 'Add one with "run --ready URL", or in the client library.')
}

function requestsNoteOf ({ programs }: Forecast, usesRequests: boolean): string | undefined {
  // A node up to 0.5.0 omits the field.
  const lacking = programs.filter(({ hasRequests }) => hasRequests === false)
  if (!usesRequests || lacking.length === 0) return undefined
  const way = lacking.every(({ hasSpare }) => hasSpare)
    ? 'the annotation changewell.io/metrics'
    : '"run --metrics-url URL", or the client library'
  return `No request counters from ${namesOf(lacking)}. To judge canaries by their requests too, use ${way}.`
}

function isInStage ({ stages }: Forecast['programs'][number]): boolean {
  return stages.some((number) => number > 0)
}

function instancesOf (groups: Array<{ instances: number }>): number {
  return groups.reduce((sum, { instances }) => sum + instances, 0)
}

function namesOf (programs: Array<{ name: string, tenant: string }>): string {
  const more = programs.length > namesMax ? ` and ${numberText(programs.length - namesMax)} more` : ''
  return programs.slice(0, namesMax).map(programText).join(', ') + more
}
