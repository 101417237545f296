import { useEffect, useState } from 'preact/hooks'
import { ApiError, call, url } from '../api.ts'
import { ChangePlan, OutdatedPlanError, parsePlan, type Plan } from './change-plan.tsx'
import { Failure } from './notice.tsx'

interface Props {
  /** Any revision of the write */
  revision: number
  /** Gets the last revision of the undo. */
  onDone: (revision: number) => void
  onCancel: () => void
}

/** Takes back one write, after a preview. */
export function Undo ({ revision, onDone, onCancel }: Props) {
  const [plan, setPlan] = useState<Plan>()
  const [error, setError] = useState<Error>()
  const send = async (body: object): Promise<Plan> => (
    parsePlan(await (await call(url`changes/${revision}/undo`, { method: 'POST', body: JSON.stringify(body) })).text()))
  useEffect(() => { send({ dryRun: true }).then(setPlan, setError) }, [])
  if (plan === undefined) {
    return (
      <div class='panel plan'>
        <Failure error={error} />
        <div class='actions'><button onClick={onCancel}>Cancel</button></div>
      </div>
    )
  }
  const confirm = async (message: string): Promise<void> => {
    try {
      onDone((await send({ plan: plan.id, ...message !== '' && { message } })).revision)
    } catch (reason) {
      if (!(reason instanceof ApiError) || reason.code !== 'PLAN_OUTDATED') throw reason
      setPlan(await send({ dryRun: true }))
      throw new OutdatedPlanError()
    }
  }
  return <ChangePlan label='Undo the write' changes={plan.changes} warnings={plan.warnings} onConfirm={confirm} onCancel={onCancel} />
}
