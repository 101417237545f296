import { checkedKeysMax, describeLostKeys, withoutRingsOf } from '../../presentation/lost-keys.ts'
import { call, url } from '../api/call.ts'
import { callInCollection, readKeys, type Place } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { isDirect, isSubmitted, submitInCollection, writeHeaders, type DryRun } from '../api/submission.ts'
import { Failure } from './notice.tsx'
import { readReach } from './reach.tsx'
import { readRings } from './stages-field.tsx'
import { openSubmitted, Submit, useSubmit } from './submit.tsx'

interface Props extends Place {
  isShared: boolean
  onDone: () => void
  onCancel: () => void
}

/** Starts or stops sharing a collection, after it has said what follows from that. */
export function Sharing ({ tenant, collection, isShared, onDone, onCancel }: Props) {
  const { onSubmit, isBusy, error, planner } = useSubmit(async (submission) => {
    if (!isDirect(submission)) {
      const result = await submitInCollection({ type: 'collection-update', tenant, collection, shared: !isShared }, submission)
      if (submission.dryRun) return result as DryRun
      return isSubmitted(result) ? openSubmitted(result) : onDone()
    }
    const headers = writeHeaders(submission)
    if (isShared) await call(url`tenants/${tenant}/collections/${collection}/sharing`, { method: 'DELETE', headers })
    else await callInCollection({ tenant, collection }, 'sharing', { method: 'PUT', headers })
    onDone()
  })
  const { value: rings = [] } = useLoaded((signal) => readRings(tenant, signal), [])
  const kept = rings.length > 0 ? 'Their own values stay, and rings keep all values.' : 'Their own values stay.'
  return (
    <form class='panel plan' aria-label='Sharing' onSubmit={onSubmit}>
      <p>
        <b>{isShared ? `The tenants below ${tenant} lose the values that they inherit from here.` : `Each reader of a tenant below ${tenant} can then read this collection.`}</b>{' '}
        {isShared ? kept : 'These tenants inherit its keys, and can override them.'}
      </p>
      {isShared && <LostKeys tenant={tenant} collection={collection} />}
      <Failure error={error} />
      <Submit
        label={isShared ? 'Stop sharing' : 'Start sharing'} mayWrite targets={[{ tenant, collection }]} planner={planner}
        isDisabled={isBusy} hasFocus onCancel={onCancel}
      />
    </form>
  )
}

function LostKeys (place: Place) {
  const { value: sentences, error } = useLoaded(async (signal) => {
    const { keys, next } = await readKeys(place, { values: 'false', limit: String(checkedKeysMax) }, { signal })
    const reach = keys.length === 0 ? [] : (await readReach(place, keys.map(({ key }) => key), signal)).keys
    return describeLostKeys(reach.map(withoutRingsOf), next !== null || reach.length < keys.length)
  }, [])
  if (sentences === undefined) return <Failure error={error} />
  if (sentences.length === 0) return <p>No tenant loses a key.</p>
  return <ul>{sentences.map((sentence) => <li key={sentence}>{sentence}</li>)}</ul>
}
