import type { Import, Submitted } from '../../presentation/responses.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { StatedCommit } from '../../model/commit.ts'
import { jsonWith } from '../../model/json/raw-json.ts'
import { splitContent, type MarkChange } from '../../model/mark.ts'
import { describeViolation, type Violation, type Violations } from '../../model/schema-violation.ts'
import { isRejection, RejectedError, type StreamCall } from '../api/call.ts'
import { explainMissingRings, explainOldNode, lacksChangeType, lacksReverts, oldNodeTexts } from '../api/old-node.ts'
import { subjectOf } from './describe-plan.ts'
import { requestText, type PlannedChange } from './plan.ts'
import type { Folder } from './folder/read-folder.ts'
import { singleFileAdvice } from './write-limit.ts'
import { postWrite, type SubmitOptions } from '../api/post-write.ts'

type Sources = Pick<Folder, 'sources'>

interface SendOptions extends SubmitOptions {
  /** For the files and lines in errors. */
  folder: Sources
  dryRun: boolean
  message?: string | undefined
  commit?: StatedCommit | undefined
  mark?: MarkChange | undefined
  isRevert?: true
}

/** The response. `isRevert` says that the write has passed a freeze like an undo. */
export type Sent = (Import & { isRevert?: true }) | Submitted

/** Thrown if the node rejects a plan for a reason that another client can have caused since the comparison. */
export class OutdatedPlanError extends ExplainedError {
  readonly code = 'PLAN_OUTDATED'
}

/** Thrown if the node rejects the values of a plan. */
export class RefusedPlanError extends ExplainedError {}

/** A response lists up to 100 violations. */
const violationRequestsMax = 20

/** The caller handles these rejections. */
const passedCodes = [
  'STAGES_REQUIRED', 'TENANT_FROZEN', 'REVERT_REFUSED', 'ROLLOUT_CONFLICT', 'MARK_CHANGED', 'MARK_LIMIT_REACHED',
]

/**
 * Makes all changes in one atomic write, or asks whether the cluster would accept them.
 *
 * @throws ExplainedError
 */
export async function sendPlan (
  send: StreamCall, changes: PlannedChange[], options: SendOptions
): Promise<Sent> {
  try {
    return await post(send, changes, options)
  } catch (error) {
    if (isRejection(error, 'TENANT_FROZEN') && !(options.propose ?? options.isRevert)) {
      return await sendAsRevert(send, changes, options, error)
    }
    // Without `--git`, a caller that may write only a part of the tenant needs no mark.
    if (options.mark?.kind === 'folder' && isAboutMark(error)) return await sendPlan(send, changes, { ...options, mark: undefined })
    if (!(error instanceof RejectedError) || passedCodes.includes(error.code!)) throw error
    if (error.code !== 'SCHEMA_VIOLATED') {
      const explained = await explain(error, changes, options)
      throw [404, 409, 412].includes(error.problem.status!) ? new OutdatedPlanError(explained.message) : explained
    }
    const violations = await allViolations(send, changes, error.problem as Violations, options)
    throw await explainViolations(violations, options.folder)
  }
}

/** @throws the refusal of the freeze, unless the changes only take earlier writes back */
async function sendAsRevert (
  send: StreamCall, changes: PlannedChange[], options: SendOptions, refusal: Error
): Promise<Sent> {
  const { stages, rollout, ...direct } = options
  try {
    return { ...await sendPlan(send, changes, { ...direct, isRevert: true }) as Import, isRevert: true }
  } catch (error) {
    throw isRejection(error, 'REVERT_REFUSED') || lacksReverts(error) ? refusal : error
  }
}

function isAboutMark (error: unknown): boolean {
  if (!(error instanceof RejectedError)) return false
  const { status, code, pointer, field } = error.problem
  return status === 413 || code === 'MARK_LIMIT_REACHED' || (field ?? pointer ?? '').startsWith('/mark')
}

