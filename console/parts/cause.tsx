import type { Canary } from '../../model/exposure.ts'
import { causeText, culpritOf } from '../../presentation/caught.ts'

interface Props {
  rollout: { state: string, failedTenant?: string, reason?: string | undefined }
  canaries: Canary[] | undefined
}

/** Says why a rollout has its state: which canary has failed and in its own words, or else the stored reason. */
export function Cause ({ rollout, canaries }: Props) {
  const culprit = culpritOf(rollout, canaries)
  const quote = culprit === undefined ? rollout.reason : culprit.reason
  return (
    <>
      {culprit !== undefined && <p>{causeText(culprit)}</p>}
      {quote !== undefined && <blockquote class='cause'>{quote}</blockquote>}
    </>
  )
}
