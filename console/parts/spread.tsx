import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ConsumerList } from '../../model/consumer.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import { call, get, url } from '../api/call.ts'
import { useLoaded } from '../api/load.ts'
import type { Written } from '../api/written.ts'
import { Gaps, Name, Status } from './consumers.tsx'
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

const tones = { good: 'current', bad: 'rejected', unknown: 'late' }

/** Shows the verdict on a write, and its first consumers. */
export function Delivery ({ text, tenant, previous, revision, emptyText, children }: DeliveryProps) {
  // A consumer can still reject a write that it has applied, so the updates never end. Each one asks all nodes.
  const [seconds, setSeconds] = useState(1)
  useEffect(() => {
    const timer = setTimeout(() => setSeconds(15), 120_000)
    return () => clearTimeout(timer)
  }, [])
  const { value, error } = useLoaded(async (signal) => {
    const body = JSON.stringify({ tenants: [tenant], since: previous, until: revision })
    const [verdict, list] = await Promise.all([
      call('verdicts', { method: 'POST', body, signal }).then(async (response) => await response.json() as Verdict),
      get<ConsumerList>(url`tenants/${tenant}/consumers?descendants=true&since=${previous}&until=${revision}&limit=8`, signal),
    ])
    return { verdict, list }
  }, [seconds], seconds)
  const { verdict, list } = value ?? {}
  const total = verdict === undefined ? 0 : verdict.expected + verdict.ended.count + verdict.ignored.count
  return (
    <div class={`spread ${tones[error === undefined ? verdict?.result ?? 'unknown' : 'unknown']}`}>
      <p role='status'>
        <b>{text}.</b>{' '}
        {total > 0 ? `${verdict!.summary}. ` : verdict !== undefined && emptyText}
        {children}
      </p>
      <Failure error={error} />
      {list !== undefined && <Gaps list={list} />}
      {total > 0 && (
        <>
          <progress aria-label='Consumers that have applied the write' max={Math.max(1, verdict!.expected)} value={verdict!.running} />
          <ul aria-label='Consumers of the write'>
            {list!.consumers.map((consumer, at) => (
              <li key={at}><Name consumer={consumer} /><span class='muted'>{consumer.tenant}</span><Status consumer={consumer} /></li>
            ))}
          </ul>
        </>
      )}
    </div>
  )
}
