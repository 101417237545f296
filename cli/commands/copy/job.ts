/* Writes the plan of `apply`, beside the rollouts and jobs of others. */
import { stderr, stdout } from 'node:process'
import { count } from '../../../lib/amounts.ts'
import type { Caller, Import } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import { callOf, isRejection, type StreamCall } from '../../api/call.ts'
import { printFindings } from '../../sealing/check-values.ts'
import { confirm } from '../../terminal/confirm.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { keyOf } from '../../../formats/mark/item.ts'
import { assertComplete } from './assert-complete.ts'
import { expectLines, warnOfOtherExpect } from './expected-effects.ts'
import {
  abortContradicting, covers, describePending, isContradicting, overlaps, overtakenError,
} from './other-writers.ts'
import type { Pending } from './pending.ts'
import { deferredChangesOf, isRemoval, type Plan } from '../../tree/plan.ts'
import { checkPrepared, prepareAgain, type PrepareOptions } from './prepare.ts'
import type { Prepared } from './prepared.ts'
import { linesOf, outcomeOf, report, textOf, type ReportOptions } from './report.ts'
import { announce, record, sendPrepared } from './send-prepared.ts'
import { OutdatedPlanError } from '../../tree/send-plan.ts'
import { NotAppliedError, waitForRollout } from '../../writes/wait-for-rollout.ts'
import { assertCanWait, type WaitOptions } from '../../writes/wait.ts'
import { isSubmitted, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { outputOf } from '../../writes/write-options.ts'
import type { Outcome, UnchangedValue, WriteMode, WritePlan } from '../../api/write-plan.ts'

export interface Options extends WaitOptions, SubmitOptions, PrepareOptions, ReportOptions {
  yes?: true
  message?: string
}

/** The state of a command that writes. */
export interface Job {
  send: StreamCall
  options: Options
  /** The id of the last plan that a person has confirmed. */
  confirmedId: string | null
  /** True if the plan was printed for a confirmation. */
  isShown: boolean
  /** The ids of the rollouts because of which the node has refused the plan. */
  conflicts: Set<number>
  /** True after the first write of `--partial`. The job then only waits for the rollouts of others. */
  hasWritten: boolean
  /** Those about the folder and its commit. */
  warnings: string[]
}

/** Returns the error of an attempt if it is still true for the next plan. Otherwise, the command continues. */
type Setback = ((next: Prepared) => Error | null) & {
  /** Replaces the error of the next plan. */
  outcome?: Error
}

/** @throws ExplainedError unless the cluster has the folder afterwards, apart from what the job may leave out */
export async function runJob (job: Job, prepared: Prepared): Promise<void> {
  const { send, options } = job
  // `sendWrite` would check this only after the question and the abort of other rollouts.
  await assertCanWait(options, prepared.folder.top)
  const last = await catchUp(job, await writeUntilCurrent(job, prepared))
  await assertComplete(callOf(send), last, options)
}

/** Returns the last plan. */
async function writeUntilCurrent (job: Job, prepared: Prepared): Promise<Prepared> {
  const last = await clearAndConverge(job, prepared)
  if (last !== null) return last
  return await checkAndWrite(job, await prepareAgain(job.send, prepared, job.options))
}

async function checkAndWrite (job: Job, prepared: Prepared): Promise<Prepared> {
  await checkPrepared(prepared, job.options)
  printWarningsForPipe(prepared)
  return await writeUntilCurrent(job, prepared)
}

/** After a write of `--partial`, continues with the units whose obstacles have ended. Returns the last plan. */
async function catchUp (job: Job, written: Prepared): Promise<Prepared> {
  const { changes, deferred } = written.plan
  if (changes.length === 0 || deferred.length === 0 || job.options.plan !== undefined) return written
  const next = await prepareAgain(job.send, written, job.options).catch((error: unknown) => {
    if (!(error instanceof ExplainedError)) throw error
    printWarning(`for the remaining tenants, ${error.message}`)
    return written
  })
  const stillDeferred = new Set(deferredChangesOf(next.plan).map(keyOf))
  if (deferredChangesOf(written.plan).every((change) => stillDeferred.has(keyOf(change)))) return written
  stderr.write('This command now continues with the remaining tenants.\n')
  job.hasWritten = true
  return await catchUp(job, await checkAndWrite(job, next))
}

/** The plan also has the warnings, but it can go to a file. */
export function printWarningsForPipe ({ plan }: Prepared): void {
  if (!stdout.isTTY) printFindings(plan.warnings)
}

/**
 * Aborts the rollouts that contradict the folder, and writes its changes. Returns the last plan, or null if another job
 * was faster, so that the folder needs a new plan.
 */
async function clearAndConverge (job: Job, prepared: Prepared): Promise<Prepared | null> {
  const { send, options } = job
  const { plan, pending } = prepared
  await confirmDeletions(job, prepared)
  stderr.write(linesOf(describePending(pending.filter(({ state }) => state === 'open'), plan)))
  const opposed = await abortable(send, prepared, options)
  const isCurrent = await announce(send, prepared, opposed) && await abortContradicting(callOf(send), opposed)
  if (!isCurrent) return null
  job.conflicts.clear()
  const remaining = pending.map((each): Pending => opposed.includes(each) ? { ...each, state: 'aborted' } : each)
  return await converge(job, { ...prepared, pending: remaining })
}

/** Asks once for each plan with deletions. */
async function confirmDeletions (job: Job, prepared: Prepared): Promise<void> {
  const { options } = job
  const { folder, plan, pending } = prepared
  const removals = plan.changes.filter(isRemoval).length
  job.isShown = removals > 0 && !options.yes && !options.propose && options.plan === undefined
  if (!job.isShown || job.confirmedId === plan.id) return
  const checked = await check(job, prepared)
  stderr.write(textOf(prepared) + linesOf(describePending(pending.filter(isRolling), plan)))
  printStaging(checked)
  await confirm(`Make ${count(plan.changes.length, 'change')} with ${count(removals, 'deletion')} in ${folder.top}?`, 'the deletions')
  job.confirmedId = plan.id
}

/**
 * Returns the contradicting rollouts that the command aborts. A folder that still needs an approval takes back only
 * the rollouts of its own author.
 *
 * @throws RejectedError if the cluster would refuse the plan anyway
 */
async function abortable (send: StreamCall, prepared: Prepared, options: Options): Promise<Pending[]> {
  const all = prepared.pending.filter(isContradicting)
  if (all.length === 0) return all
  if (prepared.plan.changes.length > 0) {
    await sendPrepared(send, prepared, options, true).catch((error: unknown) => {
      if (!isRejection(error, 'ROLLOUT_CONFLICT', 'STAGES_REQUIRED')) throw error
    })
  }
  if (!options.propose) return all
  const { identity } = (await callOf(send)<Caller>('GET', '/whoami')).body
  for (const { id } of all.filter(({ author }) => author !== identity)) {
    printWarning(`rollout ${id} of another author contradicts the folder, and continues. To end it, run: changewell rollouts abort ${id}`)
  }
  return all.filter(({ author }) => author === identity)
}

/** Asks whether the cluster would accept the plan. Returns null without changes, and if it must wait for a rollout. */
export async function check (job: Job, prepared: Prepared): Promise<Import | null> {
  const { send, options } = job
  if (prepared.plan.changes.length === 0) return null
  try {
    let checked: Import | null = null
    const preview = async (mode: WriteMode): Promise<void> => {
      checked = await sendPrepared(send, prepared, { ...options, ...mode }, true) as Import
    }
    const plan = { ...planWrite(job, prepared), preview }
    await sendWrite(plan, { ...options, dryRun: true })
    return checked
  } catch (error) {
    if (!isRejection(error, 'ROLLOUT_CONFLICT')) throw error
    printWarning(`the stages are not planned yet, because rollout ${error.problem.id} changes the same keys.`)
    return null
  }
}

/**
 * Plans again after each rollout or write of another client that was in the way. Returns the last plan, or null if the
 * folder needs a new plan with all its checks.
 */
async function converge (job: Job, prepared: Prepared): Promise<Prepared | null> {
  const setback = await attempt(job, prepared)
  if (setback === null) return prepared
  const next = await prepareAgain(job.send, prepared, job.options)
    .catch((error: unknown) => { throw setback.outcome ?? error })
  const error = setback(next)
  if (error !== null) throw error
  const overtaken = overtakenError(prepared.plan, next.plan, next.pending)
  if (overtaken === null) return await converge(job, next)
  // The mark has shown that this commit is still the newest one.
  if (job.options.git) return null
  throw overtaken
}

/** Returns null if the command is complete. */
async function attempt (job: Job, prepared: Prepared): Promise<Setback | null> {
  const { options, conflicts } = job
  const { plan } = prepared
  // An emergency write aborts these rollouts.
  const pending = options.emergency === undefined ? prepared.pending : []
  const same = job.hasWritten ? undefined : pending.find((each) => covers(each, plan))
  const first = pending.find((each) => isRolling(each)
    ? overlaps(each, plan) || conflicts.has(each.id)
    : each.isWatched && each.agreed.size > 0 && options.wait !== undefined)
  if (same === undefined && first !== undefined) return await waitFor(first, options)
  try {
    await sendWrite(same === undefined ? planWrite(job, prepared) : { write: () => join(job, prepared, same) }, options)
    return null
  } catch (error) {
    // Of two equal rollouts, the first one to finish aborts the other.
    if (error instanceof NotAppliedError) return unlessMade(new Set(plan.changes.map(keyOf)), error, true)
    if (isRejection(error, 'MARK_CHANGED')) return () => null
    if (error instanceof OutdatedPlanError) return (next) => next.plan.id === plan.id ? error : null
    if (!isRejection(error, 'ROLLOUT_CONFLICT') || conflicts.has(error.problem.id!)) throw error
    conflicts.add(error.problem.id!)
    return () => null
  }
}

async function join ({ send, options, isShown }: Job, prepared: Prepared, rollout: Pending): Promise<Outcome> {
  const { id, state, stages, unstaged } = rollout
  await record(send, prepared)
  stderr.write(`${isShown ? '' : textOf(prepared)}Rollout ${id} is ${state}, and has all these changes, so this command joins it.\n`)
  warnOfOtherExpect(rollout, options.expect)
  return { type: 'submitted', submitted: { id, needsApproval: false, stages: stages!, unstaged: unstaged! } }
}

async function waitFor ({ id, agreed }: Pending, { url }: Options): Promise<Setback> {
  stderr.write(`Rollout ${id} changes the same keys. This command waits for its end, and then plans again.\n`)
  try {
    await waitForRollout({ url, id, isKnown: true })
    return () => null
  } catch (error) {
    if (!(error instanceof NotAppliedError)) throw error
    error.message += '\nNothing was written, because the folder has changes of this rollout. To try them again, run the command again.'
    return unlessMade(agreed, error, false)
  }
}

/**
 * The changes of a failed rollout were bad or unwanted, so the command does not repeat them.
 *
 * @param isOwn false if the command can succeed without them
 */
function unlessMade (agreed: Set<string>, error: Error, isOwn: boolean): Setback {
  if (!isOwn) return ({ plan }) => overlaps({ agreed }, plan) ? error : null
  const isMissing = ({ changes, held }: Plan): boolean => (
    [...changes, ...held.map(({ change }) => change)].some((change) => agreed.has(keyOf(change))))
  return Object.assign(({ plan }: Prepared) => isMissing(plan) ? error : null, { outcome: error })
}

/** The same request makes a direct write and a submission. */
function planWrite ({ send, options, isShown, warnings }: Job, prepared: Prepared): WritePlan {
  async function write (mode: WriteMode): Promise<Outcome> {
    const written = prepared.plan.changes.length === 0
      ? await record(send, prepared)
      : await sendPrepared(send, prepared, { ...options, ...mode }, false)
    if (isSubmitted(written)) {
      if (!isShown) stderr.write(textOf(prepared))
      if (written.stages !== undefined) stderr.write(linesOf(expectLines(options.expect)))
      return { type: 'submitted', submitted: written }
    }
    if (written?.isRevert) stderr.write('The write only takes earlier ones back, so it has passed the freeze like an undo.\n')
    const isBrief = isShown && !options.json && options.format === 'text'
    const output = options.json ? stdout : outputOf(options)
    output.write(isBrief ? `${outcomeOf(prepared, written, options)}\n` : report(prepared, written, options, warnings))
    // A confirmation of the earlier values would look like one of the commit.
    if (written === null && prepared.plan.deferred.length > 0) return { type: 'done' }
    const listUnchanged = async (): Promise<UnchangedValue[]> => listCommon(prepared)
    return { type: 'applied', write: { tenant: prepared.folder.top, ...written, listUnchanged } }
  }
  return { write, submit: write }
}

/** Lists the values that the keys of the folder had before the write. */
function listCommon ({ folder, current }: Prepared): UnchangedValue[] {
  return [...current].flatMap(([tenant, collections]) => [...collections].flatMap(([collection, { values }]) => {
    const wanted = folder.tree.get(tenant)?.get(collection)?.values
    const common = [...values.values()].filter(({ key }) => wanted?.has(key))
    return common.map((value) => ({ revision: value.revision!, isTemporary: isTemporary(value) }))
  }))
}
