import { useEffect, useState } from 'preact/hooks'
import type { Undo as Plan } from '../../model/api/responses.ts'
import { url } from '../api/call.ts'
import { ChangePlan, postPlan, refreshWith, warningsOf } from './change-plan.tsx'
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
  const [plan, setPlan] = useState<Plan<string>>()
  const [error, setError] = useState<Error>()
  const send = (body: object): Promise<Plan<string>> => postPlan(url`changes/${revision}/undo`, body)
  const preview = (): Promise<void> => send({ dryRun: true }).then(setPlan)
  useEffect(() => { preview().catch(setError) }, [])
  if (plan === undefined) {
    return (
      <div class='panel plan'>
        <Failure error={error} />
        <div class='actions'><button onClick={onCancel}>Cancel</button></div>
      </div>
    )
  }
  const confirm = async (message: string): Promise<void> => {
    const undo = await send({ plan: plan.plan, ...message !== '' && { message } }).catch(refreshWith(preview))
    onDone(undo.revision)
  }
  return <ChangePlan label='Undo the write' changes={plan.changes} warnings={warningsOf(plan)} onConfirm={confirm} onCancel={onCancel} />
}
