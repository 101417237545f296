import { stderr, stdout } from 'node:process'
import { count } from '../../lib/amounts.ts'
import type { Forecast, Import, Staging } from '../../presentation/responses.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import type { StageRequest } from '../../model/rollout-record.ts'
import { describeForecast } from '../../presentation/forecast.ts'
import { stagesText } from '../../model/stage-notation.ts'
import { instanceNoun } from './instance-noun.ts'
import { table } from './table.ts'
import { durationText } from './time.ts'

let printed = ''

/**
 * Prints the stages in a response, which can be the default stages of the tenant, and their forecast. After a preview,
 * the submission prints them only if they differ.
 */
export function printStaging (response: Pick<Import, 'staging'> | null): void {
  const text = stagingLines(stderr, response?.staging).map((line) => `${line}\n`).join('')
  if (text !== printed) stderr.write(text)
  printed = text
}

/** Returns lines without control characters, and none for a write without stages. */
export function stagingLines (stream: NodeJS.WriteStream, staging: Staging = {}): string[] {
  const { stages, forecast } = staging
  if (stages === undefined) return []
  const lines = forecast === undefined ? [] : forecastLines(forecast, stages, stream)
  return [`Stages: ${escapeLine(stagingText(staging)!)}`, ...lines]
}

export function stagingText ({ stages, unstaged = 0 }: Staging): string | undefined {
  if (stages === undefined) return undefined
  return stagesText(stages) + (unstaged === 0 ? '' : ` (not staged: ${count(unstaged, 'change')}, only in the last write)`)
}

export function forecastLines (
  forecast: Forecast, stages: StageRequest[], stream: NodeJS.WriteStream = stdout
): string[] {
  const { summary, table: rows, warnings, notes } =
    describeForecast(forecast, stages, durationText, instanceNoun(stream))
  const lines = rows.length === 0 ? [] : table(rows).trimEnd().split('\n')
  return [
    escapeLine(summary),
    ...lines.map((line) => `  ${line}`),
    ...warnings.map((warning) => `Warning: ${escapeLine(warning)}`),
    ...notes.map((note) => `Note: ${escapeLine(note)}`),
  ]
}
