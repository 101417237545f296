/** The end of each form that changes data: it writes, proposes, or starts a rollout. */
import { useContext, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Staging, Submitted } from '../../presentation/responses.ts'
import type { Signal } from '../../model/requests.ts'
import { parseStages } from '../../model/stage-notation.ts'
import { ApiError } from '../api/call.ts'
import { useCaller } from '../api/caller.ts'
import { useProtections } from '../api/protections.ts'
import { isRestricted, sendOrStage, type Send, type Submission } from '../api/submission.ts'
import { EmergencyChoice } from './emergency-choice.tsx'
import { ExpectChoice } from './expect-choice.tsx'
import { takeFocus } from './focus.ts'
import { Forecast } from './forecast.tsx'
import { FreezeNotice, PageFreezes, ProtectionNotice, useRestrictions, type Target } from './restrictions.tsx'
import { link } from './route.ts'
import { StagesField } from './stages-field.tsx'

/** Connects `useSubmit` with `Submit` for dry runs. */
interface Planner {
  /** The result of the last dry run. `text` was in the field for the stages. */
  planned: Staging & { text: string } | undefined
  /** True if a freeze has refused the last dry run. */
  isFrozen: boolean
  /** Makes a dry run with the stages of the protections. Its error omits a freeze, which the form already shows. */
  plan: () => Promise<void>
  forget: () => void
}

interface Props {
  /** Text of the button that writes directly */
  label: string
  /** If it is false, the form can only propose. */
  mayWrite: boolean
  /** The places that the write changes. The form suggests the rings of the first one. */
  targets: Target[]
  /** From `useSubmit` */
  planner: Planner
  /** The values to write. A plan ends when they change. */
  content?: unknown
  /** If it is true, the values leave the browser only after a click. */
  isPrivate?: boolean | undefined
  /** The first text of the message field */
  message?: string | undefined
  /** Offers only a preview for now. */
  needsPreview?: boolean
  isDisabled: boolean
  hasFocus?: boolean
  onCancel: () => void
}

/**
 * The restrictions, the message, the stages and the buttons. `useSubmit` reads them. A rollout with the user's own
 * stages starts only after its plan is shown.
 */
export function Submit (props: Props) {
  const { label, mayWrite, targets, planner, content, isPrivate, message, needsPreview, isDisabled, hasFocus } = props
  const hasIdentity = useCaller().identity !== null
  const { protections, freezes, isCertain } = useRestrictions(targets)
  const shownAbove = useContext(PageFreezes)
  const [stages, setStages] = useState('')
  const [wantsEmergency, setWantsEmergency] = useState(false)
  const offersEmergency = mayWrite && protections.length + freezes.length > 0
  const isEmergency = offersEmergency && wantsEmergency
  const isProtected = protections.length > 0 && stages.trim() === ''
  const plansItself = isProtected && mayWrite && !isPrivate
  const [isPlanning, setPlanning] = useState(false)
  useLayoutEffect(() => {
    planner.forget()
    setPlanning(plansItself)
    if (plansItself) void planner.plan().then(() => setPlanning(false))
  }, [content, plansItself, JSON.stringify([protections, freezes])])

  const plan = planner.planned?.text === stages.trim() && !needsPreview && !isEmergency ? planner.planned : undefined
  const firstButton = (): [action: string, text: string] => {
    if (!mayWrite) return ['propose', 'Propose']
    if (isEmergency) return ['write', `${label} as an emergency`]
    if (!['', 'none'].includes(stages.trim())) return plan === undefined ? ['plan', 'Plan rollout'] : ['write', 'Start rollout']
    // The node lets some writes pass a protection, such as an undo.
    const isStaged = isProtected && (plan === undefined ? !isPlanning : plan.stages !== undefined)
    if (!isStaged) return ['write', label]
    return ['rollout', plan === undefined && !isCertain ? `${label} or start rollout` : 'Start rollout']
  }
  const [action, text] = firstButton()
  const offersMore = mayWrite && !needsPreview && !isEmergency
  // A proposal can get the default stages of its tenant.
  const canRollOut = !isEmergency && (!mayWrite || protections.length > 0 || stages.trim() !== '')
  const isRefused = planner.isFrozen && offersMore
  return (
    <div class='submit'>
      <FreezeNotice freezes={freezes.filter(({ tenant }) => !shownAbove.some((shown) => shown.tenant === tenant))} />
      <ProtectionNotice protections={protections}>{protectionText(mayWrite, isEmergency, plan)}</ProtectionNotice>
      <div class='fields'>
        <label>Message (optional)<input name='message' defaultValue={message} placeholder='Reason for the change' autocomplete='off' /></label>
        <div hidden={isEmergency}>
          <StagesField tenant={targets[0]!.tenant} isProtected={protections.length > 0} onChange={setStages} />
        </div>
      </div>
      {plan?.forecast !== undefined && <Forecast forecast={plan.forecast} stages={plan.stages!} />}
      {canRollOut && <ExpectChoice />}
      {offersEmergency && <EmergencyChoice isOn={isEmergency} onChange={setWantsEmergency} />}
      <div class='actions'>
        <button class='primary' value={action} disabled={isDisabled || isRefused} ref={hasFocus ? takeFocus : null} formNoValidate={needsPreview}>
          {needsPreview ? 'Preview' : text}
        </button>
        {offersMore && action === 'rollout' && plan === undefined && <button value='plan' disabled={isDisabled || isRefused}>Plan rollout</button>}
        {/* A proposal needs an author. */}
        {offersMore && hasIdentity && <button value='propose' disabled={isDisabled}>Propose</button>}
        <button type='button' onClick={props.onCancel}>Cancel</button>
        {isRefused && <span class='muted' role='status'>During the freeze, this change needs an emergency write.</span>}
        {!mayWrite && <span class='muted'>Nothing changes until a second person approves.</span>}
      </div>
    </div>
  )
}

