import { useState } from 'preact/hooks'
import { call, url } from '../api/call.ts'
import { takeFocus } from './focus.ts'
import { callInCollection, type Place } from '../api/keys.ts'
import { Failure } from './notice.tsx'

interface Props extends Place {
  isShared: boolean
  onDone: () => void
  onCancel: () => void
}

/** Starts or stops sharing a collection, after it has said what follows from that. */
export function Sharing ({ tenant, collection, isShared, onDone, onCancel }: Props) {
  const [error, setError] = useState<Error>()
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const response = isShared
      ? call(url`tenants/${tenant}/collections/${collection}/sharing`, { method: 'DELETE' })
      : callInCollection({ tenant, collection }, 'sharing', { method: 'PUT' })
    response.then(onDone, setError)
  }
  return (
    <form class='panel plan' aria-label='Sharing' onSubmit={onSubmit}>
      <p>
        <b>{isShared ? `The tenants below ${tenant} lose the values that they inherit from here.` : `Each reader of a tenant below ${tenant} can then read this collection.`}</b>{' '}
        {isShared ? 'Their own values stay.' : 'These tenants inherit its keys, and can override them.'}
      </p>
      <Failure error={error} />
      <div class='actions'>
        <button class='primary' ref={takeFocus}>{isShared ? 'Stop sharing' : 'Start sharing'}</button>
        <button type='button' onClick={onCancel}>Cancel</button>
      </div>
    </form>
  )
}
