import { emptyState } from '../../../formats/mark/state.ts'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isDecimal, isWithin, parentOf } from '../../../model/names.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import type { ProposalSummary } from '../../../presentation/responses.ts'
import { callOf, nullIfRefused, type StreamCall } from '../../api/call.ts'
import type { Change } from '../../api/change.ts'
import type { SubmitOptions } from '../../api/post-write.ts'
import { findTenant, throwMissing, unlessMissing } from '../../api/subtree.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { assertNoRefusedValues, checkValues } from '../../sealing/check-values.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { readCheckout, uncommittedDoubt, type Checkout } from '../../tree/git/checkout.ts'
import { shortId } from '../../tree/git/commit-order.ts'
import { subjectOf } from '../../tree/describe-plan.ts'
import { assertNestable } from '../../tree/folder/assert-nestable.ts'
import { findDroppedFields } from '../../tree/dropped-fields.ts'
import { deletionDoubt, ignoredWarnings, placeDoubt } from '../../tree/folder/doubts.ts'
import type { StoredMark } from '../../tree/git/mark.ts'
import { entriesOfGoneTenant, isNamed, Merge } from '../../tree/git/merge.ts'
import { addAuthors, assertNoConflicts } from './held.ts'
import { fetchMark, markingOf, type MarkOptions } from './marking.ts'
import { deferBlocked, deferObstacles } from './partial.ts'
import type { Prepared, Source } from './prepared.ts'
import { readTakenBack } from './read-taken-back.ts'
import { comparePending, listPending, type Pending } from './pending.ts'
import { deferredChangesOf, isRemoval, planChanges, type HeldChange, type PlannedChange } from '../../tree/plan.ts'
import { readFolder, type Folder, type LayoutOptions } from '../../tree/folder/read-folder.ts'
import { expressionWarning } from '../../tree/spring/spring-repository.ts'
import { readTree, Tree } from '../../tree/tree.ts'
import { assertFitsOneWrite } from '../../tree/write-limit.ts'

export interface PrepareOptions extends LayoutOptions, MarkOptions, SubmitOptions {
  url: string
  plan?: string
  delete?: true
  force?: true
  partial?: true
}

interface ClusterState {
  stored: StoredMark | null
  listed: ProposalSummary[]
  current: Tree
}

/** Computes the changes that make a tenant equal to a folder, and rejects those that must not be sent. */
export async function prepare (
  send: StreamCall, path: string, tenant: string, options: PrepareOptions
): Promise<Prepared> {
  const prepared = await compare(send, tenant, options, async (top) => {
    const folder = await readFolder(path, top, options).catch(explainFailureIn(path))
    return { folder, checkout: options.git ? checkoutOf(folder, options) : null }
  })
  await checkPrepared(prepared, options)
  return prepared
}

/** Prints the warnings about a plan, and rejects a plan that must not be sent. */
export async function checkPrepared (prepared: Prepared, options: PrepareOptions): Promise<void> {
  const { folder, plan } = prepared
  printReplaced(prepared)
  const wanted = [...plan.changes, ...plan.blocked, ...deferredChangesOf(plan)]
  for (const name of options.overwrite ?? []) {
    if (!wanted.some((change) => isNamed(change, name))) printWarning(`--overwrite ${name} matches no change.`)
  }
  for (const warning of ignoredWarnings(folder)) printWarning(warning)
  const expressions = folder.isSpring ? expressionWarning(plan.changes) : null
  if (expressions !== null) printWarning(expressions)
  if (options.plan !== undefined && options.plan !== plan.id) {
    throw new ExplainedError('the folder would now make other changes than in the preview, so nothing was written. ' +
      'The files, the data or the arguments have changed. Preview it again.')
  }
  const doubt = options.force
    ? null
    : await placeDoubt(folder).catch(explainFailureIn(folder.path)) ?? deletionDoubt(plan, folder)
  if (doubt !== null) throw new ExplainedError(`nothing was written, because ${doubt}. Check the folder and the tenant. To continue anyway, add --force.`)
  assertFitsOneWrite(plan.changes, folder)
  assertNoRefusedValues(plan.warnings)
  if (!options.check) assertNestable(plan, folder)
}

function explainFailureIn (path: string): (error: NodeJS.ErrnoException) => never {
  return (error) => { throw explainPathFailure(error, error.path ?? path) }
}

/** Compares the same files with the current data. */
export async function prepareAgain (send: StreamCall, source: Source, options: PrepareOptions): Promise<Prepared> {
  return await compare(send, source.folder.top, options, async () => source)
}

/** @throws ExplainedError unless the folder is that of a commit, or the command writes nothing */
function checkoutOf (folder: Folder, { overwrite = [], dryRun, check }: PrepareOptions): Checkout {
  const outside = overwrite.find((name) => !isWithin(name, folder.top))
  if (outside !== undefined) throw new ExplainedError(escapeLine(`--overwrite ${outside} is not in ${folder.top}. Give the full name, as the plan prints it.`), 2)
  const checkout = readCheckout(folder.path)
  const doubt = uncommittedDoubt(folder)
  if (doubt === null) return checkout
  if (!(dryRun ?? check)) throw new ExplainedError(`nothing was written, because ${doubt}. Commit the files, or remove --git.`)
  printWarning(doubt)
  return checkout
}

