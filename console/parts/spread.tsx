import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { conditionsIn } from '../../model/consumer.ts'
import { useDeliveries, type Delivery } from '../api/deliveries.ts'
import type { Written } from '../api/written.ts'
import { brokenCountOf, Gaps, Name, Status } from './consumers.tsx'
import { Failure } from './notice.tsx'
import { Undo } from './undo.tsx'

/** Confirms a write, shows how it reaches the consumers that it concerns, and offers a way back. */
export function Spread ({ onUndone, ...written }: Written & { onUndone: () => void }) {
  const { text, tenant, previous, revision } = written
  const { deliveries: [delivery], error } = useDeliveries([tenant], previous, revision)
  const [isUndoing, setUndoing] = useState(false)
  return (
    <>
      <DeliveryView text={text} delivery={delivery} error={error}>
        {!isUndoing && revision > previous && <button class='quiet' onClick={() => setUndoing(true)}>Undo</button>}
      </DeliveryView>
      {isUndoing && <Undo revision={revision} onCancel={() => setUndoing(false)} onDone={onUndone} />}
    </>
  )
}

interface DeliveryProps {
  text: string
  delivery: Delivery | undefined
  error: Error | undefined
  /** Appears if the write concerns no consumer. */
  emptyText?: string
  children?: ComponentChildren
}

/** Returns the class for the color of a verdict. A good one is green only if instances run, and none has failed. */
export function toneOf ({ verdict, list }: Delivery): string {
  if (verdict.result !== 'good') return verdict.result === 'bad' ? 'rejected' : 'late'
  return verdict.running > 0 && brokenCountOf(conditionsIn(list)) === 0 ? 'current' : 'silent'
}

/** Shows the verdict on a write, and its first consumers. */
export function DeliveryView ({ text, delivery, error, emptyText, children }: DeliveryProps) {
  const { verdict, list } = delivery ?? {}
  const total = verdict === undefined ? 0 : verdict.expected + verdict.ended.count + verdict.ignored.count
  return (
    <div class={`spread ${delivery === undefined ? 'late' : toneOf(delivery)}`}>
      <p role='status'>
        <b>{text}.</b>{' '}
        {total > 0 ? `${verdict!.summary}. ` : verdict !== undefined && emptyText}
        {children}
      </p>
      <Failure error={error} />
      {list !== undefined && <Gaps list={list} />}
      {total > 0 && (
        <>
          <progress aria-label='Instances that have applied the write' max={Math.max(1, verdict!.expected)} value={verdict!.running} />
          <ul aria-label='Instances of the write'>
            {list!.consumers.map((consumer, at) => (
              <li key={at}><Name consumer={consumer} /><span class='muted'>{consumer.tenant}</span><Status consumer={consumer} /></li>
            ))}
          </ul>
        </>
      )}
    </div>
  )
}
