/** The authorization code flow. The node talks to the issuer, and this tab keeps the state between the steps. */

import { post, setSession, url } from '../../api/call.ts'
import type { Authorization, Granted } from '../../../presentation/responses.ts'
import { link } from '../route.ts'

type Attempt = Authorization & { issuer: string }

const attemptKey = 'sso-attempt'

/** A second tab sends its address through this channel. The opener policy of the console prevents direct messages. */
const channelName = 'sso-callback'

/** Reason why the sign-in that led to this page has failed. */
export let lastFailure: Error | undefined

/** Leaves the console for the sign-in page of the issuer. Afterwards, `finishSignIn` returns to the current page. */
export async function signInHere (issuer: string): Promise<void> {
  const attempt = await start(issuer)
  const page = location.hash === link(['sign-in']) ? storedAttempt()?.page ?? '' : location.hash
  sessionStorage.setItem(attemptKey, JSON.stringify({ ...attempt, page }))
  location.assign(attempt.url)
}

/** Signs in with a second tab, so that this tab keeps its content. */
export async function signInElsewhere (issuer: string): Promise<void> {
  const attempt = await start(issuer)
  const channel = new BroadcastChannel(channelName)
  open(attempt.url, '_blank', 'noopener')
  const callbackUrl = await new Promise<string>((resolve) => {
    channel.onmessage = ({ data }: MessageEvent<string>) => { if (stateOf(data) === attempt.state) resolve(data) }
  })
  channel.postMessage(location.origin)
  channel.close()
  await finish(attempt, callbackUrl)
}

/** Completes a sign-in if the issuer has sent the browser to this page. Returns true in a second tab. */
export async function finishSignIn (): Promise<boolean> {
  const callbackUrl = location.href
  const state = stateOf(callbackUrl)
  if (state === null) return false
  const attempt = storedAttempt()
  sessionStorage.removeItem(attemptKey)
  // Removes the code from the address bar and the history.
  history.replaceState(null, '', location.pathname + (attempt?.page ?? ''))
  if (attempt?.state !== state) return handOver(callbackUrl)
  await finish(attempt, callbackUrl).catch((error: Error) => {
    lastFailure = error
    // Without this, a node that anonymous callers can read would not show the failure.
    history.replaceState(null, '', link(['sign-in']))
    sessionStorage.setItem(attemptKey, JSON.stringify({ page: attempt.page }))
  })
  return false
}

/** Returns false if no tab waits for this sign-in, for example because the address is a bookmark. */
async function handOver (callbackUrl: string): Promise<boolean> {
  const channel = new BroadcastChannel(channelName)
  channel.postMessage(callbackUrl)
  const isReceived = await new Promise<boolean>((resolve) => {
    channel.onmessage = () => resolve(true)
    setTimeout(() => resolve(false), 3000)
  })
  channel.close()
  if (isReceived) close()
  return isReceived
}

async function start (issuer: string): Promise<Attempt> {
  // Only the browser knows the address of the console behind a proxy.
  const redirectUrl = location.origin + location.pathname
  return { issuer, ...await post<Authorization>(url`auth/sso/${issuer}/authorize`, { redirectUrl }) }
}

async function finish ({ issuer, state, verifier }: Attempt, callbackUrl: string): Promise<void> {
  setSession(issuer, await post<Granted>(url`auth/sso/${issuer}/token`, { callbackUrl, state, verifier }))
}

/** After a failure, only `page` remains. */
function storedAttempt (): Attempt & { page: string } | null {
  return JSON.parse(sessionStorage.getItem(attemptKey) ?? 'null') as Attempt & { page: string } | null
}

function stateOf (address: string): string | null {
  return new URL(address).searchParams.get('state')
}