function protectionText (mayWrite: boolean, isEmergency: boolean, plan: Staging | undefined): string {
  if (!mayWrite) return 'The approval starts a rollout.'
  if (isEmergency) return 'An emergency write skips the stages.'
  const trial = 'A few instances try the change first, and it is taken back if they fail.'
  if (plan === undefined) return `A change of its values only starts a rollout. ${trial}`
  return plan.stages === undefined ? 'This write needs no stages, so it takes effect at once.' : `This change only starts a rollout. ${trial}`
}

/** Returns the handler for a form with `Submit`, and the state of its request. */
export function useSubmit (send: Send) {
  const { reload } = useProtections()
  const [error, setError] = useState<Error>()
  const [isBusy, setBusy] = useState(false)
  const [planned, setPlanned] = useState<Planner['planned']>()
  const [isFrozen, setFrozen] = useState(false)
  /** Only the newest dry run may set the plan. */
  const dryRuns = useRef(0)
  const plan = async (submission: Submission, text: string): Promise<void> => {
    const number = ++dryRuns.current
    try {
      const response = await send(submission)
      if (response !== undefined && number === dryRuns.current) setPlanned({ ...response.staging, text })
    } catch (reason) {
      if (number === dryRuns.current) setFrozen(reason instanceof ApiError && reason.code === 'TENANT_FROZEN')
      throw reason
    }
  }
  const onSubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    if (isBusy) return
    setBusy(true)
    setError(undefined)
    try {
      const fields = new FormData(event.currentTarget as HTMLFormElement)
      const submission = submissionOf(fields, event.submitter?.getAttribute('value'))
      await (submission.dryRun ? plan(submission, String(fields.get('stages')).trim()) : sendOrStage(submission, send))
    } catch (reason) {
      setError(reason as Error)
      if (isRestricted(reason)) reload()
    }
    setBusy(false)
  }
  const planner: Planner = {
    planned,
    isFrozen,
    plan: () => plan({ dryRun: true, rollout: true }, '').catch((reason: Error) => {
      if (!isRestricted(reason)) setError(reason)
    }),
    forget: () => { dryRuns.current++; setPlanned(undefined); setFrozen(false) },
  }
  return { onSubmit, isBusy, error, planner }
}

/** @throws SyntaxError for invalid stages, or for an emergency without a reason */
function submissionOf (fields: FormData, action: string | null | undefined): Submission {
  const message = String(fields.get('message') ?? '')
  const stages = String(fields.get('stages') ?? '').trim()
  const expect = fields.getAll('expect') as Signal[]
  const common = message === '' ? {} : { message }
  if (fields.has('emergency')) {
    const emergency = String(fields.get('emergency')).trim()
    if (emergency === '') throw new SyntaxError('Enter the reason for the emergency.')
    return { ...common, emergency }
  }
  return {
    ...common,
    ...expect.length > 0 && { expect },
    ...action === 'propose' && { propose: true },
    ...action === 'plan' && { dryRun: true },
    ...stages === '' ? (action === 'rollout' || action === 'plan') && { rollout: true } : { stages: parseStages(stages) },
  }
}

/** Leads to the page of a new proposal or rollout. */
export function openSubmitted ({ id, needsApproval }: Submitted): void {
  location.hash = link([needsApproval ? 'proposals' : 'rollouts', String(id)])
}
