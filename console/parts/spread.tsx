import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { gapsOf, type ConsumerList } from '../../model/consumer.ts'
import { get, url } from '../api/call.ts'
import { countText, numberText } from '../../lib/amounts.ts'
import { useLoaded } from '../api/load.ts'
import type { Written } from '../api/written.ts'
import { Gaps, Name, Status, totalOf } from './consumers.tsx'
import { Failure } from './notice.tsx'
import { Undo } from './undo.tsx'

/** Confirms a write, shows how it reaches the consumers that it concerns, and offers a way back. */
export function Spread ({ onUndone, ...written }: Written & { onUndone: () => void }) {
  const { previous, revision } = written
  const [isUndoing, setUndoing] = useState(false)
  return (
    <>
      <Delivery {...written}>
        {!isUndoing && revision > previous && <button class='quiet' onClick={() => setUndoing(true)}>Undo</button>}
      </Delivery>
      {isUndoing && <Undo revision={revision} onCancel={() => setUndoing(false)} onDone={onUndone} />}
    </>
  )
}

interface DeliveryProps extends Written {
  /** Appears if the write concerns no consumer. */
  emptyText?: string
  children?: ComponentChildren
}

/** Shows which consumers have applied a write. */
export function Delivery ({ text, tenant, previous, revision, emptyText, children }: DeliveryProps) {
  // A consumer can still reject a write that it has applied, so the updates never end. Each one asks all nodes.
  const [seconds, setSeconds] = useState(1)
  useEffect(() => {
    const timer = setTimeout(() => setSeconds(15), 120_000)
    return () => clearTimeout(timer)
  }, [])
  const { value, error } = useLoaded((signal) => (
    get<ConsumerList>(url`tenants/${tenant}/consumers?descendants=true&since=${previous}&until=${revision}&limit=8`, signal)), [seconds], seconds)
  const total = value === undefined ? 0 : totalOf(value)
  const { current = 0, rejected = 0, failed = 0 } = value?.counts ?? {}
  const isConfirmed = value !== undefined && current === total && gapsOf(value).length === 0
  return (
    <div class={`spread ${rejected + failed > 0 ? 'rejected' : isConfirmed ? 'current' : 'late'}`}>
      <p role='status'>
        <b>{text}.</b>{' '}
        {total > 0 && `${numberText(current)} of ${countText(total, 'consumer')} ${current === 1 ? 'has' : 'have'} applied it. `}
        {rejected > 0 && `${numberText(rejected)} rejected it. `}
        {failed > 0 && `${numberText(failed)} failed. `}
        {value !== undefined && total === 0 && emptyText}
        {children}
      </p>
      <Failure error={error} />
      {value !== undefined && <Gaps list={value} />}
      {total > 0 && (
        <>
          <progress aria-label='Consumers that have applied the write' max={total} value={current} />
          <ul aria-label='Consumers of the write'>
            {value!.consumers.map((consumer, at) => (
              <li key={at}><Name consumer={consumer} /><span class='muted'>{consumer.tenant}</span><Status consumer={consumer} /></li>
            ))}
          </ul>
        </>
      )}
    </div>
  )
}