async function post (send: StreamCall, changes: PlannedChange[], options: SendOptions): Promise<Import | Submitted> {
  const { dryRun, message, commit, mark, isRevert } = options
  const fields = { message, dryRun, commit, mark: mark && splitContent(mark), isRevert }
  const content = jsonWith(fields, { changes: `[${changes.map(requestText).join()}]` })
  const text = await postWrite(send, '/imports', content, options)
    .catch(explainOldNode('atomic imports')).catch(explainMissingRings)
  return JSON.parse(text.toString()) as Import | Submitted
}

/** Finds the violations after a truncated list, with dry runs in which the listed keys do not exist. */
async function allViolations (
  send: StreamCall, changes: PlannedChange[], first: Violations, options: SendOptions
): Promise<Violations> {
  const violations = [...first.violations]
  let [last, rest] = [first, changes]
  for (let requests = 1; last.truncated && last.violations.length > 0 && requests < violationRequestsMax; requests++) {
    // The list can end in the middle of a value.
    const cut = idOf(last.violations.at(-1)!)
    const whole = last.violations.filter((violation) => idOf(violation) !== cut)
    if (whole.length === 0) break
    const listed = new Map(whole.map((violation) => [idOf(violation), violation]))
    const added = new Set(rest.filter(({ ifRevision }) => ifRevision === 0).map(idOf))
    const deletions = [...listed].filter(([id]) => !added.has(id))
      .map(([, { tenant, collection, key }]): PlannedChange => ({ type: 'delete', tenant, collection, key }))
    rest = [...deletions, ...rest.filter((change) => !listed.has(idOf(change)))]
    const error = await post(send, rest, { ...options, mark: undefined, dryRun: true }).catch((error: unknown) => error)
    if (!(error instanceof RejectedError) || error.code !== 'SCHEMA_VIOLATED') break
    last = error.problem as Violations
    violations.push(...last.violations)
  }
  const unique = new Map(violations.map((violation) => [JSON.stringify(violation), violation]))
  return { violations: [...unique.values()], truncated: last.truncated === true }
}

function idOf ({ tenant, collection, key }: PlannedChange | Violation): string {
  return JSON.stringify([tenant, collection, key])
}

async function explainViolations ({ violations, truncated }: Violations, { sources }: Sources): Promise<Error> {
  const lines = await Promise.all(violations.map(async (violation) => {
    const { tenant, collection, key, pointer, pattern, from } = violation
    const file = sources.get(tenant)?.files.get(collection)
    const steps = pointer.split('/').slice(1).map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
    const place = file?.members.has(key) ? await file.placeOf(key, ...steps) : 'only in the cluster'
    return escapeLine(`${place}: ${describeViolation(violation)}; schema ${JSON.stringify(pattern)} of ${from}`)
  }))
  if (truncated) lines.push('There may be more violations.')
  return new RefusedPlanError(`nothing was written, because values violate their schemas:\n${lines.join('\n')}`)
}

async function explain (error: RejectedError, changes: PlannedChange[], { folder }: SendOptions): Promise<Error> {
  const { status, code, pointer, field } = error.problem
  const [, index] = /^\/changes\/(\d+)/.exec(field ?? pointer ?? '') ?? []
  if (index === undefined) {
    if (status !== 413 || code === 'PROPOSAL_TOO_LARGE') return error
    return new ExplainedError('nothing was written, because the node or a proxy rejects a request of this size. ' +
      `Apply subfolders one by one.\n${singleFileAdvice}`)
  }
  const change = changes[Number(index)]!
  if (lacksChangeType(error, change)) return new ExplainedError(oldNodeTexts.changeTypes)
  const reason = code === 'PRECONDITION_FAILED'
    ? 'another client has changed this key. Run the command again to compare it again.'
    : error.message.replace(' Nothing was written.', '')
  return new RefusedPlanError(`nothing was written.\n${escapeLine(`${await placeOf(change, folder)}${subjectOf(change)}`)}: ${reason}`)
}

/** Returns the start of a message, which is empty for a deletion. */
async function placeOf (change: PlannedChange, { sources }: Sources): Promise<string> {
  const { type, tenant, collection, key, pattern, schema } = change
  const source = sources.get(tenant)
  if (type === 'put') return `${await source!.files.get(collection!)!.placeOf(key!)}: `
  return schema == null ? '' : `${await source!.settings!.placeOf('schemas', collection!, pattern!)}: `
}
