import { stdin, stdout } from 'node:process'
import type { Command } from 'commander'
import { deletionsText, isDeletion } from '../../../presentation/differences.ts'
import type { Revert } from '../../../presentation/responses.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { isDecimal } from '../../../model/names.ts'
import { count } from '../../../lib/amounts.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { addWaitOptions, type WaitOptions } from '../../writes/wait.ts'
import { listValues, type ListedValue } from '../../writes/other-values.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import {
  findPastSubtree, findRenamed, findTenant, meaningsOf, unlessMissing, type Moment, type SubtreeName,
} from '../../api/subtree.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { describeReach, readReach, withReach, type Reach } from '../../api/reach.ts'
import { messageOption } from '../../options/arguments.ts'
import { callOf, openStreamCall, RejectedError, type Call, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { momentOption } from '../../options/moment.ts'
import { nameOf } from '../../api/item.ts'
import { tenantPath } from '../../api/paths.ts'
import {
  createsSubtree, describeChange, earlierStateLine, parseWithChanges, printNotes, undoHint,
} from '../../writes/listed-changes.ts'
import { postWrite, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, outputOf } from '../../writes/write-options.ts'
import type { Outcome, WriteMode } from '../../api/write-plan.ts'
import { submitPreviewed } from '../../writes/submit-previewed.ts'

interface Options extends WaitOptions, SubmitOptions {
  at: Moment
  /** False leaves the child tenants as they are. */
  children: boolean
  dryRun?: true
  yes?: true
  message?: string
  json?: true
}

interface Result {
  subtree: SubtreeName
  /** The response as JSON. */
  text: Buffer
  answer: Revert<RawJson>
  /** True if the changes were printed before the revert. */
  isShown?: boolean
}

export default function revert (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Reverts a tenant, a collection or a key to an earlier revision, in one atomic write. Restores deleted data, and deletes keys, collections and child tenants that were created since. To take back only one write, use undo.')
    .argument('<place>', 'A tenant with its child tenants, such as acme/web, or a collection, such as acme/web/config')
    .argument('[key]', 'Revert only this key of the collection')
    .addOption(momentOption('--at <time>', 'Revision or time to revert to').makeOptionMandatory())
    .option('--no-children', 'Do not revert the child tenants')
    .option('-n, --dry-run', 'Only print the changes, and the tenants that inherit them')
    .option('--yes', 'Do not ask for confirmation. Only a revert that deletes data asks, and only on a terminal.')
    .addOption(messageOption())
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Output: + created again or restored, - deleted, ~ changed back

Examples:
  changewell revert acme/web --at 14:00 --dry-run
  changewell revert acme/web --at 14:00 -m 'Undo the release'
  changewell revert acme/web/config http --at 1042`)
}

/** Attempts on a terminal if other clients change the data between the dry run and the revert. */
const attemptsMax = 5

async function run (name: string, key: string | undefined, options: Options): Promise<void> {
  const { url, at, children, message, yes } = options
  const send = await openStreamCall(url)
  const call = callOf(send)
  const request = { ...'revision' in at ? { revision: Number(at.revision) } : at, key, message, ...!children && { descendants: false } }
  const meanings = meaningsOf(name).filter(({ collection }) => key === undefined || collection !== undefined)
  const pending = await PendingChanges.list(url)

  async function post (fields: object, mode: WriteMode): Promise<Result> {
    const result = await revertSubtree(send, meanings, { ...request, ...fields }, mode)
    if (result === null) throw new ExplainedError(await explainMissing(call, send, name, meanings, at))
    const { subtree, answer } = result
    const hasChildren = children && subtree.collection === undefined
    await pending.warn([{ ...subtree, key, hasChildren }], answer.changes, mode)
    return result
  }

  async function listUnchanged (reverted: SubtreeName): Promise<ListedValue[]> {
    // The revert can have deleted the collection.
    const values = await unlessMissing(listValues(send, reverted)) ?? []
    return values.filter((value) => (children || !value.isInChild) && (key === undefined || value.key === key))
  }

  async function report (result: Result, mode: WriteMode): Promise<Outcome> {
    await print(call, name, key, result, options, mode)
    const { subtree, answer: { previous, revision } } = result
    return { type: 'applied', write: { ...subtree, previous, revision, listUnchanged } }
  }

  await sendWrite({
    tenants: meanings.slice(0, 1).map(({ tenant }) => tenant),
    preview: async (mode) => await report(await post({ dryRun: true }, mode), mode),
    write: async (mode) => {
      const asks = stdin.isTTY && stdout.isTTY && !yes
      return await report(await (asks ? revertAfterQuestion(post, options, mode) : post({}, mode)), mode)
    },
    submit: async (mode) => {
      const preview = await post({ dryRun: true }, mode)
      if (preview.answer.changes.length === 0) return await report(preview, mode)
      return await submit(send, preview, request, options, mode)
    },
  }, options)
}

/** Shows the result of a dry run, and submits its changes as a proposal or a rollout. */
async function submit (
  send: StreamCall, { subtree, answer }: Result, request: object, options: Options, mode: WriteMode
): Promise<Outcome> {
  const { changes, from, plan } = answer
  printChanges(answer, await readReach(options.url, changes), options, mode)
  const asks = stdin.isTTY && !options.yes && !options.propose && changes.some(isDeletion)
  printStaging(answer)
  if (asks) await confirm(`This deletes ${deletionsText(changes)}. Continue?`, 'the revert')
  const planned = { ...request, collection: subtree.collection, at: undefined, revision: from, plan }
  return await submitPreviewed(send, `${tenantPath(subtree.tenant)}/revert`, planned, mode)
}

async function print (
  call: Call, name: string, key: string | undefined, result: Result, options: Options, mode: WriteMode
): Promise<void> {
  const { url, dryRun, json } = options
  const { text, answer, isShown } = result
  const { changes, from, notes = [] } = answer
  const reach = await readReach(url, dryRun ? changes : [])
  if (!json && !isShown) printChanges(answer, reach, options, mode)
  printStaging(answer)
  if (json) return void stdout.write(`${withReach(text.toString(), reach)}\n`)
  const output = outputOf(mode)
  const total = count(changes.length, 'change')
  if (changes.length === 0 && notes.length > 0) output.write(`Nothing was written, but the data may still differ from revision ${from}.\n`)
  else if (changes.length === 0) output.write(`Nothing to do: the data is the same as at revision ${from}.\n`)
  else if (dryRun) stdout.write(`Nothing was written. Without --dry-run, this command makes ${total}.\n`)
  else {
    const command = stdout.isTTY ? null : await otherCommand(call, name, key, result)
    // Programs can read the revision from the sentence with --at, so a pipe gets this sentence wherever it is true.
    const hint = stdout.isTTY || command !== null ? undoHint(answer.revision) : `To undo this, run the command with --at ${answer.previous}`
    stdout.write(`${command === null ? '' : earlierStateLine(command)}Reverted to revision ${from} with ${total}. ${hint}\n`)
  }
}

function printChanges (answer: Result['answer'], reach: Reach, { at }: Options, mode: WriteMode): void {
  outputOf(mode).write(answer.changes.map(describeChange).join('') + describeReach(reach))
  printNotes(answer)
  if (!('revision' in at) || Number(at.revision) === answer.from) return
  printWarning(`revision ${at.revision} is part of an atomic write that ends at revision ${answer.from}, so this whole write stays. ` +
    `To take it back too, run: changewell undo ${answer.from}`)
}

/** Tries each meaning of the name, because a deleted subtree cannot be looked up. Returns null if none existed. */
async function revertSubtree (
  send: StreamCall, meanings: SubtreeName[], request: object, options: SubmitOptions
): Promise<Result | null> {
  for (const subtree of meanings) {
    const content = JSON.stringify({ ...request, collection: subtree.collection })
    const text = await unlessMissing(postWrite(send, `${tenantPath(subtree.tenant)}/revert`, content, options))
    if (text !== null) return { subtree, text, answer: parseWithChanges(text) }
  }
  return null
}

/** Asks if the revert deletes data. Makes only the changes of the dry run. */
async function revertAfterQuestion (
  post: (fields: object, mode: WriteMode) => Promise<Result>, options: Options, mode: WriteMode
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const preview = await post({ dryRun: true }, mode)
    const { changes, from, plan } = preview.answer
    const isShown = changes.some(isDeletion)
    if (isShown) {
      printChanges(preview.answer, await readReach(options.url, changes), options, mode)
      await confirm(`This deletes ${deletionsText(changes)}. Continue?`, 'the revert')
    }
    try {
      return { ...await post({ at: undefined, revision: from, plan }, mode), isShown }
    } catch (error) {
      const isOutdated = error instanceof RejectedError && error.code === 'PLAN_OUTDATED'
      if (!isOutdated || isShown || attempt === attemptsMax) throw error
    }
  }
}

async function explainMissing (
  call: Call, send: StreamCall, name: string, meanings: SubtreeName[], at: Moment
): Promise<string> {
  const past = await findPastSubtree(send, meanings, at)
  if (past === null) return `at that time, there was no ${meanings.some(({ collection }) => collection === undefined) ? 'tenant or ' : ''}collection ${name}.`
  const renamed = await findRenamed(call, past)
  if (renamed !== null) return `the tenant ${past.tenant} was renamed to ${renamed}. Use its current name.`
  return `the tenant that contained ${name} no longer exists under this name. Revert that tenant first.`
}

/** Returns the command that restores the earlier state, or null if the same command with another `--at` does. */
async function otherCommand (
  call: Call, name: string, key: string | undefined, { subtree, answer }: Result
): Promise<string[] | null> {
  const first = answer.changes[0]!
  // An id has no depth. A tenant that is created again gets a new id.
  const isId = first.type === 'tenant-create' && isDecimal(subtree.tenant)
  if (isId ? await findRenamed(call, { ...subtree, tenantId: subtree.tenant }).catch(() => '') === null : createsSubtree(first, subtree)) {
    return [first.collection === undefined ? 'tenants' : 'collections', 'delete', nameOf(first.tenant, first.collection?.replaceAll('/', '%2F'))]
  }
  // At the previous revision, the name can refer to a newer tenant instead of the collection.
  const find = (tenant: string): ReturnType<typeof findTenant> => findTenant(call, tenant).catch(() => null)
  const isAmbiguous = subtree.collection !== undefined && key === undefined && await find(name) !== null
  const parent = isAmbiguous ? await find(subtree.tenant) : null
  return parent === null ? null : ['revert', parent.tenantId + name.slice(subtree.tenant.length), '--at', String(answer.previous)]
}
