import { countText, numberText } from '../../../lib/amounts.ts'
import type { Canary, CanaryFailure, Exposure } from '../../../model/exposure.ts'
import { failureTexts, instanceLabel } from '../../../presentation/caught.ts'
import type { Alarm } from '../../../presentation/requests.ts'
import type { InstanceStatus } from '../../../presentation/rollout-progress.ts'
import { Kind } from '../../parts/consumers.tsx'

const statuses: Record<CanaryFailure, InstanceStatus> = {
  rejected: 'rejected', crashed: 'ended', unready: 'unready', lost: 'ended',
}

interface Props {
  exposure: Exposure
  alarm: Alarm | undefined
}

/** The instances that had the values of an aborted rollout, and the number of those that did not. */
export function Canaries ({ exposure: { tried, total = tried, canaries }, alarm }: Props) {
  const omitted = tried - canaries.length
  return (
    <section aria-label='Canaries'>
      <h2>Instances that had the change</h2>
      <ul class='panel items canaries'>
        {canaries.map((canary, at) => <Row key={at} canary={canary} alarm={alarm} />)}
        {omitted > 0 && <li class='muted'>and {numberText(omitted)} more</li>}
        {total > tried && (
          <li class='muted'>
            <span><i class='instance is-waiting' /> {countText(total - tried, 'other instance')} never had it</span>
          </li>
        )}
      </ul>
    </section>
  )
}

function Row ({ canary, alarm }: { canary: Canary, alarm: Alarm | undefined }) {
  const { tenant, name, instance, failure } = canary
  const [status, text] = alarm?.tenant === tenant && alarm.name === name
    ? ['unready', 'belongs to the program with the alarm']
    : ['trying', 'reported no failure']
  return (
    <li>
      <span title={instance}>
        <i class={`instance is-${failure === undefined ? status : statuses[failure]}`} />{' '}
        <b>{instanceLabel(canary)}</b><Kind reporter={canary} />
      </span>
      <span class='muted'>{name} in {tenant}</span>
      <span>{failure === undefined ? text : failureTexts[failure]}</span>
    </li>
  )
}
