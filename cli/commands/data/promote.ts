import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Promotion, TenantPage } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { count, shortList } from '../../../lib/amounts.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { addWaitOptions, type WaitOptions } from '../../writes/wait.ts'
import { listValues, type ListedValue } from '../../writes/other-values.ts'
import { exclusionsOf, explainOldNode } from '../../api/old-node.ts'
import { confirm } from '../../terminal/confirm.ts'
import { inLine } from '../../terminal/guard.ts'
import { inheriting } from '../../api/inheritance.ts'
import { nameOf } from '../../api/item.ts'
import { findCurrentSubtree, findTenant, meaningsOf, throwMissing, type Subtree, type SubtreeName } from '../../api/subtree.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { describeReach, readReach, withReach, type Reach } from '../../api/reach.ts'
import { messageOption } from '../../options/arguments.ts'
import { callOf, openStreamCall, RejectedError, type Call, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { describeChange, earlierStateLine, parseWithChanges, undoHint } from '../../writes/listed-changes.ts'
import { printSkippedChecks } from '../../terminal/print-skipped-checks.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { postWrite, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions, outputOf } from '../../writes/write-options.ts'
import type { AppliedWrite, Outcome, WriteMode, WritePlan } from '../../api/write-plan.ts'
import { submitPreviewed } from '../../writes/submit-previewed.ts'

interface Options extends WaitOptions, SubmitOptions {
  dryRun?: true
  plan?: string
  delete?: true
  yes?: true
  message?: string
  json?: true
}

/** `text` is the response as JSON. */
type Result = Promotion<RawJson> & { text: string }

interface Job {
  send: StreamCall
  /** The argument of the command. */
  sourceName: string
  source: Subtree
  target: Subtree
  /** Empty for all keys. */
  keys: string[]
  /** The line about the child tenants of the source, or an empty text. */
  children: string
  pending: PendingChanges
  options: Options
}

interface Shown {
  promotion: Result
  /** Empty unless there was a dry run. */
  reach: Reach
  summary: string
}

/** The output names this many child tenants. */
const namesMax = 10

export default function promote (command: Command): void {
  addSubmitOptions(addWaitOptions(addNodeOptions(command)))
    .description('Copies the own values of a tenant, a collection or chosen keys to another tenant, in one atomic write. ' +
      'Creates missing collections. Does not copy inherited values, keys that expire, child tenants, sharing or schemas. ' +
      'Leaves sealed values alone, and keys whose schema has "x-promote": false.')
    .argument('<source>', 'A tenant, such as acme/staging, or a collection, such as acme/staging/config')
    .argument('<target>', 'An existing tenant, such as acme/production, or its collection with the same name')
    .argument('[keys...]', 'Promote only these keys of the collection')
    .option('-n, --dry-run', 'Print the changes and their plan, and check that the cluster would accept them. Needs only the read role.')
    .option('--plan <plan>', 'Make exactly the changes of an earlier dry run, or fail. Does not ask for confirmation.')
    .option('--delete', 'Also delete the keys that only the target has')
    .option('--yes', 'Do not ask for confirmation')
    .addOption(messageOption())
    .option('--json', 'Print JSON, with the whole values')
    .action(run)
    .addHelpText('after', `
Output: + added, ~ changed, - deleted

Examples:
  changewell promote acme/staging acme/production --dry-run
  changewell promote acme/staging acme/production -m 'Release 42' --yes
  changewell promote acme/staging/config acme/production http db
  plan=$(changewell promote acme/staging acme/production --dry-run --json | jq -r .plan)
  changewell promote acme/staging acme/production --plan "$plan"`)
}

async function run (sourceName: string, targetName: string, keys: string[], options: Options): Promise<void> {
  const send = await openStreamCall(options.url)
  const call = callOf(send)
  const collections = callOf(inheriting(send))
  const source = await findCurrentSubtree(call, sourceName, { collections, isCollection: keys.length > 0 })
  if (source === null && keys.length === 0) throwMissing(sourceName)
  if (source === null) throw new ExplainedError(`there is no collection ${sourceName}. To promote keys, name their collection, such as acme/staging/config.`)
  const target = await findTarget(call, source, targetName)
  const children = await describeChildren(call, source, target)
  const pending = await PendingChanges.list(options.url)
  await sendWrite(planPromotion({ send, sourceName, source, target, keys, children, pending, options }), options)
}

function planPromotion (job: Job): WritePlan {
  const { send, target, options } = job
  const asks = !options.yes && !options.propose && options.plan === undefined

  /** Shows a dry run, and asks for confirmation if it has changes. */
  async function review (mode: WriteMode): Promise<Shown> {
    const shown = await postAndShow(job, true, mode)
    const { promotion, summary } = shown
    if (promotion.changes.length === 0) return shown
    if (options.json) stderr.write(summary)
    printStaging(promotion)
    if (asks) await confirm(`Make ${count(promotion.changes.length, 'change')} in ${target.tenant}?`, 'the promotion')
    return shown
  }

  return {
    tenants: [target.tenant],
    preview: async (mode) => {
      const shown = await postAndShow(job, true, mode)
      printStaging(shown.promotion)
      await report(job, shown, mode)
    },
    write: async (mode) => {
      if (!asks) return await report(job, await postAndShow(job, false, mode), mode)
      const shown = await review(mode)
      const { changes, plan } = shown.promotion
      if (changes.length === 0) return await report(job, shown, mode)
      return await report(job, { ...shown, promotion: await post(send, { ...requestOf(job), plan }, mode) }, mode)
    },
    submit: async (mode) => {
      const shown = await review(mode)
      const { changes, plan } = shown.promotion
      if (changes.length === 0) return await report(job, shown, mode)
      return await submitPreviewed(send, '/promotions', { ...requestOf(job), plan }, mode)
    },
  }
}

function requestOf ({ source, target, keys, options }: Job): object {
  return {
    from: source.tenant,
    to: target.tenant,
    collection: source.collection,
    keys: keys.length > 0 ? keys : undefined,
    delete: options.delete,
    message: options.message,
  }
}

/** Sends the promotion or its dry run, and prints its changes and warnings. */
async function postAndShow (job: Job, dryRun: boolean, mode: WriteMode): Promise<Shown> {
  const { send, source, target, keys, children, pending, options } = job
  const promotion = await post(send, { ...requestOf(job), plan: options.plan, dryRun }, mode)
  const reach = await readReach(options.url, dryRun ? promotion.changes : [])
  const summary = promotion.changes.map(describeChange).join('') +
    describeReach(reach) + describeKept(promotion, target) + children
  if (!options.json) outputOf(mode).write(summary)
  const scopes = [source, target].flatMap(({ tenant }) => (
    (keys.length > 0 ? keys : [undefined]).map((key) => ({ tenant, collection: source.collection, key }))))
  await pending.warn(scopes, promotion.changes, mode)
  printSkippedChecks(promotion)
  return { promotion, reach, summary }
}

/** Prints the result of a promotion that is not submitted. */
async function report (job: Job, { promotion, reach }: Shown, mode: WriteMode): Promise<Outcome> {
  const { send, sourceName, source, target, keys, options } = job
  const { text, changes, plan, unchanged, previous, revision } = promotion
  const total = count(changes.length, 'change')
  if (options.json) stdout.write(`${withReach(text, reach)}\n`)
  else if (changes.length === 0) outputOf(mode).write(`Nothing to do: ${target.tenant} already has the ${promotion.excludedCount > 0 || promotion.sealedCount > 0 ? 'other' : 'own'} values of ${sourceName} (${count(unchanged, 'key')}).\n`)
  else if (mode.dryRun) stdout.write(`Nothing was written. To make exactly ${changes.length === 1 ? 'this change' : `these ${total}`}, replace --dry-run with: --plan ${plan}\n`)
  else {
    if (!stdout.isTTY) stdout.write(earlierStateLine(await revertCommand(callOf(send), target, promotion)))
    stdout.write(`Promoted ${total} to ${target.tenant}. ${undoHint(revision)}\n`)
  }
  const write: AppliedWrite = { tenant: target.tenant, collection: source.collection, previous, revision }
  if (unchanged > 0) write.listUnchanged = (listed) => listPromoted(send, source, listed, keys)
  return { type: 'applied', write }
}

/** Lists the values of the target whose keys a promotion covers. */
async function listPromoted (
  send: StreamCall, source: SubtreeName, target: SubtreeName, keys: string[]
): Promise<ListedValue[]> {
  const listOwn = async (subtree: SubtreeName): Promise<ListedValue[]> => (
    (await listValues(send, subtree)).filter(({ isInChild, isTemporary }) => !isInChild && !isTemporary))
  const chosen = (await listOwn(source)).filter(({ key }) => keys.length === 0 || keys.includes(key))
  const names = new Set(chosen.map(({ collection, key }) => nameOf(collection, key)))
  return (await listOwn(target)).filter(({ collection, key }) => names.has(nameOf(collection, key)))
}

/** Returns the target tenant. The collection of the source need not exist in it. */
async function findTarget (call: Call, source: Subtree, name: string): Promise<Subtree> {
  const [, { tenant: parent, collection } = { tenant: '' }] = meaningsOf(name)
  const namesCollection = collection !== undefined && collection === source.collection
  const target = (namesCollection ? await findTenant(call, parent) : null) ?? await findTenant(call, name)
  if (target?.tenantId === source.tenantId) throw new ExplainedError('the source and the target are the same tenant. Choose another target.', 2)
  if (target !== null) return target
  const missing = namesCollection ? parent : name
  const hint = namesCollection ? '' : ' The target is a tenant, or a collection with the same name as the source.'
  throw new ExplainedError(`the tenant ${missing} does not exist.${hint} To create the tenant, run: changewell tenants create ${shellWord(missing)}`)
}

async function post (send: StreamCall, request: object, options: SubmitOptions): Promise<Result> {
  const text = await postWrite(send, '/promotions', JSON.stringify(request), options)
    .catch(explainOldNode('promotions'))
    .catch((error: unknown) => { throw error instanceof RejectedError ? explain(error) : error })
  return { ...parseWithChanges<Promotion<RawJson>>(text), text: text.toString() }
}

function explain (error: RejectedError): Error {
  const { code, field, tenant, collection, key } = error.problem
  switch (code) {
    case 'PLAN_OUTDATED':
      return new ExplainedError('the promotion would now make other changes than in the preview, so nothing was written. ' +
        'The data or the arguments have changed. Preview it again.')
    case 'KEY_NOT_FOUND':
      return new ExplainedError(`${nameOf(tenant!, collection)} has no own value for the key ${key}. Inherited values are not promoted. Nothing was written.`)
    default:
      return field === '/delete' ? new ExplainedError(error.message.replace(/^.*?\/delete/, '--delete'), 2) : error
  }
}

function describeKept (promotion: Promotion, { tenant }: Subtree): string {
  const { excluded, excludedCount, sealed, sealedCount } = exclusionsOf(promotion)
  const { kept, keptCount, skipped, skippedCount } = promotion
  const line = (title: string, keys: Promotion['kept'], total: number): string => (
    total === 0 ? '' : `${inLine(`${title}: ${shortList(keys.map(({ collection, key }) => `${collection}/${key}`), total)}`)}\n`)
  return line(`Only in ${tenant}, and kept without --delete`, kept, keptCount) +
    line('Not promoted, because they expire or have a lease', skipped, skippedCount) +
    line('Not promoted, because their schema has "x-promote": false', excluded, excludedCount) +
    line('Not promoted, because they are sealed', sealed, sealedCount)
}

/** Other commands include the child tenants, so the output says that they are left out. */
async function describeChildren (call: Call, source: Subtree, target: Subtree): Promise<string> {
  if (source.collection !== undefined || target.tenant.startsWith(`${source.tenant}/`)) return ''
  const { names, hasMore } = await descendantsOf(call, source)
  return names.length === 0 ? '' : `${inLine(`Child tenants are not promoted: ${names.join(', ')}${hasMore ? ' and more' : ''}`)}\n`
}

async function descendantsOf (call: Call, { tenantId }: Subtree): Promise<{ names: string[], hasMore: boolean }> {
  const { tenants, next } = (await call<TenantPage>('GET', `/tenants?parent=${tenantId}&limit=${namesMax}`)).body
  return { names: tenants.map(({ name }) => name), hasMore: next !== null }
}

/** Returns the narrowest revert, because a revert also undoes the later changes of its subtree. */
async function revertCommand (call: Call, target: Subtree, { changes, previous }: Result): Promise<string[]> {
  const { collection, key } = changes[0]!
  const isInCollection = changes.every((change) => change.collection === collection && change.key !== undefined)
  const tenant = target.tenant.startsWith('-') ? target.tenantId : target.tenant
  const at = ['--at', String(previous)]
  // The promotion is complete, so a failed request must not fail the command.
  if (!isInCollection) {
    const hasChildren = await descendantsOf(call, target).then(({ names }) => names.length > 0, () => true)
    return ['revert', tenant, ...hasChildren ? ['--no-children'] : [], ...at]
  }
  const suffix = `/${collection!.replaceAll('/', '%2F')}`
  // A name refers to a tenant if one exists. After an id, it can refer only to a collection.
  const isAmbiguous = await findTenant(call, target.tenant + suffix).catch(() => true) !== null
  const keys = changes.length === 1 && !key!.startsWith('-') ? [key!] : []
  return ['revert', (isAmbiguous ? target.tenantId : tenant) + suffix, ...keys, ...at]
}
