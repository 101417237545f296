import { stdin } from 'node:process'
import { ExplainedError } from '../../lib/explained-error.ts'
import { ask } from './ask.ts'

/**
 * Asks for confirmation on the terminal.
 *
 * @param action what --yes confirms, for the error without a terminal: `the recovery`
 * @throws ExplainedError if the answer is not yes, or if standard input is not a terminal
 */
export async function confirm (question: string, action: string): Promise<void> {
  if (!stdin.isTTY) throw new ExplainedError(`add --yes to confirm ${action} without a terminal`, 2)
  const answer = await ask(`${question} [y/N] `)
  if (!/^y(es)?$/i.test(answer.trim())) throw new ExplainedError('canceled, nothing was changed')
}
