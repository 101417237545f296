import { useEffect, useState } from 'preact/hooks'
import type { Undo as Plan } from '../../presentation/responses.ts'
import { url, type ApiError } from '../api/call.ts'
import type { Role } from '../api/caller.ts'
import { dryRunOf, isSubmitted, type DryRun, type Send, type Submission } from '../api/submission.ts'
import { ChangePlan, confirmPlan, PreviewFailure, readPlan, warningsOf } from './change-plan.tsx'
import { openSubmitted } from './submit.tsx'

interface Props {
  /** Any revision of the write */
  revision: number
  /** Gets the last revision of the undo. */
  onDone: (revision: number) => void
  onCancel: () => void
}

/** Takes back one write, after a preview. */
export function Undo ({ revision, onDone, onCancel }: Props) {
  const [plan, setPlan] = useState<Plan<string> & { role: Role }>()
  const [error, setError] = useState<Error>()
  const [retry, setRetry] = useState<Submission>({})
  const address = url`changes/${revision}/undo`
  const previewAs = async (role: Role): Promise<void> => {
    setPlan({ ...await readPlan<Plan<string>>(address, { ...retry, ...dryRunOf(role) }), role })
  }
  // The undo of an approved proposal needs no `write`, so only the node knows whether a second person is necessary.
  const preview = (): Promise<void> => previewAs('write').catch((reason: ApiError) => {
    if (reason.code !== 'FORBIDDEN') throw reason
    return previewAs('propose')
  })
  useEffect(() => { preview().catch(setError) }, [retry])
  if (plan === undefined) {
    return (
      <div class='panel plan'>
        <PreviewFailure error={error} message={retry.message} onRetry={setRetry} />
        <div class='actions'><button onClick={onCancel}>Cancel</button></div>
      </div>
    )
  }
  const confirm: Send = async (submission) => {
    const result = await confirmPlan<Plan>(address, { plan: plan.plan, ...submission }, preview)
    if (submission.dryRun) return result as DryRun
    if (isSubmitted(result)) return openSubmitted(result)
    onDone(result.revision)
  }
  return (
    <ChangePlan
      label='Undo the write' role={plan.role} changes={plan.changes} warnings={warningsOf(plan)}
      message={retry.message} onConfirm={confirm} onCancel={onCancel}
    />
  )
}
