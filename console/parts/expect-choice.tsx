import { signals, type Signal } from '../../model/requests.ts'
import { effectTexts } from '../../presentation/requests.ts'

/** Offers the intended effects of a rollout. A form reads them from the fields `expect`. */
export function ExpectChoice ({ initial = [] }: { initial?: Signal[] | undefined }) {
  return (
    <details class='expect-choice' open={initial.length > 0 || undefined}>
      <summary>Expected effects on requests</summary>
      <fieldset>
        <legend>These effects are intended, and do not stop the rollout:</legend>
        {signals.map((signal) => (
          <label key={signal} class='choice'>
            <input type='checkbox' name='expect' value={signal} defaultChecked={initial.includes(signal)} />
            {effectTexts[signal]}
          </label>
        ))}
      </fieldset>
    </details>
  )
}
