import { useState } from 'preact/hooks'
import { countText } from '../../lib/amounts.ts'
import { isSubmitted, type DryRun, type Send } from '../api/submission.ts'
import type { Written } from '../api/written.ts'
import { ChangePlan, OutdatedPlanError } from './change-plan.tsx'
import { planImport, sendImport, tryImport, type ImportPlan, type ImportRequest } from './import-plan.ts'
import { Notice } from './notice.tsx'
import { openSubmitted } from './submit.tsx'
import { listText } from './text/format.ts'

interface Props {
  request: ImportRequest
  firstPlan: ImportPlan
  onSeal: (keys: string[]) => void
  onDone: (written: Written) => void
  onCancel: () => void
}

/** Shows the changes of an import with a warning about secrets, and makes or proposes them. */
export function ImportPreview ({ request, firstPlan, onSeal, onDone, onCancel }: Props) {
  const { place: { tenant }, role } = request
  const [{ changes, suspects, uncheckedCount, refusal, skippedChecks }, setPlan] = useState(firstPlan)
  const checkAll = async (): Promise<void> => {
    setPlan({ changes, suspects, uncheckedCount: 0, ...await tryImport(changes, role) })
  }
  const confirm: Send = async (submission) => {
    try {
      const result = await sendImport(changes, submission)
      if (submission.dryRun) return result as DryRun
      if (isSubmitted(result)) return openSubmitted(result)
      onDone({ text: `Imported ${countText(changes.length, 'key')}`, tenant, previous: result.previous, revision: result.revision })
    } catch (reason) {
      if (reason instanceof OutdatedPlanError) setPlan(await planImport(request))
      throw reason
    }
  }
  return (
    <>
      {suspects.length > 0 && (
        <Notice kind='warning'>
          <b>These keys look like secrets: {listText(suspects)}.</b>{' '}
          Unless you seal them, all readers see them, and they stay in the history and in backups.{' '}
          <button class='quiet' onClick={() => onSeal(suspects)}>Seal these keys</button>
        </Notice>
      )}
      {uncheckedCount > 0 && (
        <p class='muted'>
          The node has not checked {countText(uncheckedCount, 'value')} that you may still want to seal.{' '}
          <button class='quiet' onClick={checkAll}>Check as plain text</button>
        </p>
      )}
      <ChangePlan
        label='Import' role={role} changes={changes} refusal={refusal} skippedChecks={skippedChecks} isPrivate={uncheckedCount > 0}
        onConfirm={confirm} onCancel={onCancel}
      />
    </>
  )
}
