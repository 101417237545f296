import { stderr, stdout } from 'node:process'
import { Option, type Command } from 'commander'
import { count, shortList } from '../../../../lib/amounts.ts'
import type { Import, Submitted } from '../../../../presentation/responses.ts'
import { escapeLine } from '../../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { isDecimal, parentOf, validateMessage } from '../../../../model/names.ts'
import { callOf, nullIfRefused, openStreamCall, type StreamCall } from '../../api/call.ts'
import { findTenant, throwMissing, unlessMissing } from '../../api/place.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { messageOption } from '../../options/arguments.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { assertPlanStaysSealed } from '../../sealing/stays-sealed.ts'
import { warnAboutValues } from '../../sealing/warnings.ts'
import { confirm } from '../../terminal/confirm.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { deletionDoubt, placeDoubt } from '../../tree/doubts.ts'
import { planJson, planMarkdown, planText, subjectOf } from '../../tree/describe-plan.ts'
import { isRemoval, planChanges, type Plan } from '../../tree/plan.ts'
import { reachOf } from '../../tree/reach.ts'
import { readFolder, type Folder } from '../../tree/read-folder.ts'
import { sendPlan } from '../../tree/send-plan.ts'
import { readTree, Tree } from '../../tree/tree.ts'
import { assertFitsOneWrite } from '../../tree/write-limit.ts'
import { undoHint } from '../../writes/listed-changes.ts'
import type { ListedValue } from '../../writes/other-values.ts'
import { addWaitOptions, assertCanWait, waitForConsumers, type WaitOptions } from '../../writes/wait.ts'
import { isSubmitted, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging, stagingLines } from '../../terminal/staging.ts'
import { addSubmitOptions, finishSubmission, outputOf } from '../../writes/submission.ts'

interface Options extends WaitOptions, SubmitOptions {
  check?: true
  dryRun?: true
  plan?: string
  delete?: true
  force?: true
  yes?: true
  message?: string
  format: 'text' | 'markdown'
  json?: true
}

interface Prepared {
  folder: Folder
  current: Tree
  plan: Plan
}

export default function apply (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Makes a tenant and its child tenants equal to a folder, in one atomic write. A subfolder is a child tenant, ' +
      'a file is a collection, and the file _tenant.yaml has the sharing and the schemas. Keys that expire are left alone.')
    .argument('<path>', 'A folder, such as one from `changewell export --tree`')
    .argument('<tenant>', 'The tenant of the folder, such as acme')
    .addOption(new Option('--check', 'Like --dry-run, but exit with code 1 if the cluster differs, also if it only has more data')
      .conflicts(['dryRun', 'plan', 'wait', 'propose', 'stages']))
    .option('-n, --dry-run', 'Print the changes and their plan, and check that the cluster would accept them')
    .option('--plan <plan>', 'Make exactly the changes of an earlier dry run, or fail. Does not ask for confirmation.')
    .option('--delete', 'Also delete the tenants, collections, keys, schemas and sharing that only the cluster has')
    .option('--force', 'Accept a folder that names another tenant. With --delete, also one that is empty or lacks more than half of the data.')
    .option('--yes', 'Do not ask for confirmation before deletions')
    .addOption(messageOption())
    .addOption(new Option('--format <format>', 'Format of the plan. Markdown fits a comment on a pull request.')
      .choices(['text', 'markdown']).default('text').conflicts('json'))
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Output: + added, ~ changed, - deleted

