import { stderr, stdin, stdout } from 'node:process'
import { InvalidArgumentError, type Command } from 'commander'
import { deletionsText, isDeletion } from '../../../presentation/differences.ts'
import type { Undo } from '../../../presentation/responses.ts'
import { count } from '../../../lib/amounts.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { explainUndo, warningsOf } from '../../writes/undo-write.ts'
import { addWaitOptions, assertCanWait, waitForConsumers, type WaitOptions } from '../../writes/wait.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printLongWarning, printWarning } from '../../terminal/print-warning.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { describeReach, readReach, withReach } from '../../api/reach.ts'
import { messageOption } from '../../options/arguments.ts'
import { openStreamCall, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { describeUndoChange, parseWithChanges, undoHint } from '../../writes/listed-changes.ts'
import { isSubmission, postWrite, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { addSubmitOptions, outputOf, submitPlan } from '../../writes/submission.ts'

interface Options extends WaitOptions, SubmitOptions {
  tenant?: string
  dryRun?: true
  yes?: true
  message?: string
  json?: true
}

/** `text` is the response as JSON. */
type Result = Undo<RawJson> & { text: string }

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
  const { url, tenant, dryRun = false, yes, message, json, wait } = options
  const send = await openStreamCall(url)
  const path = `/changes/${revision}/undo`
  const output = outputOf(options)
  const asks = stdin.isTTY && output.isTTY && !yes && !dryRun && !options.propose
  const hasPreview = dryRun || asks || wait !== undefined || isSubmission(options)
  const pending = await PendingChanges.list(url)
  let result = await post(send, path, { tenant, message, dryRun: hasPreview }, options)
  const reach = await readReach(url, dryRun || asks ? result.changes : [])
  const print = (to: NodeJS.WriteStream): void => {
    to.write(result.changes.map(describeUndoChange).join('') + describeReach(reach))
    for (const warning of warningsOf(result)) printLongWarning(warning)
    if (!asks && result.changes.some(({ type }) => type === 'tenant-delete')) printWarning(sizeOf(result))
  }
  if (asks || !json) print(json ? stderr : output)
  // Without changes, the response names only the tenants of the write.
  const scopes = result.changes.length > 0 ? [] : result.undone.tenants.map((tenant) => ({ tenant }))
  await pending.warn(scopes, result.changes, options)
  if (dryRun || asks) printStaging(result)
  if (hasPreview && !dryRun && result.changes.length > 0) {
    for (const changed of result.undone.tenants) await assertCanWait(options, changed)
    if (asks) await confirm(questionOf(result), 'the undo')
    const planned = { tenant, message, plan: result.plan }
    if (isSubmission(options)) return await submitPlan(path, planned, options)
    result = await post(send, path, planned, options)
  }
  if (json) stdout.write(`${withReach(result.text, reach)}\n`)
  else output.write(`${describeResult(result, options)}\n`)
  const { tenants } = result.undone
  const written = { tenant: tenants[0]!, tenants, previous: result.previous, revision: result.revision }
  await waitForConsumers(options, written)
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
