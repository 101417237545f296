import { useState } from 'preact/hooks'
import type { SignInIssuers } from '../../presentation/responses.ts'
import { currentSession, get, hasCredentials, type ApiError } from '../api/call.ts'
import { useLoaded } from '../api/load.ts'
import { Failure, Notice } from '../parts/notice.tsx'
import { lastFailure, signInHere } from '../parts/sso/flow.ts'

interface Props {
  /** The response to the last request without valid credentials */
  error: ApiError | undefined
  /** Receives the value of the Authorization header. */
  onSignIn: (authorization: string) => void
}

/**
 * Offers single sign-on, and asks for a user and a password, or for a token. Browsers send client certificates without
 * this page.
 */
export function SignInPage ({ error, onSignIn }: Props) {
  const schemes = error?.facts.schemes as string[] | undefined ?? ['Basic', 'Bearer']
  const [scheme, setScheme] = useState(schemes[0])
  const issuers = useLoaded((signal) => get<SignInIssuers>('auth/sso', signal), []).value?.issuers ?? []
  const [failure, setFailure] = useState(lastFailure)
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const fields = new FormData(event.currentTarget as HTMLFormElement)
    const user = base64(`${fields.get('user')}:${fields.get('password')}`)
    onSignIn(scheme === 'Basic' ? `Basic ${user}` : `Bearer ${fields.get('token')}`)
  }
  return (
    <form class='sign-in panel' onSubmit={onSubmit}>
      <h1>Sign in</h1>
      {issuers.map(({ name }) => (
        <button key={name} type='button' class='primary' onClick={() => { signInHere(name).catch(setFailure) }}>Continue with {name}</button>
      ))}
      <Failure error={failure} />
      {schemes.length > 1 && (
        <div class='tabs' role='group' aria-label='Credentials'>
          <button type='button' aria-pressed={scheme === 'Basic'} onClick={() => setScheme('Basic')}>Password</button>
          <button type='button' aria-pressed={scheme === 'Bearer'} onClick={() => setScheme('Bearer')}>Token</button>
        </div>
      )}
      {scheme === 'Basic' && (
        <>
          <label>User<input name='user' autocomplete='username' required autoFocus /></label>
          <label>Password<input name='password' type='password' autocomplete='current-password' required /></label>
        </>
      )}
      {scheme === 'Bearer' && <label>Token<input name='token' type='password' autocomplete='off' required autoFocus /></label>}
      {scheme === undefined && (
        <p>This node accepts only client certificates. Add your certificate to the browser, then reload this page.</p>
      )}
      {error !== undefined && hasCredentials() && (
        <Notice>{currentSession() === null ? 'The node rejected these credentials.' : 'Your sign-in has expired.'}</Notice>
      )}
      {scheme !== undefined && <button class={issuers.length === 0 ? 'primary' : ''}>Sign in</button>}
    </form>
  )
}

/** Encodes text as UTF-8 and base64. */
function base64 (text: string): string {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)))
}
