import { useState } from 'preact/hooks'
import { ApiError } from '../api/call.ts'
import type { Place, StoredKey } from '../api/keys.ts'
import type { DryRun, Submission } from '../api/submission.ts'
import type { KeyWrite } from '../api/write-key.ts'
import type { Check } from './checked-text.tsx'
import { isTemporary, LifetimeChoice, ReturnChoice, type Lifetime } from './expiry.tsx'
import { Reach } from './reach.tsx'
import { useSealing } from './sealing.tsx'
import { sourceOf } from './source.tsx'
import { checkValue } from './text/violations.ts'
import { ValueEditor } from './value-editor.tsx'

interface Props extends Place {
  name: string
  /** Null for a new key */
  replaced: StoredKey | null
  onSave: (value: Pick<KeyWrite, 'data' | 'expiry'>, submission: Submission) => Promise<DryRun | void>
  onCancel: () => void
}

/** Edits the value of a key, with its expiry and sealing. */
export function KeyEditor ({ tenant, collection, name, replaced, onSave, onCancel }: Props) {
  const place = { tenant, collection }
  const target = { ...place, keys: [name] }
  const sealing = useSealing(place, name, replaced?.data)
  const [chosenLifetime, setLifetime] = useState<Lifetime>('same')
  const [returns, setReturns] = useState(true)
  /** The JSON text that a schema has rejected. The node has seen it, so a check reveals nothing. */
  const [rejected, setRejected] = useState<string>()

  const replacesOwn = replaced !== null && sourceOf(tenant, replaced) !== 'inherited'
  const offersSame = replacesOwn && isTemporary(replaced)
  const lifetime = chosenLifetime === 'same' && !offersSame ? 'never' : chosenLifetime
  const hasPermanentValue = replacesOwn && (!offersSame || replaced.previousJson !== undefined)
  const offersReturn = hasPermanentValue && lifetime !== 'never' && lifetime !== 'same'

  const save = async (json: string, submission: Submission): Promise<DryRun | void> => {
    const data = await sealing.prepare(json)
    try {
      return await onSave({ data, expiry: expiryOf(lifetime, offersReturn && returns) }, submission)
    } catch (error) {
      if (error instanceof ApiError && error.code === 'SCHEMA_VIOLATED') setRejected(data)
      throw error
    }
  }
  const check: Check = {
    allows: (json) => !sealing.isOn && (json === rejected || sealing.sealer?.mayCheck(name, json) === true),
    run: (json, signal) => checkValue(place, name, json, signal),
  }
  return (
    <ValueEditor label='Value' json={replaced?.data} ofKey={{ target, sealing, check }} onSave={save} onCancel={onCancel}>
      <Reach {...target} />
      <LifetimeChoice value={lifetime} offersSame={offersSame} onChange={setLifetime} />
      {offersReturn && <ReturnChoice returns={returns} onChange={setReturns} />}
    </ValueEditor>
  )
}

function expiryOf (lifetime: Lifetime, keepPrevious: boolean): KeyWrite['expiry'] {
  if (lifetime === 'never') return undefined
  return lifetime === 'same' ? lifetime : { ttlSeconds: Number(lifetime), ...keepPrevious && { keepPrevious } }
}
