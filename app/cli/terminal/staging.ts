import { stderr } from 'node:process'
import { count } from '../../../lib/amounts.ts'
import type { Import, Submitted } from '../../../presentation/responses.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { stagesText } from '../../../presentation/stages.ts'

/** Prints the stages in the response to a dry run, which can be the default stages of the tenant. */
export function printStaging (response: Pick<Import, 'staging'> | null): void {
  const text = stagingText(response?.staging ?? {})
  if (text !== undefined) stderr.write(`Stages: ${escapeLine(text)}\n`)
}

export function stagingText ({ stages, unstaged = 0 }: Pick<Submitted, 'stages' | 'unstaged'>): string | undefined {
  if (stages === undefined) return undefined
  return stagesText(stages) + (unstaged === 0 ? '' : ` (not staged: ${count(unstaged, 'change')}, only in the last write)`)
}
