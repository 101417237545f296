/*
 * Words the requests in a rollout, for commands, the console and the chat.
 * Readers choose the names of programs, so callers must show all texts as plain text.
 */
import { countText, numberText, shortList } from '../lib/amounts.ts'
import {
  alarmText, requestsListedMax, shareSignals,
  type ProgramRequests, type RequestCounts, type Signal,
} from '../model/requests.ts'
import type { RolloutDetails } from './responses.ts'
import { programText } from './rollout-progress.ts'

export type Alarm = ProgramRequests & { alarm: Signal }

type Judged = Pick<RolloutDetails, 'reason' | 'requests'>

export const effectTexts: Record<Signal, string> = {
  failed: 'more failed requests',
  refused: 'more refused requests',
  slow: 'more slow requests',
  idle: 'instances without requests',
}

/** Returns a text such as `more refused requests, which do not stop the rollout`. */
export function expectText (expect: readonly Signal[] = []): string | undefined {
  if (expect.length === 0) return undefined
  // A newer node can know further signals.
  const effects = expect.map((signal) => effectTexts[signal] ?? signal)
  return `${effects.join(' and ')}, which do not stop the rollout`
}

/** Returns the program whose requests have made the cluster pause, abort or undo a rollout. */
export function alarmOf ({ reason = '', requests = [] }: Judged): Alarm | undefined {
  // Several programs can have an alarm, and a person or a crash can end a rollout during one.
  const isReason = (program: ProgramRequests): program is Alarm => program.alarm !== undefined &&
    reason.toLowerCase().includes(alarmText(program.alarm, program).toLowerCase())
  return requests.find(isReason)
}

/** Returns the figures of an alarm, and then its program. */
export function alarmSentences (alarm: Alarm): [figures: string, program: string] {
  return [`${alarmText(alarm.alarm, alarm)}.`, `These are the requests of ${programText(alarm)}.`]
}

/** Failed requests are hardly ever intended, so they get no hint. */
export function expectHint ({ alarm }: Alarm, hasCommit: boolean): string | undefined {
  if (alarm === 'failed') return undefined
  const trailer = hasCommit ? `, or the line "Changewell-Expect: ${alarm}" in its commit` : ''
  return `If this effect is intended, repeat the change with --expect ${alarm}${trailer}.`
}

export const secondTryText =
  'Only this program gets the earlier values back, and then tries the change once more.'

/** Says how many requests have tried a stored change. Empty if no program reports counters. */
export function trafficSentences (programs: readonly ProgramRequests[] = []): string[] {
  const total = programs.reduce((sum, program) => sum + program.with.total, 0)
  const untried = programs.filter((program) => program.with.total === 0)
  const quiet = untried.filter(({ without }) => without.total === 0)
  const uncounted = untried.filter(({ without }) => without.total > 0)
  const namesOf = (group: ProgramRequests[]): string => shortList(group.map(programText))
  const bound = programs.length < requestsListedMax ? '' : 'At least '
  const tried = `${bound}${countText(total, 'request')} ${total === 1 ? 'has' : 'have'} tried`
  return [
    total > 0 && `${tried} the change.`,
    quiet.length > 0 && `${namesOf(quiet)} had no traffic, so no request has tried it there.`,
    uncounted.length > 0 && `No request with the change was counted in ${namesOf(uncounted)}.`,
  ].filter((sentence) => sentence !== false)
}

/** Returns a text such as `402 requests: 41 failed, 3 slow`. */
export function requestCountsText (counts: RequestCounts): string {
  if (counts.total === 0) return 'no requests'
  const parts = shareSignals.filter((signal) => counts[signal] > 0)
    .map((signal) => `${numberText(counts[signal])} ${signal}`)
  return countText(counts.total, 'request') + (parts.length === 0 ? '' : `: ${parts.join(', ')}`)
}
