import { useEffect, useState } from 'preact/hooks'
import type { Revert as Plan } from '../../model/api/responses.ts'
import { instantsOf } from '../../model/local-time.ts'
import { url } from '../api/call.ts'
import type { Written } from '../api/written.ts'
import { ChangePlan, postPlan, refreshWith, warningsOf } from './change-plan.tsx'
import { Failure } from './notice.tsx'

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

/** Reverts a tenant, a collection or a key to an earlier revision, after a preview. */
export function Revert ({ tenant, collection, name, revision, onDone, onCancel }: Props) {
  const [plan, setPlan] = useState<Plan<string>>()
  const [error, setError] = useState<Error>()
  const send = (body: object): Promise<Plan<string>> => postPlan(url`tenants/${tenant}/revert`, { collection, key: name, ...body })
  const preview = (target: { revision: number } | { at: string }): Promise<void> => (
    send({ ...target, dryRun: true }).then(setPlan))
  useEffect(() => { if (revision !== undefined) preview({ revision }).catch(setError) }, [])

  if (plan !== undefined) {
    const target = { revision: plan.from }
    const confirm = async (message: string): Promise<void> => {
      const { previous, revision: last } = await send({ ...target, plan: plan.plan, ...message !== '' && { message } })
        .catch(refreshWith(() => preview(target)))
      onDone({ text: `Reverted ${name ?? collection ?? tenant}`, tenant, previous, revision: last })
    }
    return <ChangePlan label={`Revert to revision ${plan.from}`} changes={plan.changes} warnings={warningsOf(plan)} onConfirm={confirm} onCancel={onCancel} />
  }
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const time = String(new FormData(event.currentTarget as HTMLFormElement).get('time'))
    const instants = instantsOf(Date.parse(`${time}Z`))
    if (instants.length === 1) preview({ at: instants[0]!.toISOString() }).catch(setError)
    else setError(new Error('A change of the clocks has skipped or repeated this time. Choose another time, or a change in the history.'))
  }
  return (
    <form class='panel plan' onSubmit={onSubmit}>
      <Failure error={error} />
      {revision === undefined && <label>Time to revert to<input type='datetime-local' name='time' step='1' required /></label>}
      <div class='actions'>
        {revision === undefined && <button class='primary'>Preview</button>}
        <button type='button' onClick={onCancel}>Cancel</button>
      </div>
    </form>
  )
}
