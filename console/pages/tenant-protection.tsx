import { useState } from 'preact/hooks'
import { countText } from '../../lib/amounts.ts'
import { parentOf } from '../../model/names.ts'
import { patternCovers } from '../../model/tenant-pattern.ts'
import { guardLimits } from '../../model/protection.ts'
import { statusOf, type Frozen, type ShownProtection, type Unfrozen } from '../../presentation/protection.ts'
import { parseStages, stagesText } from '../../model/stage-notation.ts'
import { call, url } from '../api/call.ts'
import { useCaller } from '../api/caller.ts'
import { useProtections } from '../api/protections.ts'
import { FormDialog } from '../parts/form-dialog.tsx'
import { ProtectionNotice } from '../parts/restrictions.tsx'
import { listText } from '../parts/text/format.ts'

export type ProtectionTask = keyof typeof dialogs

/** The buttons that protect and freeze a tenant, for its menu. */
export function ProtectionActions ({ tenant, onChoose }: { tenant: string, onChoose: (task: ProtectionTask) => void }) {
  const { admin, write, approve = [] } = useCaller()
  const { list, isSupported } = useProtections()
  const mayFreeze = [...write, ...approve].some((pattern) => patternCovers(pattern, tenant))
  if (!isSupported || !(admin || mayFreeze)) return null
  const hasOwn = list.protections.some((each) => each.tenant === tenant)
  const isFrozen = list.freezes.some((each) => each.tenant === tenant)
  return (
    <>
      <hr />
      {mayFreeze && <button onClick={() => onChoose(isFrozen ? 'unfreeze' : 'freeze')}>{isFrozen ? 'Unfreeze' : 'Freeze'}</button>}
      {admin && <button onClick={() => onChoose('protect')}>{hasOwn ? 'Edit protection' : 'Protect'}</button>}
      {admin && hasOwn && <button onClick={() => onChoose('unprotect')}>Unprotect</button>}
    </>
  )
}

interface Props {
  tenant: string
  /** The open dialog */
  task: ProtectionTask | undefined
  onClose: () => void
}

/** The protection of a tenant, and the dialogs that change it. */
export function TenantProtection ({ tenant, task, onClose }: Props) {
  const { list, isSupported, reload } = useProtections()
  const [result, setResult] = useState('')
  if (!isSupported) return null
  const { protection } = statusOf(list, tenant)
  const own = list.protections.find((each) => each.tenant === tenant)
  const Dialog = task && dialogs[task]
  return (
    <section aria-label='Protection and freeze' class='protection'>
      {protection === undefined
        ? <p class='muted'>{own === undefined ? 'This tenant is not protected.' : 'No protection of an ancestor applies here.'}</p>
        : <ProtectionNotice protections={[protection]}>Each change of a value starts a rollout.</ProtectionNotice>}
      <p role='status'>{result}</p>
      {Dialog !== undefined && (
        <Dialog
          tenant={tenant} current={own ?? protection} onClose={onClose}
          above={statusOf(list, parentOf(tenant)).protection}
          onDone={(text) => { setResult(text); onClose(); reload() }}
        />
      )}
    </section>
  )
}

const dialogs = { protect: Protect, unprotect: Unprotect, freeze: FreezeDialog, unfreeze: Unfreeze }

interface DialogProps {
  tenant: string
  /** The own or inherited protection */
  current: ShownProtection | undefined
  /** The protection that applies without an own one */
  above: ShownProtection | undefined
  onDone: (text: string) => void
  onClose: () => void
}

function Protect ({ tenant, current, onDone, onClose }: DialogProps) {
  const protect = async (form: FormData): Promise<void> => {
    const stages = parseStages(String(form.get('stages')))
    const exempt = String(form.get('exempt')).split(',').map((name) => name.trim()).filter((name) => name !== '')
    const requireTrial = (stages.length > 0 && form.has('requireTrial')) || undefined
    await call(url`tenants/${tenant}/protection`, { method: 'PUT', body: JSON.stringify({ stages, exempt, requireTrial }) })
    onDone('')
  }
  return (
    <FormDialog title={`Protect ${tenant}`} action='Protect' onSubmit={protect} onClose={onClose}>
      <p>Each change of an own or inherited value then needs a rollout, in this tenant and below it.</p>
      {current !== undefined && (
        <p class='muted'>
          Until now, the stages are <code>{stagesText(current.stages)}</code>
          {current.exempt.length > 0 && `, except for ${listText(current.exempt)}`}.
        </p>
      )}
      <label>
        Stages
        <input
          name='stages' defaultValue={current && stagesText(current.stages)} required autoFocus
          spellcheck={false} autocapitalize='off' autocomplete='off'
        />
        <small>Such as 5%:10m,25%:30m. With none, the protection of an ancestor does not apply here.</small>
      </label>
      <label>
        Exempt collections (optional)
        <input name='exempt' defaultValue={current?.exempt.join(', ')} spellcheck={false} autocapitalize='off' autocomplete='off' />
        <small>Writes to them need no stages, and pass a freeze. Separate names with commas.</small>
      </label>
      <label class='choice'>
        <input type='checkbox' name='requireTrial' defaultChecked={current?.requireTrial === true} />
        Store a change only if a program here has tried it
      </label>
    </FormDialog>
  )
}

function Unprotect ({ tenant, above, onDone, onClose }: DialogProps) {
  const unprotect = async (): Promise<void> => {
    await call(url`tenants/${tenant}/protection`, { method: 'DELETE' })
    onDone('')
  }
  return (
    <FormDialog title={`Unprotect ${tenant}`} action='Unprotect' onSubmit={unprotect} onClose={onClose}>
      <p>{above === undefined ? 'Writes to this tenant then need no stages.' : `The protection of ${above.tenant} then applies.`}</p>
    </FormDialog>
  )
}

function FreezeDialog ({ tenant, onDone, onClose }: DialogProps) {
  const freeze = async (form: FormData): Promise<void> => {
    const reason = String(form.get('reason')).trim()
    if (reason === '') throw new Error('Enter a reason. Everybody whose write is refused sees it.')
    const response = await call(url`tenants/${tenant}/freeze`, { method: 'PUT', body: JSON.stringify({ reason }) })
    const { pausedRollouts: { length } } = await response.json() as Frozen
    onDone(length === 0 ? '' : `The freeze pauses ${countText(length, 'rollout')}.`)
  }
  return (
    <FormDialog title={`Freeze ${tenant}`} action='Freeze' onSubmit={freeze} onClose={onClose}>
      <p>
        This pauses running rollouts, and refuses changes of values in this tenant and below it.
        Undos and emergency writes still work.
      </p>
      <label>Reason<input name='reason' required maxLength={guardLimits.reasonCharacters} autoFocus autocomplete='off' /></label>
    </FormDialog>
  )
}

function Unfreeze ({ tenant, onDone, onClose }: DialogProps) {
  const unfreeze = async (): Promise<void> => {
    const response = await call(url`tenants/${tenant}/freeze`, { method: 'DELETE' })
    const { remaining } = await response.json() as Unfrozen
    onDone(remaining.length === 0 ? '' : `${tenant} stays frozen because of ${listText(remaining.map((each) => each.tenant))}.`)
  }
  return (
    <FormDialog title={`Unfreeze ${tenant}`} action='Unfreeze' onSubmit={unfreeze} onClose={onClose}>
      <p>This ends the freeze of this tenant. The rollouts that only this freeze has paused then continue.</p>
    </FormDialog>
  )
}
