/* Submits a write as a proposal or a rollout instead of applying it: with `--propose`, `--stages` or a protection. */
import { stderr, stdout } from 'node:process'
import { InvalidArgumentError, Option, type Command } from 'commander'
import type { Import, Submitted } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { StageRequest } from '../../model/rollout.ts'
import { parseStages } from '../../model/stage-notation.ts'
import { openStreamCall } from '../api/call.ts'
import { isSubmission, isSubmitted, postWrite, type SubmitOptions } from '../api/post-write.ts'
import { addEmergencyOption } from '../options/emergency.ts'
import { printJson } from '../terminal/print-json.ts'
import { withoutRepeatedWarnings } from '../terminal/print-warning.ts'
import { printRevision } from '../terminal/print-revision.ts'
import { printStaging } from '../terminal/staging.ts'
import { undoHint } from './listed-changes.ts'
import { waitForRollout } from './wait-for-rollout.ts'
import { waitForConsumers, type WaitOptions } from './wait.ts'
import { findDirectOption, withRollout } from '../api/with-rollout.ts'

type Options = SubmitOptions & WaitOptions & { json?: true }

/**
 * Adds `--propose`, `--stages` and `--emergency`. If a protection refuses the write, the action of the command runs
 * again with the option `rollout`. An action that must not be repeated, because it reads a pipe or opens an editor,
 * calls `withRollout` around its write.
 */
export function addSubmitOptions (command: Command): Command {
  const setAction = command.action.bind(command)
  command.action = (action) => setAction(() => withoutRepeatedWarnings(async () => {
    const { processedArgs } = command
    await withRollout(command.opts(), async (options) => action.call(command, ...processedArgs, options, command))
  }))
  command
    .option('--propose', 'Store the write for the approval of a second person, and print the id of the proposal')
    .addOption(stagesOption('Try the change on a part of each program first, such as 5%:10m,25%:30m, and print the id of the rollout. ' +
      'A stage can also name a ring. A protected tenant needs no --stages. With --propose, none omits the default stages.'))
  return addEmergencyOption(command).hook('preAction', () => checkOptions(command))
}

export function stagesOption (description: string): Option {
  return new Option('--stages <stages>', description).argParser(parseStagesArgument)
}

export function parseStagesArgument (text: string): StageRequest[] {
  try {
    return parseStages(text)
  } catch (error) {
    throw new InvalidArgumentError((error as SyntaxError).message)
  }
}

function checkOptions (command: Command): void {
  const options = command.opts<Options>()
  const { propose, stages, wait } = options
  if (!isSubmission(options)) return
  if (!propose && stages!.length === 0) command.error('--stages none needs --propose. For a direct write, remove --stages.')
  if (propose && wait !== undefined) {
    command.error('--wait cannot be used with --propose, because the approval applies the write. Add it to: changewell proposals approve')
  }
  const direct = findDirectOption(options)
  if (direct !== undefined) command.error(`${direct.flag} cannot be used with ${propose ? '--propose' : '--stages'}, because ${direct.reason}`)
}

/** Returns the stream for the text of a command. The standard output of a submission has at most its id. */
export function outputOf (options: SubmitOptions & { dryRun?: true }): NodeJS.WriteStream {
  return isSubmission(options) && !options.dryRun ? stderr : stdout
}

/**
 * Submits the plan of a dry run.
 *
 * @param request the request of the dry run, with `plan` instead of `dryRun`
 */
export async function submitPlan (path: string, request: object, options: Options): Promise<void> {
  const text = await postWrite(await openStreamCall(options.url), path, JSON.stringify(request), options)
  const response = JSON.parse(text.toString()) as Submitted | Import & { changes: Array<{ tenant: string }> }
  if (isSubmitted(response)) return await finishSubmission(response, options)
  if (response.changes.length > 0) return await finishUnprotected(response, response.changes, options)
  throw new ExplainedError('another client has made these changes in the meantime, so nothing was submitted. Run the command again.')
}

/** Reports a write with `rollout` that the node has applied at once, because the protection has just ended. */
export async function finishUnprotected (
  { previous, revision }: Import, changes: Array<{ tenant: string }>, options: Options
): Promise<void> {
  stderr.write('The write no longer reaches a protected tenant, so it was applied without stages.\n')
  printRevision({ revision }, options.json)
  const tenants = changes.map(({ tenant }) => tenant)
  await waitForConsumers(options, { tenant: tenants[0]!, tenants, previous, revision })
}

/**
 * Prints the id if the options have asked for a submission. Otherwise, a script expects a revision, so standard output
 * stays empty until there is one. With `--wait`, waits for the end of the rollout, and then for all consumers.
 */
export async function finishSubmission (submitted: Submitted, options: Options): Promise<void> {
  const { id, needsApproval } = submitted
  const isRequested = needsApproval || options.stages !== undefined
  if (options.json && (isRequested || options.wait === undefined)) printJson(submitted)
  else if (isRequested) stdout.write(`${id}\n`)
  if (submitted.existing) stderr.write(`${needsApproval ? 'Proposal' : 'Rollout'} ${id} already has these changes, so no new one was made.\n`)
  printStaging({ staging: submitted })
  if (needsApproval) return void stderr.write(`Nothing is applied yet. Ask a second person to run: changewell proposals approve ${id}\n`)
  await followRollout(id, options, (written) => {
    if (!isRequested) printRevision({ ...submitted, ...written }, options.json)
  })
}

/** @param onApplied called with `--wait`, after the rollout and before the confirmation of all consumers */
export async function followRollout (
  id: number, options: WaitOptions, onApplied?: (written: { previous: number, revision: number }) => void
): Promise<void> {
  const { bake, ...confirmation } = options
  if (options.wait === undefined) {
    return void stderr.write(`Rollout ${id} has started. Nothing is applied yet. For its result, run: changewell rollouts wait ${id}\n`)
  }
  stderr.write(`Waiting for the end of rollout ${id}. It continues if you stop this command.\n`)
  if (bake !== undefined) stderr.write('The stages watch the consumers, so --bake has no effect.\n')
  if (options.revertOnFailure) stderr.write('The cluster decides whether to take a failed rollout back, so --revert-on-failure has no effect.\n')
  const rollout = await waitForRollout({ url: options.url, id })
  const written = { previous: rollout.previous!, revision: rollout.revision! }
  onApplied?.(written)
  await waitForConsumers(confirmation, { tenant: rollout.tenants[0]!, tenants: rollout.tenants, ...written })
  stderr.write(`Rollout ${id} is applied. ${undoHint(written.revision)}\n`)
}
