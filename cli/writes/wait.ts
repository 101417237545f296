/* The option `--wait`: its checks before a write, and its result afterwards. */
import { stderr } from 'node:process'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import type { ChangePage } from '../../presentation/responses.ts'
import { callOf, openCall, openStreamCall, type Call } from '../api/call.ts'
import { listConsumers } from '../api/consumers.ts'
import { durationOption } from '../options/duration.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { ConsumerWait } from './consumer-wait.ts'
import { explainingStop } from './explaining-stop.ts'
import { undoWrite, type Write } from './undo-write.ts'
import { warningsOf } from './verdict-text.ts'
import { rolloutExitCodes } from './wait-for-rollout.ts'
import { isMissingTenant } from './written-tenants.ts'
import type { AppliedWrite } from '../api/write-plan.ts'

export interface WaitOptions {
  url: string
  /** Seconds. */
  wait?: number
  minConsumers?: number
  /** Seconds. */
  bake?: number
  strict?: true
  revertOnFailure?: true
}

const help = {
  wait: 'Wait until all instances have applied the write, such as 30s. ' +
    'Fails if one is late or rejects it. ' +
    'Follows a rollout to its end first, however long that takes.',
  minConsumers: 'With --wait, fail unless this many instances have applied the write',
  bake: 'After --wait, watch the instances for this time, such as 2m. ' +
    'Fails if one rejects the write, or if more than a quarter of a program crash, ' +
    'hang or stay unready.',
  strict: 'With --wait, fail if any instance is lost or rejects its values, ' +
    'as before you revoke an old password',
  revertOnFailure: 'Undo the write if --wait or --bake fails',
}

/** Adds `--wait` and its options to a command that writes. */
export function addWaitOptions (command: Command): Command {
  return command
    .addOption(durationOption('--wait <duration>', help.wait).conflicts('dryRun'))
    .addOption(new Option('--min-consumers <number>', help.minConsumers).argParser(parseCount))
    .addOption(durationOption('--bake <duration>', help.bake))
    .addOption(new Option('--strict', help.strict))
    .addOption(new Option('--revert-on-failure', help.revertOnFailure))
    .hook('preAction', () => refuseWithoutWait(command))
}

function refuseWithoutWait (command: Command): void {
  const { wait, minConsumers, bake, strict, revertOnFailure } = command.opts<WaitOptions>()
  if (wait !== undefined) return
  const dependent = {
    '--min-consumers': minConsumers,
    '--bake': bake,
    '--strict': strict,
    '--revert-on-failure': revertOnFailure,
  }
  for (const [flag, value] of Object.entries(dependent)) {
    if (value !== undefined) command.error(`${flag} needs --wait, such as --wait 30s`)
  }
}

function parseCount (text: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Write a whole number, such as 3.')
}

/** Call this before the write. Fails if the node or the rights of the caller allow no wait. */
export async function assertCanWait ({ url, wait }: WaitOptions, tenant: string): Promise<void> {
  if (wait === undefined) return
  await listConsumers(await openCall(url), tenant, 'limit=0').catch((error: Error) => {
    // The write can create the tenant.
    if (isMissingTenant(error)) return
    const reason = `--wait cannot list the ${instanceNoun(stderr)}s: ${error.message}`
    throw new ExplainedError(`nothing was written, because ${reason}`)
  })
}

/**
 * With `--wait`, waits until all live consumers that a write concerns have applied it. Without the
 * revisions of a write, they must have applied all changes so far.
 *
 * @throws ExplainedError if the consumers have not confirmed the write
 */
export async function waitForConsumers (
  options: WaitOptions, written: AppliedWrite
): Promise<void> {
  if (options.wait === undefined) return
  const send = await openStreamCall(options.url)
  const call = callOf(send)
  const revision = written.revision ?? await newestRevision(call, written.tenant)
  const write = { previous: revision, ...written, revision }
  const wait = new ConsumerWait(options.url, send, write, {
    waitSeconds: options.wait,
    bakeSeconds: options.bake ?? 0,
    consumersMin: options.minConsumers ?? 0,
    isStrict: options.strict === true,
  })
  const failure = await explainingStop(wait.findFailure(), stopText(write, options))
  if (wait.verdict !== null) printVerdict(wait.verdict, failure !== null)
  if (failure === null) return
  if (failure.isUnknown) throw unknownResult(write, failure.reason)

  const { reason, keepsWrite, note = '' } = failure
  const hasChangedNothing = write.revision === write.previous
  if (hasChangedNothing) throw new ExplainedError(reason)
  if (keepsWrite) throw new ExplainedError(`${reason}\nNothing was undone.${note}`)
  const outcome = options.revertOnFailure
    ? await explainingStop(undoWrite(call, write), undoStopText(write))
    : remainsText(write)
  throw new ExplainedError(`${reason}\n${outcome}`)
}

function remainsText ({ revision }: Write): string {
  return `The write remains. To undo it, run: changewell undo ${revision}`
}

function unknownResult (write: Write, cause: string): ExplainedError {
  const fact = `the result for revision ${write.revision} is unknown: ${cause}`
  const message = write.revision === write.previous ? fact : `${fact}\n${remainsText(write)}`
  return new ExplainedError(message, rolloutExitCodes.unknown)
}

function stopText (write: Write, { revertOnFailure }: WaitOptions): string {
  const text = `the result for revision ${write.revision} is unknown.`
  if (write.revision === write.previous) return text
  const note = revertOnFailure ? ' A signal does not trigger --revert-on-failure.' : ''
  return `${text}${note}\n${remainsText(write)}`
}

function undoStopText ({ revision }: Write): string {
  return `the undo has no result. To make sure, run: changewell undo ${revision}`
}

async function newestRevision (call: Call, tenant: string): Promise<number> {
  const query = new URLSearchParams({ tenant, since: 'now' })
  return (await call<ChangePage>('GET', `/changes?${query}`)).body.lastRevision
}

function printVerdict (verdict: Verdict, hasFailed: boolean): void {
  for (const warning of warningsOf(verdict)) stderr.write(`Warning: ${warning}\n`)
  const hasInstances = verdict.expected + verdict.ended.count > 0
  // The summary of a good verdict would contradict a failure that has another cause.
  const isMisleading = hasFailed && verdict.result === 'good'
  if (hasInstances && !isMisleading) stderr.write(`${escapeLine(verdict.summary)}.\n`)
}
