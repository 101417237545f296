import { useEffect, useState } from 'preact/hooks'
import type { Revert as Plan } from '../../presentation/responses.ts'
import { instantsOf } from '../../lib/local-time.ts'
import { url } from '../api/call.ts'
import { roleOf, useCaller } from '../api/caller.ts'
import { dryRunOf, isSubmitted, type DryRun, type Send, type Submission } from '../api/submission.ts'
import type { Written } from '../api/written.ts'
import { ChangePlan, confirmPlan, PreviewFailure, readPlan, warningsOf } from './change-plan.tsx'
import { openSubmitted } from './submit.tsx'

interface Props {
  tenant: string
  collection?: string | undefined
  /** Name of the key */
  name?: string | undefined
  /** The revision to revert to. If it is undefined, the form asks for a time. */
  revision?: number
  onDone: (written: Written) => void
  onCancel: () => void
}

type Target = { revision: number } | { at: string }

/** Reverts a tenant, a collection or a key to an earlier revision, after a preview. */
export function Revert ({ tenant, collection, name, revision, onDone, onCancel }: Props) {
  const [plan, setPlan] = useState<Plan<string>>()
  const [error, setError] = useState<Error>()
  const [retry, setRetry] = useState<Submission>({})
  const [chosen, setChosen] = useState<Target | undefined>(revision === undefined ? undefined : { revision })
  const role = roleOf(useCaller(), tenant)
  const address = url`tenants/${tenant}/revert`
  const scope = { collection, key: name }
  const preview = (target: Target): Promise<void> => (
    readPlan<Plan<string>>(address, { ...scope, ...target, ...retry, ...dryRunOf(role) }).then(setPlan))
  useEffect(() => { if (chosen !== undefined) preview(chosen).catch(setError) }, [chosen, retry])

  if (plan !== undefined) {
    const target = { revision: plan.from }
    const confirm: Send = async (submission) => {
      const request = { ...scope, ...target, plan: plan.plan, ...submission }
      const result = await confirmPlan<Plan>(address, request, () => preview(target))
      if (submission.dryRun) return result as DryRun
      if (isSubmitted(result)) return openSubmitted(result)
      onDone({ text: `Reverted ${name ?? collection ?? tenant}`, tenant, previous: result.previous, revision: result.revision })
    }
    return (
      <ChangePlan
        label={`Revert to revision ${plan.from}`} role={role} changes={plan.changes} warnings={warningsOf(plan)}
        message={retry.message} onConfirm={confirm} onCancel={onCancel}
      />
    )
  }
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const time = String(new FormData(event.currentTarget as HTMLFormElement).get('time'))
    const instants = instantsOf(Date.parse(`${time}Z`))
    if (instants.length === 1) setChosen({ at: instants[0]!.toISOString() })
    else setError(new Error('A change of the clocks has skipped or repeated this time. Choose another time, or a change in the history.'))
  }
  return (
    <>
      <PreviewFailure error={error} message={retry.message} onRetry={setRetry} />
      <form class='panel plan' onSubmit={onSubmit}>
        {revision === undefined && <label>Time to revert to<input type='datetime-local' name='time' step='1' required /></label>}
        <div class='actions'>
          {revision === undefined && <button class='primary'>Preview</button>}
          <button type='button' onClick={onCancel}>Cancel</button>
        </div>
      </form>
    </>
  )
}
