import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Promotion, TenantPage } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { count, shortList } from '../../../lib/amounts.ts'
import type { RawJson } from '../../../model/json/raw-json.ts'
import { addWaitOptions, assertCanWait, waitForConsumers, type WaitOptions } from '../../writes/wait.ts'
import { listValues, type ListedPlace, type ListedValue } from '../../writes/other-values.ts'
import { exclusionsOf, explainOldNode } from '../../api/old-node.ts'
import { confirm } from '../../terminal/confirm.ts'
import { inLine } from '../../terminal/guard.ts'
import { inheriting } from '../../api/inheritance.ts'
import { nameOf } from '../../api/item.ts'
import { findCurrentPlace, findTenant, meaningsOf, throwMissing, type Place } from '../../api/place.ts'
import { PendingChanges } from '../../api/pending-changes.ts'
import { describeReach, readReach, withReach } from '../../api/reach.ts'
import { messageOption } from '../../options/arguments.ts'
import { callOf, openStreamCall, RejectedError, type Call, type StreamCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { describeChange, earlierStateLine, parseWithChanges, undoHint } from '../../writes/listed-changes.ts'
import { printSkippedChecks } from '../../terminal/print-skipped-checks.ts'
import { shellWord } from '../../../lib/shell-word.ts'
import { isSubmission, postWrite, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { addSubmitOptions, outputOf, submitPlan } from '../../writes/submission.ts'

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
  changewell promote acme/staging acme/production -m 'Release 42' --propose
  changewell promote acme/staging/config acme/production http db
  changewell promote acme/production/canary acme/production
  plan=$(changewell promote acme/staging acme/production --dry-run --json | jq -r .plan)
  changewell promote acme/staging acme/production --plan "$plan"`)
}

async function run (sourceName: string, targetName: string, keys: string[], options: Options): Promise<void> {
  const { url, dryRun, message, json } = options
  const send = await openStreamCall(url)
  const call = callOf(send)
  const collections = callOf(inheriting(send))
  const source = await findCurrentPlace(call, sourceName, { collections, isCollection: keys.length > 0 })
  if (source === null && keys.length === 0) throwMissing(sourceName)
  if (source === null) throw new ExplainedError(`there is no collection ${sourceName}. To promote keys, name their collection, such as acme/staging/config.`)
  const target = await findTarget(call, source, targetName)
  const request = {
    from: source.tenant,
    to: target.tenant,
    collection: source.collection,
    keys: keys.length > 0 ? keys : undefined,
    delete: options.delete,
    message,
  }
  await assertCanWait(options, target.tenant)
  const children = await describeChildren(call, source, target)
  const asks = !dryRun && !options.yes && !options.propose && options.plan === undefined
  const hasPreview = dryRun ?? (asks || isSubmission(options))
  const output = outputOf(options)
  const pending = await PendingChanges.list(url)
  let promotion = await post(send, { ...request, plan: options.plan, dryRun: hasPreview }, options)
  const reach = await readReach(url, hasPreview ? promotion.changes : [])
  const total = count(promotion.changes.length, 'change')
  const summary = promotion.changes.map(describeChange).join('') +
    describeReach(reach) + describeKept(promotion, target) + children
  if (!json) output.write(summary)
  const scopes = [source, target].flatMap(({ tenant }) => (
    (request.keys ?? [undefined]).map((key) => ({ tenant, collection: source.collection, key }))))
  await pending.warn(scopes, promotion.changes, options)
  printSkippedChecks(promotion)
  if (dryRun) printStaging(promotion)
  else if (hasPreview && promotion.changes.length > 0) {
    if (json) stderr.write(summary)
    printStaging(promotion)
    if (asks) await confirm(`Make ${total} in ${target.tenant}?`, 'the promotion')
    const planned = { ...request, plan: promotion.plan }
    if (isSubmission(options)) return await submitPlan('/promotions', planned, options)
    promotion = await post(send, planned, options)
  }
  const { text, changes, plan, unchanged } = promotion
  if (json) stdout.write(`${withReach(text, reach)}\n`)
  else if (changes.length === 0) output.write(`Nothing to do: ${target.tenant} already has the ${promotion.excludedCount > 0 || promotion.sealedCount > 0 ? 'other' : 'own'} values of ${sourceName} (${count(unchanged, 'key')}).\n`)
  else if (dryRun) stdout.write(`Nothing was written. To make exactly ${changes.length === 1 ? 'this change' : `these ${total}`}, replace --dry-run with: --plan ${plan}\n`)
  else {
    if (!stdout.isTTY) stdout.write(earlierStateLine(await revertCommand(call, target, promotion)))
    stdout.write(`Promoted ${total} to ${target.tenant}. ${undoHint(promotion.revision)}\n`)
  }
  const { previous, revision } = promotion
  await waitForConsumers(options, {
    tenant: target.tenant,
    collection: source.collection,
    previous,
    revision,
    ...unchanged > 0 && { listUnchanged: (place) => listPromoted(send, source, place, keys) },
  })
}

/** Lists the values of the target whose keys a promotion covers. */
async function listPromoted (
  send: StreamCall, source: ListedPlace, target: ListedPlace, keys: string[]
): Promise<ListedValue[]> {
  const listOwn = async (place: ListedPlace): Promise<ListedValue[]> => (
    (await listValues(send, place)).filter(({ isInChild, isTemporary }) => !isInChild && !isTemporary))
  const chosen = (await listOwn(source)).filter(({ key }) => keys.length === 0 || keys.includes(key))
  const names = new Set(chosen.map(({ collection, key }) => nameOf(collection, key)))
  return (await listOwn(target)).filter(({ collection, key }) => names.has(nameOf(collection, key)))
}

/** Returns the target tenant. The collection of the source need not exist in it. */
async function findTarget (call: Call, source: Place, name: string): Promise<Place> {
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

function describeKept (promotion: Promotion, { tenant }: Place): string {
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
async function describeChildren (call: Call, source: Place, target: Place): Promise<string> {
  if (source.collection !== undefined || target.tenant.startsWith(`${source.tenant}/`)) return ''
  const { names, hasMore } = await descendantsOf(call, source)
  return names.length === 0 ? '' : `${inLine(`Child tenants are not promoted: ${names.join(', ')}${hasMore ? ' and more' : ''}`)}\n`
}

async function descendantsOf (call: Call, { tenantId }: Place): Promise<{ names: string[], hasMore: boolean }> {
  const { tenants, next } = (await call<TenantPage>('GET', `/tenants?parent=${tenantId}&limit=${namesMax}`)).body
  return { names: tenants.map(({ name }) => name), hasMore: next !== null }
}

/** Returns the narrowest revert, because a revert also undoes the later changes of its place. */
async function revertCommand (call: Call, target: Place, { changes, previous }: Result): Promise<string[]> {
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
