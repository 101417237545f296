import { stderr, stdin, stdout } from 'node:process'
import { InvalidArgumentError, type Command } from 'commander'
import { deletionsText, isDeletion } from '../../../presentation/differences.ts'
import type { Undo } from '../../../presentation/responses.ts'
import { count } from '../../../lib/amounts.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { explainUndo, warningsOf } from '../../writes/undo-write.ts'
import { addWaitOptions, assertCanWait, type WaitOptions } from '../../writes/wait.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printLongWarning, printWarning } from '../../terminal/print-warning.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { describeReach, readReach, withReach, type Reach } from '../../api/reach.ts'
import { messageOption } from '../../options/arguments.ts'
import { openStreamCall, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { describeUndoChange, parseWithChanges, undoHint } from '../../writes/listed-changes.ts'
import { postWrite, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, outputOf } from '../../writes/write-options.ts'
import type { Outcome, WriteMode } from '../../api/write-plan.ts'
import { submitPreviewed } from '../../writes/submit-previewed.ts'

interface Options extends WaitOptions, SubmitOptions {
  tenant?: string
  dryRun?: true
  yes?: true
  message?: string
  json?: true
}

/** `text` is the response as JSON. */
type Result = Undo<RawJson> & { text: string }

interface Job {
  send: StreamCall
  path: string
  pending: PendingChanges
  options: Options
}

interface Shown {
  result: Result
  /** Empty without `--dry-run` and without a question. */
  reach: Reach
}

export default function undo (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Takes back the atomic write that contains a revision, and leaves all other data as it is. ' +
      'Writes nothing if a later write has changed the same data. ' +
      'An undo that only returns to earlier values passes protections and freezes. For an approved proposal, the role propose or approve is then enough.')
    .argument('<revision>', 'Any revision of the write, as printed by the write or by changewell history', parseRevision)
    .option('--tenant <tenant>', 'Take back only the part of the write in this tenant and its descendants')
    .option('-n, --dry-run', 'Print the changes and the tenants that inherit them, and check that the cluster would accept them')
    .option('--yes', 'Do not ask for confirmation. The command asks only on a terminal.')
    .addOption(messageOption())
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Output: + created again or restored, - deleted, ~ changed back

Examples:
  changewell undo 1042 --dry-run
  changewell undo 1042 --tenant acme/checkout
  changewell undo 1042 --yes -m 'The new limit is too low'
  changewell undo 1042 --yes --wait 30s`)
}

function parseRevision (text: string): number {
  const revision = /^[1-9]\d*$/.test(text) ? Number(text) : NaN
  if (Number.isSafeInteger(revision)) return revision
  throw new InvalidArgumentError('A revision is a number from 1 on, such as 1042. To list the writes, run: changewell history TENANT')
}

async function run (revision: number, options: Options): Promise<void> {
  const { url, tenant, message, wait } = options
  const send = await openStreamCall(url)
  const path = `/changes/${revision}/undo`
  const job = { send, path, options, pending: await PendingChanges.list(url) }
  await sendWrite({
    preview: async (mode) => report(await postAndShow(job, true, mode), options, mode),
    write: async (mode) => {
      const needsReview = asks(options, mode) || wait !== undefined
      if (!needsReview) return report(await postAndShow(job, false, mode), options, mode)
      const { result, reach } = await review(job, mode)
      if (result.changes.length === 0) return report({ result, reach }, options, mode)
      const undone = await post(send, path, { tenant, message, plan: result.plan }, mode)
      return report({ result: undone, reach }, options, mode)
    },
    submit: async (mode) => {
      const { result, reach } = await review(job, mode)
      if (result.changes.length === 0) return report({ result, reach }, options, mode)
      return await submitPreviewed(send, path, { tenant, message, plan: result.plan }, mode)
    },
  }, options)
}

function asks ({ yes }: Options, mode: WriteMode): boolean {
  return stdin.isTTY && outputOf(mode).isTTY && !yes && !mode.dryRun && !mode.propose
}

/** Shows a dry run, and asks for confirmation if it has changes. */
async function review (job: Job, mode: WriteMode): Promise<Shown> {
  const shown = await postAndShow(job, true, mode)
  const { result } = shown
  if (result.changes.length === 0) return shown
  // The plan cannot name these tenants, because only the dry run finds them.
  for (const tenant of result.undone.tenants) await assertCanWait(job.options, tenant)
  if (asks(job.options, mode)) await confirm(questionOf(result), 'the undo')
  return shown
}

/** Sends the undo or its dry run, and prints its changes and warnings. */
async function postAndShow ({ send, path, pending, options }: Job, dryRun: boolean, mode: WriteMode): Promise<Shown> {
  const { url, tenant, message, json } = options
  const isAsking = asks(options, mode)
  const showsEffects = mode.dryRun ?? isAsking
  const result = await post(send, path, { tenant, message, dryRun }, mode)
  const { changes, undone } = result
  const reach = await readReach(url, showsEffects ? changes : [])
  if (isAsking || !json) {
    const output = json ? stderr : outputOf(mode)
    output.write(changes.map(describeUndoChange).join('') + describeReach(reach))
    for (const warning of warningsOf(result)) printLongWarning(warning)
    if (!isAsking && changes.some(({ type }) => type === 'tenant-delete')) printWarning(sizeOf(result))
  }
  // Without changes, the response names only the tenants of the write.
  const scopes = changes.length > 0 ? [] : undone.tenants.map((tenant) => ({ tenant }))
  await pending.warn(scopes, changes, mode)
  if (showsEffects) printStaging(result)
  return { result, reach }
}

/** Prints the result of an undo that is not submitted. */
function report ({ result, reach }: Shown, options: Options, mode: WriteMode): Outcome {
  if (options.json) stdout.write(`${withReach(result.text, reach)}\n`)
  else outputOf(mode).write(`${describeResult(result, options)}\n`)
  const { previous, revision, undone: { tenants } } = result
  return { type: 'applied', write: { tenant: tenants[0]!, tenants, previous, revision } }
}

async function post (send: StreamCall, path: string, request: object, options: SubmitOptions): Promise<Result> {
  const text = await explainUndo(postWrite(send, path, JSON.stringify(request), options))
  return { ...parseWithChanges<Undo<RawJson>>(text), text: text.toString() }
}

/** The list of a large undo can be longer than the screen. */
function sizeOf ({ changes }: Undo): string {
  const tenants = new Set(changes.map(({ tenant }) => tenant)).size
  const deletions = changes.filter(isDeletion)
  return `This undo changes ${count(tenants, 'tenant')}${deletions.length === 0 ? '' : `, and deletes ${deletionsText(deletions)}`}.`
}

function questionOf (undo: Undo): string {
  const { changes, undone: { isPart } } = undo
  const question = `Undo ${isPart ? 'this part of ' : ''}the write with ${count(changes.length, 'change')}?`
  return changes.length === 1 && changes[0]!.key !== undefined ? question : `${sizeOf(undo)} ${question}`
}

function describeResult ({ undone, revision, changes }: Undo, { dryRun, tenant }: Options): string {
  const total = count(changes.length, 'change')
  const part = undone.isPart ? ` in ${escapeLine(tenant!)}` : ''
  if (changes.length === 0) return `Nothing to do: an undo of the write at revision ${undone.revision} would change nothing${part}.`
  if (dryRun) return `Nothing was written. Without --dry-run, this command makes ${total}.`
  const subject = undone.isPart ? `The part of the write${part}` : 'The write'
  return `${subject} was undone at revision ${revision} with ${total}. ${undoHint(revision)}`
}
