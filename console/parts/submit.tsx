/** The end of each form that changes data: it writes, proposes, or starts a rollout. */
import { useState } from 'preact/hooks'
import type { Staging, Submitted } from '../../presentation/responses.ts'
import { parseStages } from '../../presentation/stages.ts'
import { useCaller } from '../api/caller.ts'
import type { Send, Submission } from '../api/submission.ts'
import { takeFocus } from './focus.ts'
import { Forecast } from './forecast.tsx'
import { link } from './route.ts'
import { StagesField } from './stages-field.tsx'

/** The result of a dry run with stages */
interface Planned extends Staging {
  /** The content of the field for the stages */
  text: string
}

interface Props {
  /** Text of the button that writes directly */
  label: string
  /** If it is false, the form can only propose. */
  mayWrite: boolean
  /** The form suggests the rings of this tenant. */
  tenant: string
  /** From `useSubmit` */
  planned: Planned | undefined
  /** The first text of the message field */
  message?: string | undefined
  /** Offers only a preview for now. */
  needsPreview?: boolean
  isDisabled: boolean
  hasFocus?: boolean
  onCancel: () => void
}

/** The message, the stages and the buttons. `useSubmit` reads them. A rollout starts only after its plan is shown. */
export function Submit (props: Props) {
  const { label, mayWrite, tenant, planned, message, needsPreview, isDisabled, hasFocus, onCancel } = props
  // A proposal needs an author.
  const offersBoth = useCaller().identity !== null && mayWrite && !needsPreview
  const [stages, setStages] = useState('')
  const plan = planned?.text === stages && !needsPreview ? planned : undefined
  const rollout = plan === undefined ? ['plan', 'Plan rollout'] : ['write', 'Start rollout']
  const direct = ['', 'none'].includes(stages.trim()) ? ['write', label] : rollout
  const [firstAction, firstLabel] = mayWrite ? direct : ['propose', 'Propose']
  return (
    <div class='submit'>
      <div class='fields'>
        <label>Message (optional)<input name='message' defaultValue={message} placeholder='Reason for the change' autocomplete='off' /></label>
        <StagesField tenant={tenant} onChange={setStages} />
      </div>
      {plan?.forecast !== undefined && <Forecast forecast={plan.forecast} stages={plan.stages!} />}
      <div class='actions'>
        <button class='primary' value={firstAction} disabled={isDisabled} ref={hasFocus ? takeFocus : null}>
          {needsPreview ? 'Preview' : firstLabel}
        </button>
        {offersBoth && <button value='propose' disabled={isDisabled}>Propose</button>}
        <button type='button' onClick={onCancel}>Cancel</button>
        {!mayWrite && <span class='muted'>Nothing changes until a second person approves.</span>}
      </div>
    </div>
  )
}

/** Returns the handler for a form with `Submit`, and the state of its request. */
export function useSubmit (send: Send) {
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  const [planned, setPlanned] = useState<Planned>()
  const onSubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    if (isBusy) return
    setBusy(true)
    setError(undefined)
    try {
      const fields = new FormData(event.currentTarget as HTMLFormElement)
      const submission = submissionOf(fields, event.submitter?.getAttribute('value'))
      const response = await send(submission)
      if (submission.dryRun && response !== undefined) setPlanned({ ...response.staging, text: String(fields.get('stages')) })
    } catch (reason) {
      setError(reason as Error)
    }
    setBusy(false)
  }
  return { onSubmit, isBusy, error, planned }
}

/** @throws SyntaxError for invalid stages */
function submissionOf (fields: FormData, action: string | null | undefined): Submission {
  const message = String(fields.get('message') ?? '')
  const stages = String(fields.get('stages') ?? '').trim()
  return {
    ...message !== '' && { message },
    ...action === 'propose' && { propose: true },
    ...action === 'plan' && { dryRun: true },
    ...stages !== '' && { stages: parseStages(stages) },
  }
}

/** Leads to the page of a new proposal or rollout. */
export function openSubmitted ({ id, needsApproval }: Submitted): void {
  location.hash = link([needsApproval ? 'proposals' : 'rollouts', String(id)])
}