Examples:
  changewell export acme config --tree
  changewell apply config acme --check
  changewell apply config acme --delete --dry-run --format markdown
  changewell apply config acme --delete --yes -m 'Release 42' --wait 60s
  changewell apply config acme --stages 5%:10m,25%:30m --dry-run
  changewell apply config/staging acme/staging`)
}

async function run (path: string, tenant: string, options: Options): Promise<void> {
  const { message } = options
  const fault = message === undefined ? null : validateMessage(message)
  if (fault !== null) throw new ExplainedError(`--message ${fault}`, 2)
  const send = await openStreamCall(options.url)
  const prepared = await prepare(send, path, tenant, options).catch((error: NodeJS.ErrnoException) => {
    throw explainPathFailure(error, error.path ?? path)
  })
  const { folder, plan } = prepared
  assertPlanStaysSealed(plan.changes)
  await warnAboutValues(options.url, plan.changes)
  const post = async (dryRun: boolean): Promise<Import | Submitted | null> => (
    plan.changes.length === 0 ? null : await sendPlan(send, plan.changes, { ...options, folder, dryRun, message }))
  if (options.check ?? options.dryRun) {
    const checked = await post(true) as Import | null
    stdout.write(report(prepared, checked, options))
    if (options.format !== 'markdown') printStaging(checked)
    if (options.check && differs(plan)) process.exitCode = 1
    return
  }
  await assertCanWait(options, folder.top)
  const removals = plan.changes.filter(isRemoval).length
  const asks = removals > 0 && !options.yes && !options.propose && options.plan === undefined
  if (asks) {
    const checked = await post(true) as Import
    stderr.write(planText(plan, reachOf(plan.changes, prepared.current)))
    printStaging(checked)
    await confirm(`Make ${count(plan.changes.length, 'change')} with ${count(removals, 'deletion')} in ${folder.top}?`, 'the deletions')
  }
  const written = await post(false)
  if (isSubmitted(written)) {
    if (!asks) stderr.write(planText(plan, reachOf(plan.changes, prepared.current)))
    await finishSubmission(written, options)
  } else {
    const isShown = asks && !options.json && options.format === 'text'
    const output = options.json ? stdout : outputOf(options)
    output.write(isShown ? `${outcomeOf(plan, written, options)}\n` : report(prepared, written, options))
    await waitForConsumers(options, { tenant: folder.top, ...written, listUnchanged: async () => listCommon(prepared) })
  }
  if (plan.blocked.length === 0) return
  const names = escapeLine(shortList(plan.blocked.map(subjectOf)))
  throw new ExplainedError(`temporary values block ${count(plan.blocked.length, 'change')}: ${names}. ` +
    'When they end, values return that differ from the folder. Run the command again then, or undo their writes first.')
}

function differs ({ changes, kept, blocked }: Plan): boolean {
  // A temporary override leaves an empty collection behind. If a collection has content, `kept` also lists that.
  return changes.length + blocked.length > 0 || kept.some(({ type }) => type !== 'collection-delete')
}

/** Lists the values that the keys of the folder had before the write. */
function listCommon ({ folder, current }: Prepared): Array<Pick<ListedValue, 'revision' | 'isTemporary'>> {
  return [...current].flatMap(([tenant, collections]) => [...collections].flatMap(([collection, { values }]) => {
    const wanted = folder.tree.get(tenant)?.get(collection)?.values
    const common = [...values.values()].filter(({ key }) => wanted?.has(key))
    return common.map((value) => ({ revision: value.revision!, isTemporary: isTemporary(value) }))
  }))
}

/** Computes the changes, and rejects those that must not be sent. */
async function prepare (send: StreamCall, path: string, tenant: string, options: Options): Promise<Prepared> {
  const current = await unlessMissing(readTree(send, tenant)) ?? new Tree()
  if (current.size === 0 && isDecimal(tenant)) throwMissing(tenant)
  // `tenant` can be an id.
  const [top = tenant] = current.keys()
  const folder = await readFolder(path, top)
  const unknown = folder.ignored.filter((file) => /\.\w+$/.test(file) && !/\.(md|txt)$/i.test(file))
  if (unknown.length > 0) printWarning(`files with an unknown format are ignored: ${shortList(unknown)}`)
  const parents = current.size === 0 ? await missingParents(send, top) : []
  const plan = planChanges(folder.tree, current, { deletes: options.delete === true, parents })
  if (options.plan !== undefined && options.plan !== plan.id) {
    throw new ExplainedError('the folder would now make other changes than in the preview, so nothing was written. ' +
      'The files, the data or the arguments have changed. Preview it again.')
  }
  const doubt = options.force ? null : await placeDoubt(folder) ?? deletionDoubt(plan, folder)
  if (doubt !== null) throw new ExplainedError(`nothing was written, because ${doubt}. Check the folder and the tenant. To continue anyway, add --force.`)
  assertFitsOneWrite(plan.changes, folder)
  return { folder, current, plan }
}

async function missingParents (send: StreamCall, tenant: string): Promise<string[]> {
  const parent = parentOf(tenant)
  if (parent === '') return []
  // A caller who cannot read the parent cannot create it either.
  const isMissing = await findTenant(callOf(send), parent).then((found) => found === null, nullIfRefused)
  return isMissing === true ? [...await missingParents(send, parent), parent] : []
}

/** @param result null if there are no changes */
function report ({ folder, current, plan }: Prepared, result: Import | null, options: Options): string {
  const reach = reachOf(plan.changes, current)
  const dryRun = options.check ?? options.dryRun ?? false
  if (options.json) return planJson(plan, reach, { tenant: folder.top, dryRun, ...result })
  const description = options.format === 'markdown' ? planMarkdown(plan, reach, stagingLines(result?.staging)) : planText(plan, reach)
  const skipped = result?.skippedChecks ?? []
  const note = skipped.length === 0 ? '' : `Not checked, because you cannot make this write: ${skipped.join(', ')}.\n`
  return `${description}${note}${outcomeOf(plan, result, options)}\n`
}

/** Contains no names, so it is also valid Markdown. */
function outcomeOf (plan: Plan, result: Import | null, { check, dryRun }: Options): string {
  const { id, changes, blocked } = plan
  if (check) return differs(plan) ? 'The cluster differs from the folder.' : 'The cluster is equal to the folder.'
  if (result === null) return blocked.length === 0 ? 'Nothing to do.' : 'Nothing was written.'
  if (!dryRun) return `Applied ${count(changes.length, 'change')}. ${undoHint(result.revision)}`
  return `Nothing was written. To make exactly these changes, replace --dry-run with: --plan ${id}`
}
