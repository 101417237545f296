/** The end of each form that changes data: it writes, proposes, or starts a rollout. */
import { useState } from 'preact/hooks'
import type { Submitted } from '../../presentation/responses.ts'
import { parseStages } from '../../presentation/stages.ts'
import { useCaller } from '../api/caller.ts'
import type { Submission } from '../api/submission.ts'
import { takeFocus } from './focus.ts'
import { link } from './route.ts'
import { StagesField } from './stages-field.tsx'

interface Props {
  /** Text of the button that writes directly */
  label: string
  /** If it is false, the form can only propose. */
  mayWrite: boolean
  /** The tenant whose rings can test the change. Rings cannot test a deletion. */
  stagedTenant?: string | undefined
  /** The first text of the message field */
  message?: string | undefined
  /** Offers only a preview for now. */
  needsPreview?: boolean
  isDisabled: boolean
  hasFocus?: boolean
  onCancel: () => void
}

/** The message, the stages and the buttons. `useSubmit` reads them. */
export function Submit (props: Props) {
  const { label, mayWrite, stagedTenant, message, needsPreview, isDisabled, hasFocus, onCancel } = props
  // A proposal needs an author.
  const offersBoth = useCaller().identity !== null && mayWrite && !needsPreview
  const [stages, setStages] = useState('')
  const directLabel = ['', 'none'].includes(stages.trim()) ? label : 'Start rollout'
  const firstLabel = mayWrite ? directLabel : 'Propose'
  return (
    <div class='submit'>
      <div class='fields'>
        <label>Message (optional)<input name='message' defaultValue={message} placeholder='Reason for the change' autocomplete='off' /></label>
        {stagedTenant !== undefined && <StagesField tenant={stagedTenant} onChange={setStages} />}
      </div>
      <div class='actions'>
        <button class='primary' value={mayWrite ? 'write' : 'propose'} disabled={isDisabled} ref={hasFocus ? takeFocus : null}>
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
export function useSubmit (send: (submission: Submission) => Promise<void> | void) {
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  const onSubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    if (isBusy) return
    setBusy(true)
    setError(undefined)
    try {
      await send(submissionOf(event))
    } catch (reason) {
      setError(reason as Error)
    }
    setBusy(false)
  }
  return { onSubmit, isBusy, error }
}

/** @throws SyntaxError for invalid stages */
function submissionOf ({ currentTarget, submitter }: SubmitEvent): Submission {
  const fields = new FormData(currentTarget as HTMLFormElement)
  const message = String(fields.get('message') ?? '')
  const stages = String(fields.get('stages') ?? '').trim()
  return {
    ...message !== '' && { message },
    ...submitter?.getAttribute('value') === 'propose' && { propose: true },
    ...stages !== '' && { stages: parseStages(stages) },
  }
}

/** Leads to the page of a new proposal or rollout. */
export function openSubmitted ({ id, needsApproval }: Submitted): void {
  location.hash = link([needsApproval ? 'proposals' : 'rollouts', String(id)])
}
