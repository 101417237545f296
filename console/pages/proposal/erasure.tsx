import { useState } from 'preact/hooks'
import { isActive } from '../../../model/proposal-record.ts'
import { call, url } from '../../api/call.ts'
import { useCaller } from '../../api/caller.ts'
import type { Proposal } from '../../api/proposals.ts'
import { FormDialog } from '../../parts/form-dialog.tsx'
import { Moment } from '../../parts/moment.tsx'
import { Notice } from '../../parts/notice.tsx'

/** Says who has erased the values of a proposal, or offers this to an administrator. */
export function Erasure ({ proposal, onChange }: { proposal: Proposal, onChange: () => void }) {
  const { id, isWatched, returning, erasedAt, erasedBy = 'An anonymous caller' } = proposal
  const { admin } = useCaller()
  const [isAsking, setAsking] = useState(false)
  if (erasedAt !== undefined) {
    return <Notice kind='warning'>{erasedBy} erased the values, the message and the reasons <Moment time={erasedAt} />.</Notice>
  }
  if (!admin || isActive(proposal) || isWatched === true || returning !== undefined) return null
  const erase = async (): Promise<void> => {
    await call(url`proposals/${String(id)}`, { method: 'DELETE' })
    setAsking(false)
    onChange()
  }
  return (
    <div class='actions'>
      <button class='danger' onClick={() => setAsking(true)}>Erase values</button>
      {isAsking && (
        <FormDialog title={`Erase the values of #${id}`} action='Erase' onSubmit={erase} onClose={() => setAsking(false)}>
          <p>This erases the values, the message and the reasons for good. The people, times and keys stay.</p>
          <Notice kind='warning'>The history, other proposals and backups can have the same values. Replace a secret where it is valid.</Notice>
        </FormDialog>
      )}
    </div>
  )
}
