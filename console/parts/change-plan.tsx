import { useMemo } from 'preact/hooks'
import { deletionsText, isDeletion, keysByCollection } from '../../presentation/differences.ts'
import type { Promotion, Submitted, Undo } from '../../presentation/responses.ts'
import { describeNotes } from '../../presentation/plan-notes.ts'
import { describeViolation } from '../../model/schema-violation.ts'
import { describeSkippedChecks } from '../../presentation/skipped-checks.ts'
import { ApiError, call } from '../api/call.ts'
import type { Role } from '../api/caller.ts'
import { placeOf, updateText } from '../api/change.ts'
import { countText, numberText } from '../../lib/amounts.ts'
import { parseExact } from '../api/exact.ts'
import { emergencyHeaders, sendPreview, type Send, type Submission } from '../api/submission.ts'
import { Details } from './details.tsx'
import { DiffView } from './diff-view.tsx'
import { Failure, Notice } from './notice.tsx'
import { Reach } from './reach.tsx'
import { targetsOf } from './restrictions.tsx'
import { Submit, useSubmit } from './submit.tsx'

/** A change that has not been made yet, with its values as JSON text. */
export type PlannedChange = Undo<string>['changes'][number] & Promotion<string>['changes'][number]

/** Sends the dry run of a revert, an undo or a promotion. */
export async function readPlan<Body extends Pick<Undo, 'changes'>> (address: string, request: object): Promise<Body> {
  const json = await (await sendPreview(request, (dryRun) => post(address, dryRun))).text()
  // The values in violations are not exact.
  return { ...JSON.parse(json) as Body, changes: parseExact<Body>(json).changes }
}

/**
 * Sends the request after a preview.
 *
 * @param preview makes a new preview if the plan is outdated
 * @throws OutdatedPlanError, ApiError
 */
export async function confirmPlan<Body> (
  address: string, request: object, preview: () => Promise<void>
): Promise<Body | Submitted> {
  try {
    return await (await post(address, request)).json() as Body | Submitted
  } catch (reason) {
    if (!(reason instanceof ApiError) || reason.code !== 'PLAN_OUTDATED') throw reason
    await preview()
    throw new OutdatedPlanError()
  }
}

function post (address: string, { emergency, ...fields }: Submission): Promise<Response> {
  return call(address, { method: 'POST', headers: emergencyHeaders(emergency), body: JSON.stringify(fields) })
}

/** Returns sentences about effects and limits that the changes do not show. */
export function warningsOf ({ violations = [], truncated, undone, ...notes }: Partial<Undo>): string[] {
  const warnings = describeNotes(notes)
  for (const violation of violations) warnings.push(`A restored value violates a schema: ${describeViolation(violation)}`)
  if (truncated) warnings.push('Not all restored values were checked against their schemas.')
  if (undone !== undefined && undone.events > 0) warnings.push(`The write has ${countText(undone.events, 'event')}, which no undo takes back.`)
  return warnings
}

/** Thrown by `onConfirm` after it has replaced the changes. */
export class OutdatedPlanError extends Error {
  constructor () {
    super('The data has changed since the preview. Check the new preview, then confirm again.')
  }
}

/** A validation hook can reject a preview only because of its message, so the user must be able to enter one. */
function isFromHook (error: Error | undefined): boolean {
  return error instanceof ApiError && error.code === 'WRITE_REJECTED'
}

interface PreviewFailureProps {
  error: Error | undefined
  message: string | undefined
  onRetry: (fields: Submission) => void
}

/** Shows why there is no preview, or nothing. */
export function PreviewFailure ({ error, message, onRetry }: PreviewFailureProps) {
  const { onSubmit } = useSubmit(onRetry)
  if (!isFromHook(error)) return <Failure error={error} />
  return (
    <form class='panel plan' onSubmit={onSubmit}>
      <Failure error={error} />
      <label>Message<input name='message' defaultValue={message} autocomplete='off' /></label>
      <div class='actions'><button class='primary'>Preview with this message</button></div>
    </form>
  )
}

interface Props {
  changes: readonly PlannedChange[]
  warnings?: readonly string[]
  /** Text of the button that makes the changes */
  label: string
  /** The highest role of the caller for these changes */
  role: Role
  /** The message that the preview was made with */
  message?: string | undefined
  /** The reason why the changes cannot be made */
  refusal?: Error | undefined
  /** The checks that the preview lacks, because the caller may not make the changes */
  skippedChecks?: readonly string[] | undefined
  /** True if the changes have values that the node must not see before the user confirms them */
  isPrivate?: boolean
  onConfirm: Send
  onCancel: () => void
}

/** The list becomes slow if it is longer. */
const shownMax = 200

/** A longer list shows differences only on demand. */
const openedMax = 10

/** Number of collections for which the preview says which tenants inherit the changes */
const reachesMax = 20

/** Shows changes before they are made or proposed. */
export function ChangePlan (props: Props) {
  const { changes, warnings = [], label, role, message, refusal, skippedChecks, isPrivate, onConfirm, onCancel } = props
  const { onSubmit, isBusy, error, planner } = useSubmit(onConfirm)
  const isPossible = changes.length > 0 && role !== 'read' && (refusal === undefined || isFromHook(refusal))
  const targets = useMemo(() => targetsOf(changes), [changes])
  const deletions = changes.filter(isDeletion)
  // The list is limited, and must not hide the deletions.
  const shown = [...deletions, ...changes.filter((change) => !isDeletion(change))].slice(0, shownMax)
  return (
    <form class='panel plan' aria-label={label} onSubmit={onSubmit}>
      {changes.length === 0
        ? <p>Nothing would change.</p>
        : <p><b>{countText(changes.length, 'change')}</b></p>}
      {deletions.length > 0 && <Notice kind='warning'><b>This deletes {deletionsText(deletions)}.</b></Notice>}
      {warnings.map((warning) => <Notice key={warning} kind='warning'>{warning}</Notice>)}
      {skippedChecks !== undefined && <Notice kind='warning'>{describeSkippedChecks(skippedChecks)}</Notice>}
      {shown.map((change) => (
        <Details key={`${change.type} ${placeOf(change)} ${updateText(change)}`} isOpen={changes.length <= openedMax} summary={<Summary change={change} />}>
          {change.key !== undefined && (
            <DiffView before={change.before ?? change.inherited} after={change.data ?? change.inherited} />
          )}
        </Details>
      ))}
      {changes.length > shownMax && <p class='muted'>and {numberText(changes.length - shownMax)} more</p>}
      {keysByCollection(changes).slice(0, reachesMax).map((place) => <Reach key={placeOf(place)} {...place} />)}
      <Failure error={isPossible ? error ?? refusal : refusal ?? error} />
      {isPossible
        ? (
          <Submit
            label={label} mayWrite={role === 'write'} targets={targets} planner={planner} content={changes} isPrivate={isPrivate}
            message={message} isDisabled={isBusy} onCancel={onCancel}
          />
          )
        : <div class='actions'><button type='button' onClick={onCancel}>Cancel</button></div>}
    </form>
  )
}

function Summary ({ change }: { change: PlannedChange }) {
  const { type, name, inheritedFrom } = change
  const rename = name === undefined ? undefined : `to ${name}`
  const inheritance = inheritedFrom === undefined ? undefined : `${type === 'put' ? 'overrides' : 'then inherits'} the value of ${inheritedFrom}`
  return <><span class={`badge ${type.split('-').at(-1)}`}>{type}</span> {placeOf(change)} <span class='source note'>{updateText(change) ?? rename ?? inheritance}</span></>
}