/** Warns if the folder wins against changes that it may not have seen. */
function printReplaced ({ checkout, marking, merge, plan }: Prepared): void {
  const namesOf = (changes: PlannedChange[]): string => escapeLine(shortList(changes.map(subjectOf)))
  const replaced = checkout === null
    ? merge.hold(plan.changes, new Set()).filter(({ change, reason }) => reason !== 'unseen' || !isRemoval(change)).map(({ change }) => change)
    : plan.changes.filter((change) => marking!.entries === null && (change.before !== undefined || isRemoval(change)))
  if (replaced.length === 0) return
  printWarning(checkout === null
    ? `the folder wins against what was undone, aborted or changed since the last apply: ${namesOf(replaced)}. To keep such changes, add --git.`
    : `this tenant has no mark of an earlier commit, so the folder wins in ${namesOf(replaced)}.`)
}

/**
 * Reads again if another job has replaced the mark in between. Beside the earlier mark, its write would look like a
 * change that Git has not seen.
 */
async function readCluster (send: StreamCall, tenant: string, options: PrepareOptions): Promise<ClusterState> {
  let stored = await fetchMark(callOf(send), tenant, options)
  for (;;) {
    const listed = await listPending(send, tenant)
    const current = await unlessMissing(readTree(send, tenant)) ?? new Tree()
    const latest = stored && await fetchMark(callOf(send), tenant, options)
    if (latest?.version === stored?.version) return { stored, listed, current }
    stored = latest
  }
}

async function compare (
  send: StreamCall, tenant: string, options: PrepareOptions, sourceFor: (top: string) => Promise<Source>
): Promise<Prepared> {
  const { stored, listed, current } = await readCluster(send, tenant, options)
  if (current.size === 0 && isDecimal(tenant)) throwMissing(tenant)
  // `tenant` can be an id.
  const [top = tenant] = current.keys()
  const { folder, checkout } = await sourceFor(top)
  const isGone = current.size === 0 && stored?.content === ''
  const marking = stored && markingOf(isGone ? { ...stored, content: null } : stored, top, checkout, options)
  const state = isGone ? { ...emptyState(), entries: entriesOfGoneTenant(folder) } : marking ?? emptyState()
  const merge = new Merge(folder, current, state, shortId(checkout?.id ?? ''), options.overwrite ?? [])
  const deletes = options.delete === true
  const parents = current.size === 0 ? await missingParents(send, top) : []
  const pending: Pending[] = []
  // With a mark, a commit that removes a key contradicts its rollout, also without `--delete`.
  const hasMark = checkout !== null && marking!.entries !== null
  for (const each of listed) {
    const isLeftAlone = (change: Change): boolean => hasMark && each.state !== 'open' && merge.isUnchangedInFolder(change)
    pending.push(await comparePending(send, each, folder, deletes || (hasMark && each.state !== 'open'), isLeftAlone))
  }
  const hold = checkout === null ? undefined : await holdOf(send, merge, pending)
  const plan = planChanges(folder.tree, folder.unmanaged.omitFrom(current), { deletes, parents, hold })
  await addAuthors(callOf(send), plan.held)
  // A deleted tenant has no other part to write, and its hidden mark must stay for an undo.
  if (!options.check && (!options.partial || isGone)) assertNoConflicts(plan.held)
  const warnings = plan.changes.length === 0 ? [] : await checkValues(options.url, plan.changes, [{ tenant: top }])
  warnings.push(...await findDroppedFields(send, top, plan.changes, current))
  const prepared = { folder, checkout, marking, merge, current, plan: { ...plan, warnings }, pending }
  if (options.partial) return await deferObstacles(send, prepared, options)
  return checkout === null || options.check ? prepared : deferBlocked(prepared)
}

/** Returns the function that selects the changes which `--git` leaves out. */
async function holdOf (
  send: StreamCall, merge: Merge, pending: Pending[]
): Promise<(changes: PlannedChange[]) => HeldChange[]> {
  // A change of such a key stays in the plan, which joins, awaits or aborts the rollout.
  const rolling = new Set(pending.filter(isRolling).flatMap(({ touched }) => [...touched]))
  const takenBack = merge.state.entries === null ? new Map() : await readTakenBack(send, merge, rolling)
  return (changes) => {
    merge.decide(changes, takenBack)
    return merge.hold(changes, rolling)
  }
}

async function missingParents (send: StreamCall, tenant: string): Promise<string[]> {
  const parent = parentOf(tenant)
  if (parent === '') return []
  // A caller who cannot read the parent cannot create it either.
  const isMissing = await findTenant(callOf(send), parent).then((found) => found === null, nullIfRefused)
  return isMissing === true ? [...await missingParents(send, parent), parent] : []
}
