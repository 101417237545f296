/*
 * Words the result of each program, for plans, commands, the console, the chat and the audit.
 * Readers choose the names of programs, so callers must show all texts as plain text.
 */
import { countText, numberText } from '../lib/amounts.ts'
import {
  causeTexts, resultNames, type ResultCause, type ResultName,
} from '../model/program-result.ts'
import type { Forecast } from './responses.ts'

export type ShownResults = NonNullable<Forecast['results']>
export type ShownResult = ShownResults['programs'][number]

const words: Record<ResultName, string> = {
  blocked: 'cannot try now', untried: 'untried', pending: 'pending', tried: 'tried',
}

const warningsMax = 10

export function subjectOf ({ name, tenant }: ShownResult): string {
  return name === undefined ? tenant : `${name} in ${tenant}`
}

/** Returns a text such as `untried, because all its instances have stopped`. */
export function resultText ({ result, cause }: ShownResult): string {
  if (cause === undefined) return words[result]
  // A newer node can know further causes.
  return `${words[result]}, because ${causeTexts[cause as ResultCause] ?? `of ${cause}`}`
}

/** Returns a text such as `1 untried, 28 tried`. */
export function resultCountsText ({ counts }: ShownResults): string {
  const present = resultNames.filter((name) => counts[name] > 0)
  return present.map((name) => `${numberText(counts[name])} ${words[name]}`).join(', ')
}

/** Returns a sentence for each of the first programs that give no evidence. */
export function resultWarnings ({ programs, counts, unmet }: ShownResults): string[] {
  const listed = programs.filter(({ cause }) => cause !== undefined).slice(0, warningsMax)
  const warnings = listed.map((each) => `${subjectOf(each)}: ${resultText(each)}.`)
  const omitted = counts.blocked + counts.untried - listed.length
  if (omitted > 0) warnings.push(`${countText(omitted, 'more program')} without a trial.`)
  if (unmet === undefined) return warnings
  return [...warnings, `${unmet} requires a trial, so the rollout pauses until a program there ` +
    'can try the change, and aborts after ten minutes. To store it anyway, use "rollouts finish".']
}
