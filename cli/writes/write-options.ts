import { stderr, stdout } from 'node:process'
import { InvalidArgumentError, Option, type Command } from 'commander'
import type { StageRequest } from '../../model/rollout-record.ts'
import { parseStages } from '../../model/stage-notation.ts'
import { isSubmission, type SubmitOptions } from '../api/post-write.ts'
import type { WriteMode } from '../api/write-plan.ts'
import { addEmergencyOption } from '../options/emergency.ts'
import { expectOption } from '../options/expect.ts'
import { omitRepeatedWarnings } from '../terminal/print-warning.ts'
import type { WaitOptions } from './wait.ts'

/** The options of the commands that write keys. */
export interface WriteOptions extends WaitOptions, SubmitOptions {
  ifRevision?: number
  ifLock?: true
  /** In seconds. */
  ttl?: number | undefined
  /** In seconds. */
  for?: number | undefined
  lease?: string | undefined
  tag?: string[]
  message?: string
  dryRun?: true
  json?: true
}

/** The options that need a direct write. */
export interface DirectOptions {
  ifLock?: true
  lease?: string | undefined
  inParts?: boolean
}

const directOptions = [
  { name: 'ifLock', flag: '--if-lock', reason: 'the lock can end before the write is applied' },
  { name: 'lease', flag: '--lease', reason: 'the lease can end before the write is applied' },
  { name: 'inParts', flag: '--in-parts', reason: 'a proposal or a rollout is one atomic write' },
] as const

const proposeHelp =
  'Store the write for the approval of a second person, and print the id of the proposal'

const stagesHelp =
  'Try the change on canaries first, such as 5%:10m,25%:30m, and print the id of the rollout. ' +
  'A protected tenant needs no --stages.'

const dryRunHelp =
  'Print the change and the tenants that inherit it, and check that the cluster would accept it'

/** Adds `--propose`, `--stages`, `--expect` and `--emergency`. */
export function addSubmitOptions (command: Command): Command {
  command.option('--propose', proposeHelp).addOption(stagesOption(stagesHelp))
    .addOption(expectOption())
  return addEmergencyOption(command)
    .hook('preAction', () => checkSubmitOptions(command))
    // A dry run, a refused write and its rollout can all have the same warnings.
    .hook('preAction', omitRepeatedWarnings)
}

export function dryRunOption (): Option {
  return new Option('-n, --dry-run', dryRunHelp)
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

function checkSubmitOptions (command: Command): void {
  const options = command.opts<SubmitOptions & WaitOptions & DirectOptions>()
  const { propose, stages, wait } = options
  if (!isSubmission(options)) return
  if (!propose && stages!.length === 0) {
    command.error('--stages none needs --propose. For a direct write, remove --stages.')
  }
  if (propose && wait !== undefined) {
    command.error('--wait cannot be used with --propose, because the approval applies the write. ' +
      'Add it to: changewell proposals approve')
  }
  const direct = findDirectOption(options)
  if (direct === undefined) return
  const submitFlag = propose ? '--propose' : '--stages'
  command.error(`${direct.flag} cannot be used with ${submitFlag}, because ${direct.reason}`)
}

/** Returns the first option that a proposal or a rollout cannot have. */
export function findDirectOption (
  options: DirectOptions
): { flag: string, reason: string } | undefined {
  return directOptions.find(({ name }) => options[name])
}

/** Returns the stream for the text of a command. A submission has at most its id on stdout. */
export function outputOf (mode: WriteMode): NodeJS.WriteStream {
  return isSubmission(mode) && !mode.dryRun ? stderr : stdout
}
