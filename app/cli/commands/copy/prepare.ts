import { ExplainedError } from '../../../../lib/explained-error.ts'
import { isDecimal, parentOf } from '../../../../model/names.ts'
import { callOf, nullIfRefused, type StreamCall } from '../../api/call.ts'
import { findTenant, throwMissing, unlessMissing } from '../../api/place.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { assertNoRefusedValues, checkValues } from '../../sealing/check-values.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import type { CheckedPlan } from '../../tree/describe-plan.ts'
import { deletionDoubt, ignoredWarnings, placeDoubt } from '../../tree/doubts.ts'
import { comparePending, listPending, type Pending } from './pending.ts'
import { planChanges } from '../../tree/plan.ts'
import { readFolder, type Folder, type LayoutOptions } from '../../tree/read-folder.ts'
import { expressionWarning } from '../../tree/spring-repository.ts'
import { readTree, Tree } from '../../tree/tree.ts'
import { assertFitsOneWrite } from '../../tree/write-limit.ts'

export interface PrepareOptions extends LayoutOptions {
  url: string
  plan?: string
  delete?: true
  force?: true
}

export interface Prepared {
  folder: Folder
  /** Includes the unmanaged parts, because they can inherit values. */
  current: Tree
  plan: CheckedPlan
  pending: Pending[]
}

/** Computes the changes that make a tenant equal to a folder, and rejects those that must not be sent. */
export async function prepare (
  send: StreamCall, path: string, tenant: string, options: PrepareOptions
): Promise<Prepared> {
  const explain = (error: NodeJS.ErrnoException): never => { throw explainPathFailure(error, error.path ?? path) }
  const prepared = await compare(send, tenant, options, (top) => readFolder(path, top, options).catch(explain))
  const { folder, plan } = prepared
  for (const warning of ignoredWarnings(folder)) printWarning(warning)
  const expressions = folder.isSpring ? expressionWarning(plan.changes) : null
  if (expressions !== null) printWarning(expressions)
  if (options.plan !== undefined && options.plan !== plan.id) {
    throw new ExplainedError('the folder would now make other changes than in the preview, so nothing was written. ' +
      'The files, the data or the arguments have changed. Preview it again.')
  }
  const doubt = options.force ? null : await placeDoubt(folder).catch(explain) ?? deletionDoubt(plan, folder)
  if (doubt !== null) throw new ExplainedError(`nothing was written, because ${doubt}. Check the folder and the tenant. To continue anyway, add --force.`)
  assertFitsOneWrite(plan.changes, folder)
  assertNoRefusedValues(plan.warnings)
  return prepared
}

/** Compares the same files with the current data. */
export async function prepareAgain (send: StreamCall, folder: Folder, options: PrepareOptions): Promise<Prepared> {
  return await compare(send, folder.top, options, async () => folder)
}

async function compare (
  send: StreamCall, tenant: string, options: PrepareOptions, folderFor: (top: string) => Promise<Folder>
): Promise<Prepared> {
  const listed = await listPending(send, tenant)
  const current = await unlessMissing(readTree(send, tenant)) ?? new Tree()
  if (current.size === 0 && isDecimal(tenant)) throwMissing(tenant)
  // `tenant` can be an id.
  const [top = tenant] = current.keys()
  const folder = await folderFor(top)
  const deletes = options.delete === true
  const parents = current.size === 0 ? await missingParents(send, top) : []
  const pending: Pending[] = []
  for (const each of listed) pending.push(await comparePending(send, each, folder, deletes))
  const plan = planChanges(folder.tree, folder.unmanaged.omitFrom(current), { deletes, parents })
  const warnings = plan.changes.length === 0 ? [] : await checkValues(options.url, plan.changes, [{ tenant: top }])
  return { folder, current, plan: { ...plan, warnings }, pending }
}

async function missingParents (send: StreamCall, tenant: string): Promise<string[]> {
  const parent = parentOf(tenant)
  if (parent === '') return []
  // A caller who cannot read the parent cannot create it either.
  const isMissing = await findTenant(callOf(send), parent).then((found) => found === null, nullIfRefused)
  return isMissing === true ? [...await missingParents(send, parent), parent] : []
}
