/* `--propose` and `--stages`, which submit a write as a proposal or a rollout instead of applying it. */
import { stderr, stdout } from 'node:process'
import { InvalidArgumentError, Option, type Command } from 'commander'
import type { Submitted } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { StageRequest } from '../../../model/rollout.ts'
import { parseStages } from '../../../presentation/stages.ts'
import { openStreamCall } from '../api/call.ts'
import { isSubmission, isSubmitted, postWrite, type SubmitOptions } from '../api/post-write.ts'
import { printJson } from '../terminal/print-json.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { durationText } from '../terminal/time.ts'
import { printStaging } from '../terminal/staging.ts'
import { waitForRollout } from './wait-for-rollout.ts'
import { waitForConsumers, type WaitOptions } from './wait.ts'

/** The options that need a direct write, with the reason. */
const directOptions = {
  '--if-lock': 'the lock can end before the write is applied',
  '--lease': 'the lease can end before the write is applied',
  '--in-parts': 'a proposal or a rollout is one atomic write',
  '--bake': 'each stage has a time of its own',
  '--revert-on-failure': 'a rollout that fails is aborted without it',
}

export function addSubmitOptions (command: Command): Command {
  return command
    .option('--propose', 'Store the write for the approval of a second person, and print the id of the proposal')
    .addOption(stagesOption('Try the change on a part of each program first, such as 5%:10m,25%:30m, and print the id of the rollout. ' +
      'A stage can also name a ring. With --propose, none omits the default stages.'))
    .hook('preAction', () => checkOptions(command))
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
  const { propose, stages, wait } = command.opts<SubmitOptions & WaitOptions>()
  if (!isSubmission({ propose, stages })) return
  if (!propose && stages!.length === 0) command.error('--stages none needs --propose. For a direct write, remove --stages.')
  if (propose && wait !== undefined) {
    command.error('--wait cannot be used with --propose, because the approval applies the write. Add it to: changewell proposals approve')
  }
  const given = command.options.filter((option) => command.getOptionValue(option.attributeName()))
  for (const [flag, reason] of Object.entries(directOptions)) {
    if (!given.some(({ long }) => long === flag)) continue
    command.error(`${flag} cannot be used with ${propose ? '--propose' : '--stages'}, because ${reason}`)
  }
}

/** Returns the stream for the text of a command. The standard output of a submission has only its id. */
export function outputOf (options: SubmitOptions & { dryRun?: true }): NodeJS.WriteStream {
  return isSubmission(options) && !options.dryRun ? stderr : stdout
}

/**
 * Submits the plan of a dry run, and prints the id.
 *
 * @param request the request of the dry run, with `plan` instead of `dryRun`
 */
export async function submitPlan (
  path: string, request: object, options: SubmitOptions & WaitOptions
): Promise<void> {
  const text = await postWrite(await openStreamCall(options.url), path, JSON.stringify(request), options)
  const response = JSON.parse(text.toString()) as object
  if (isSubmitted(response)) return await finishSubmission(response, options)
  throw new ExplainedError('another client has made these changes in the meantime, so nothing was submitted. Run the command again.')
}

/** Prints the id. With `--wait`, waits for the end of the rollout, and then for all consumers. */
export async function finishSubmission (submitted: Submitted, options: WaitOptions & { json?: true }): Promise<void> {
  const { id, needsApproval } = submitted
  if (options.json) printJson(submitted)
  else stdout.write(`${id}\n`)
  printStaging({ staging: submitted })
  const seconds = submitted.forecast?.seconds ?? 0
  if (options.wait !== undefined && options.wait < seconds) {
    printWarning(`--wait also limits the wait for the rollout, which takes about ${durationText(seconds)}. It continues after this command.`)
  }
  if (needsApproval) stderr.write(`Nothing is applied yet. Ask a second person to run: changewell proposals approve ${id}\n`)
  else await followRollout(id, options)
}

export async function followRollout (id: number, options: WaitOptions): Promise<void> {
  const { url, wait } = options
  if (wait === undefined) return void stderr.write(`The rollout has started. For its result, run: changewell rollouts wait ${id}\n`)
  const { tenants, previous, revision } = await waitForRollout({ url, id, seconds: wait })
  await waitForConsumers(options, { tenant: tenants[0]!, tenants, previous: previous!, revision: revision! })
}
