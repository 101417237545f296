import { useEffect, useState } from 'preact/hooks'
import { currentSession, expiredEvent } from '../../api/call.ts'
import { Failure, Notice } from '../notice.tsx'
import { signInElsewhere } from './flow.ts'

/** Appears above the page when single sign-on has expired during an edit. */
export function SignInAgain ({ onSignIn }: { onSignIn: () => void }) {
  const [isExpired, setExpired] = useState(false)
  const [failure, setFailure] = useState<Error>()
  useEffect(() => {
    const onExpired = (): void => setExpired(true)
    addEventListener(expiredEvent, onExpired)
    return () => removeEventListener(expiredEvent, onExpired)
  }, [])
  const session = currentSession()
  if (!isExpired || session === null) return null
  const signIn = (): void => {
    setFailure(undefined)
    signInElsewhere(session.issuer).then(() => {
      setExpired(false)
      onSignIn()
    }, setFailure)
  }
  return (
    <div class='sign-in-again'>
      <Notice kind='warning'>
        Your sign-in has expired. This page keeps your edits.{' '}
        <button onClick={signIn}>Sign in again in a new tab</button>
      </Notice>
      <Failure error={failure} />
    </div>
  )
}
