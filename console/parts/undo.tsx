import { useEffect, useState } from 'preact/hooks'
import { describeNewState, type UndoAdvice } from '../../model/plan-note.ts'
import type { Undo as Plan } from '../../presentation/responses.ts'
import { countText } from '../../lib/amounts.ts'
import { url, type ApiError } from '../api/call.ts'
import type { Role } from '../api/caller.ts'
import { dryRunOf, isSubmitted, type DryRun, type Send, type Submission } from '../api/submission.ts'
import { ChangePlan, confirmPlan, PreviewFailure, readPlan, warningsOf } from './change-plan.tsx'
import { openSubmitted } from './submit.tsx'

interface Props {
  /** Any revision of the write */
  revision: number
  /** Gets the revision of the first key that the undo has changed, or else its last revision. */
  onDone: (revision: number) => void
  onCancel: () => void
}

/** Takes back one write, or the part of it that the caller may write, after a preview. */
export function Undo ({ revision, onDone, onCancel }: Props) {
  const [plan, setPlan] = useState<Plan<string> & { role: Role }>()
  const [error, setError] = useState<Error>()
  const [retry, setRetry] = useState<Submission>({})
  const [tenant, setTenant] = useState<string>()
  const [parts, setParts] = useState<string[]>([])
  const address = url`changes/${revision}/undo`
  const previewAs = async (role: Role): Promise<void> => {
    setPlan({ ...await readPlan<Plan<string>>(address, { tenant, ...retry, ...dryRunOf(role) }), role })
  }
  // The undo of an approved proposal needs no `write`, so only the node knows whether a second person is necessary.
  const preview = (): Promise<void> => previewAs('write').catch((reason: ApiError) => {
    if (reason.code !== 'FORBIDDEN') throw reason
    const offered = (reason.facts.undo as UndoAdvice | undefined)?.parts
    if (offered !== undefined) setParts(offered)
    return previewAs('propose')
  })
  useEffect(() => { preview().catch(setError) }, [retry, tenant])
  const choose = (part: string): void => {
    setPlan(undefined)
    setError(undefined)
    setTenant(part)
  }
  const offers = parts.filter((part) => part !== tenant).map((part) => (
    <button key={part} onClick={() => choose(part)}>Undo only the part in {part}</button>
  ))
  if (plan === undefined) {
    return (
      <div class='panel plan'>
        <PreviewFailure error={error} message={retry.message} onRetry={setRetry} />
        <div class='actions'>{offers}<button onClick={onCancel}>Cancel</button></div>
      </div>
    )
  }
  const confirm: Send = async (submission) => {
    const result = await confirmPlan<Plan>(address, { tenant, plan: plan.plan, ...submission }, preview)
    if (submission.dryRun) return result as DryRun
    if (isSubmitted(result)) return openSubmitted(result)
    const firstKey = result.changes.findIndex(({ key }) => key !== undefined)
    onDone(firstKey === -1 ? result.revision : result.previous + 1 + firstKey)
  }
  const { isPart, tenants } = plan.undone
  const warnings = [
    ...isPart ? [`This undoes only the part in ${tenant}. The write has also changed other tenants, which stay as they are.`] : [],
    ...tenants.length > 1 ? [`The write has changed ${countText(tenants.length, 'tenant')}${isPart ? ' there' : ''}.`] : [],
    ...plan.newState === undefined ? [] : [describeNewState(plan.newState)],
    ...warningsOf(plan),
  ]
  return (
    <>
      <ChangePlan
        label={isPart ? 'Undo this part' : 'Undo the write'} role={plan.role} changes={plan.changes} warnings={warnings}
        message={retry.message} onConfirm={confirm} onCancel={onCancel}
      />
      {offers.length > 0 && <div class='actions'>{offers}</div>}
    </>
  )
}
