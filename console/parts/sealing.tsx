import { useState } from 'preact/hooks'
import { isSealed } from '../../model/sealed/format.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import type { Place } from '../api/keys.ts'
import { useLoaded } from '../api/load.ts'
import { Sealer } from '../api/sealer.ts'
import { Notice } from './notice.tsx'
import { listText } from './text/format.ts'
import { textOf } from './text/text-value.ts'

export type Sealing = ReturnType<typeof useSealing>

/**
 * Keeps the choice whether to seal the next value of a key. A sealed key stays sealed by default.
 *
 * @param replaced JSON text of the current value
 */
export function useSealing (place: Place, key: string, replaced: string | undefined) {
  const { value: sealer } = useLoaded((signal) => Sealer.load(place, signal), [])
  const wasSealed = isSealed(replaced ?? '')
  const [isChosen, choose] = useState(wasSealed)
  const isRequired = sealer?.isRequired(key) === true
  const isOn = isChosen || isRequired
  /** Returns the JSON text to store. */
  const prepare = async (json: string): Promise<string> => {
    if (!isOn && sealer !== undefined) return json
    // An administrator may have removed a recipient while the editor was open.
    const current = await Sealer.load(place)
    return isOn || current.isRequired(key) ? await current.seal(key, json) : json
  }
  return { key, replaced, sealer, wasSealed, isRequired, isOn, choose, prepare }
}

/** Offers to seal a value, and warns about a secret in plain text. `json` is null while the draft is invalid. */
export function SealChoice ({ sealing, json }: { sealing: Sealing, json: string | null }) {
  const { key, replaced, sealer, wasSealed, isRequired, isOn, choose } = sealing
  const isSuspect = json !== null && (wasSealed ? !isSealed(json) : looksSecret(key, json))
  return (
    <div class='sealing'>
      <label class='choice'>
        <input type='checkbox' checked={isOn} disabled={isRequired} onChange={({ currentTarget }) => choose(currentTarget.checked)} />
        Seal this value{isRequired && ' (required by a schema)'}
      </label>
      {isOn && sealer?.obstacle === null && (
        <p class='muted'>
          Your browser encrypts it for {listText(sealer.recipients.map(({ name }) => name))}.
          The console cannot show it again.
          {wasSealed && ' Your text replaces the whole sealed value.'}
          {!wasSealed && replaced !== undefined && ' The current plain value stays in the history.'}
          {json !== null && /\s/.test(textOf(json)?.at(-1) ?? '') && <b> The text ends with a space or a line break.</b>}
        </p>
      )}
      {isOn && sealer?.obstacle != null && <Notice>{sealer.obstacle}</Notice>}
      {!isOn && isSuspect && (
        <Notice kind='warning'>
          <b>This looks like a secret.</b>{' '}
          Unless you seal it, all readers see it, and it stays in the history and in backups.
        </Notice>
      )}
    </div>
  )
}
