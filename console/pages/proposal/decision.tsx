import { useState } from 'preact/hooks'
import { deletionsText, isDeletion } from '../../../presentation/differences.ts'
import { alarmOf, alarmSentences, expectText } from '../../../presentation/requests.ts'
import type { ProposalEffects, Submitted } from '../../../presentation/responses.ts'
import { proposalLimits } from '../../../model/proposal-record.ts'
import { call } from '../../api/call.ts'
import { useCaller } from '../../api/caller.ts'
import type { Proposal, ProposalKind } from '../../api/proposals.ts'
import { Cause } from '../../parts/cause.tsx'
import { ExpectChoice } from '../../parts/expect-choice.tsx'
import { FormDialog } from '../../parts/form-dialog.tsx'
import { Moment } from '../../parts/moment.tsx'
import { Notice } from '../../parts/notice.tsx'
import { badgeOf, extentText } from '../../parts/proposal-list.tsx'
import { link } from '../../parts/route.ts'
import { Undo } from '../../parts/undo.tsx'
import { approvalText, verdictOf } from './verdict.ts'

type Action = Exclude<Proposal['actions'][number], 'undo'>

/** In the order of the buttons */
const choices: Record<Action, { label: string, of: ProposalKind, style?: string, effect?: string }> = {
  approve: { label: 'Approve', of: 'proposals', style: 'primary' },
  renew: { label: 'Propose again', of: 'proposals', effect: 'This submits the same values and stages in your name. They will replace the current values. The node refuses if that would take back a later change to another part of a value.' },
  reject: { label: 'Reject', of: 'proposals', style: 'danger', effect: 'This closes the proposal without a change. Tell its author why.' },
  withdraw: { label: 'Withdraw', of: 'proposals', effect: 'This closes the proposal without a change.' },
  resume: { label: 'Resume', of: 'rollouts', style: 'primary', effect: 'The rollout continues with its current stage.' },
  pause: { label: 'Pause', of: 'rollouts', effect: 'The rollout waits until a person resumes it. A failure still aborts it.' },
  finish: { label: 'Finish', of: 'rollouts', effect: 'All instances get the changes now, without the remaining stages and health checks.' },
  abort: { label: 'Abort', of: 'rollouts', style: 'danger', effect: 'The instances that have the change return to the old values.' },
}

interface Props {
  proposal: Proposal
  effects: ProposalEffects | undefined
  onChange: () => void
}

/** The state of a proposal in words, and the actions that the node offers to the caller. */
export function Decision ({ proposal, effects, onChange }: Props) {
  const { state, actions, replacedBy, revision, expiresAt, expect } = proposal
  const { headline, fact, reason, advice, isBlocked = false } = verdictOf(proposal, effects, useCaller())
  const [chosen, setChosen] = useState<Action | 'undo'>()
  const conflict = state === 'outdated' ? reason?.match(/at revision (\d+)$/)?.[1] : undefined
  const close = (): void => setChosen(undefined)
  return (
    <>
      <section class={`decision ${isBlocked ? 'tone-bad' : badgeOf(proposal).tone}`} aria-label='Decision'>
        <div>
          <div role='status'>
            <p><b>{headline}</b></p>
            {fact !== undefined && <p class='fact'>{fact}</p>}
            {expect !== undefined && <p>Expected: {expectText(expect)}.</p>}
            <Cause rollout={{ ...proposal, reason }} canaries={proposal.exposure?.canaries} />
          </div>
          <p class='muted'>
            {advice}
            {state === 'open' && expiresAt !== undefined && <> The proposal expires <Moment time={expiresAt} />.</>}
          </p>
        </div>
        <div class='actions'>
          {offeredActions(proposal).map((action) => (
            <button key={action} class={choices[action].style} disabled={action === 'approve' && isBlocked} onClick={() => setChosen(action)}>
              {labelOf(action, proposal)}
            </button>
          ))}
          {actions.includes('undo') && <button onClick={() => setChosen('undo')}>Undo</button>}
          {conflict !== undefined && <a class='button' href={link(['changes', conflict])}>Show the other change</a>}
          {replacedBy !== undefined && <a class='button' href={link(['proposals', String(replacedBy)])}>Continue at #{replacedBy}</a>}
        </div>
      </section>
      {chosen === 'undo' && <Undo revision={revision!} onCancel={close} onDone={() => { close(); onChange() }} />}
      {chosen !== undefined && chosen !== 'undo' && <Confirmation action={chosen} proposal={proposal} onChange={onChange} onClose={close} />}
    </>
  )
}

/** Omits two permitted actions that would only confuse an author. */
function offeredActions ({ actions, state, blocked }: Proposal): Action[] {
  const offered = new Set(actions)
  if (offered.has('withdraw')) offered.delete('reject')
  if (state === 'open' && blocked === undefined) offered.delete('renew')
  return (Object.keys(choices) as Action[]).filter((action) => offered.has(action))
}

function labelOf (action: Action, { needsApproval }: Proposal): string {
  return action === 'renew' && !needsApproval ? 'Start again' : choices[action].label
}

function Confirmation ({ action, proposal, onChange, onClose }: Omit<Props, 'effects'> & { action: Action, onClose: () => void }) {
  const { id, plan, changes } = proposal
  const { of, effect = approvalText(proposal) } = choices[action]
  const label = labelOf(action, proposal)
  // A refusal usually means that the proposal has changed, so the page is also updated after an error.
  const send = (body: object) => call(`${of}/${id}/${action}`, { method: 'POST', body: JSON.stringify(body) }).finally(onChange)
  const decide = async (form: FormData): Promise<void> => {
    const reason = String(form.get('reason')).trim()
    if (action === 'reject' && reason === '') throw new Error('Enter a reason, so that the author knows what to change.')
    await send({ plan, ...reason !== '' && { reason } })
    onClose()
  }
  const renew = async (form: FormData): Promise<void> => {
    const submitted = await (await send({ expect: form.getAll('expect') })).json() as Submitted
    location.hash = link([submitted.needsApproval ? 'proposals' : 'rollouts', String(submitted.id)])
  }
  const deletes = (action === 'approve' || action === 'finish') && changes.some(isDeletion)
  const alarm = action === 'finish' ? alarmOf(proposal) : undefined
  return (
    <FormDialog title={`${label} #${id}`} action={label} onSubmit={action === 'renew' ? renew : decide} onClose={onClose}>
      <p><b>{extentText(proposal)}.</b> {effect}</p>
      {deletes && <Notice kind='warning'><b>This deletes {deletionsText(changes)}.</b></Notice>}
      {alarm !== undefined && (
        <Notice kind='warning'>
          <b>This stores the change despite an alarm.</b> {alarmSentences(alarm).join(' ')}
        </Notice>
      )}
      {action === 'renew' && proposal.stages !== undefined && <ExpectChoice initial={proposal.expect} />}
      {action !== 'renew' && (
        <label>
          {action === 'reject' ? 'Reason' : 'Reason (optional)'}
          <input name='reason' maxLength={proposalLimits.reasonCharacters} autoFocus autocomplete='off' />
        </label>
      )}
    </FormDialog>
  )
}
