import { useEffect, useState } from 'preact/hooks'
import type { Change } from '../api/change.ts'
import { ageText, timeText } from './text/format.ts'
import type { StoredKey } from '../api/keys.ts'
import { link } from './route.ts'

type Ending = Pick<StoredKey, 'expiresAt' | 'lease'>

export function isTemporary ({ expiresAt, lease }: Ending): boolean {
  return expiresAt !== undefined || lease !== undefined
}

/** Says when a value ends. Shows nothing for a permanent value. */
export function Expiry ({ value: { expiresAt, lease }, hasLink = false }: { value: Ending, hasLink?: boolean }) {
  if (expiresAt !== undefined) return <Countdown until={expiresAt} />
  if (lease === undefined) return null
  return <span class='source expiry'>ends with {hasLink ? <a href={link(['leases'])}>lease {lease}</a> : 'a lease'}</span>
}

function Countdown ({ until }: { until: string }) {
  const [now, setNow] = useState(Date.now)
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000)
    return () => clearInterval(timer)
  }, [])
  const seconds = (Date.parse(until) - now) / 1000
  return <time class='source expiry' dateTime={until} title={timeText(until)}>{seconds > 0 ? `expires in ${ageText(seconds)}` : 'TTL is over'}</time>
}

/** Marks an expiry, the end of a lease, and the put of a temporary value. */
export function ExpiryNote ({ change }: { change: Change }) {
  const text = noteOf(change)
  return text === undefined ? null : <span class='source expiry'> {text}</span>
}

function noteOf ({ type, ttlSeconds, previousJson, lease, expired, rollout }: Change): string | undefined {
  if (lease !== undefined && rollout !== undefined) return 'staged value'
  if (expired === true) return lease === undefined ? 'expired' : 'lease expired'
  if (lease !== undefined) return type === 'delete' ? 'lease revoked' : 'with a lease'
  if (ttlSeconds === undefined) return undefined
  return `for ${ageText(ttlSeconds)}${previousJson === undefined ? '' : ', then the permanent value'}`
}

/** Seconds until a saved value expires. `same` keeps the TTL or the lease of the replaced value. */
export type Lifetime = 'never' | 'same' | `${number}`

const lifetimes = { 300: '5 minutes', 1800: '30 minutes', 3600: '1 hour', 28800: '8 hours', 86400: '1 day', 604800: '7 days' }

interface ChoiceProps {
  value: Lifetime
  offersSame: boolean
  onChange: (value: Lifetime) => void
}

/** Lets the user choose whether the permanent value of a key returns after the TTL. */
export function ReturnChoice ({ returns, onChange }: { returns: boolean, onChange: (returns: boolean) => void }) {
  return (
    <>
      <label class='choice'>
        <input type='checkbox' checked={returns} onChange={({ currentTarget }) => onChange(currentTarget.checked)} />
        Then return to the permanent value
      </label>
      {!returns && <p class='hint muted'>The expiry deletes the key. The permanent value does not return.</p>}
    </>
  )
}

export function LifetimeChoice ({ value, offersSame, onChange }: ChoiceProps) {
  return (
    <label class='choice lifetime'>
      Expires
      <select value={value} onChange={({ currentTarget }) => onChange(currentTarget.value as Lifetime)}>
        {offersSame && <option value='same'>As before</option>}
        <option value='never'>Never</option>
        {Object.entries(lifetimes).map(([seconds, text]) => <option key={seconds} value={seconds}>In {text}</option>)}
      </select>
    </label>
  )
}
