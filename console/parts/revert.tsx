import { useEffect, useState } from 'preact/hooks'
import { instantsOf } from '../../model/local-time.ts'
import { ApiError, call, url } from '../api.ts'
import type { Written } from '../written.ts'
import { ChangePlan, OutdatedPlanError, parsePlan, type Plan } from './change-plan.tsx'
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
  const [plan, setPlan] = useState<Plan>()
  const [error, setError] = useState<Error>()
  const send = async (body: object): Promise<Plan> => {
    const response = await call(url`tenants/${tenant}/revert`, { method: 'POST', body: JSON.stringify({ collection, key: name, ...body }) })
    return parsePlan(await response.text())
  }
  const preview = (target: { revision: number } | { at: string }): void => {
    send({ ...target, dryRun: true }).then(setPlan, setError)
  }
  useEffect(() => { if (revision !== undefined) preview({ revision }) }, [])
  if (plan !== undefined) {
    return (
      <ChangePlan
        label={`Revert to revision ${plan.from}`} changes={plan.changes} warnings={plan.warnings} onCancel={onCancel}
        onConfirm={async (message) => {
          try {
            const { previous, revision: last } = await send({ revision: plan.from, plan: plan.id, ...(message === '' ? {} : { message }) })
            onDone({ text: `Reverted ${name ?? collection ?? tenant}`, tenant, previous, revision: last })
          } catch (reason) {
            if (!(reason instanceof ApiError) || reason.code !== 'PLAN_OUTDATED') throw reason
            setPlan(await send({ revision: plan.from, dryRun: true }))
            throw new OutdatedPlanError()
          }
        }}
      />
    )
  }
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const time = String(new FormData(event.currentTarget as HTMLFormElement).get('time'))
    const instants = instantsOf(Date.parse(`${time}Z`))
    if (instants.length === 1) preview({ at: instants[0]!.toISOString() })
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
