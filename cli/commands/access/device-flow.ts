import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { ChangewellError, isTemporary } from '../../../clients/node/src/error.ts'
import type { DeviceFlow, Granted, PendingSignIn, SignInIssuers } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import type { Call } from '../../api/call.ts'
import type { Profile } from '../../api/profile.ts'
import { sessionOf } from '../../api/session.ts'
import { lacksRoute } from '../../api/old-node.ts'

/** RFC 8628, section 3.5 */
const slowDownSeconds = 5

/**
 * Lets the user sign in with a browser on any machine, and waits for the token. The node talks to the issuer.
 *
 * @param wanted name of the issuer; optional if the cluster has only one issuer for people
 */
export async function signInWithDevice (call: Call, wanted: string | undefined): Promise<Omit<Profile, 'url'>> {
  const issuer = await selectIssuer(call, wanted)
  const path = `/auth/sso/${encodeURIComponent(issuer)}`
  const started = (await call<DeviceFlow>('POST', `${path}/device`, {})).body
  stderr.write(`To sign in, open this page and confirm the code ${escapeLine(started.userCode)}:\n\n  ${escapeLine(started.url)}\n\n`)
  const deadline = performance.now() + started.expiresInSeconds * 1000
  for (let seconds = Math.max(1, started.intervalSeconds); performance.now() < deadline;) {
    await sleep(seconds * 1000)
    const answer = await call('POST', `${path}/token`, { deviceCode: started.deviceCode }).catch((error: Error) => {
      if (error.cause instanceof ChangewellError && isTemporary(error.cause)) return null
      throw error
    })
    if (answer?.status === 200) return sessionOf(issuer, answer.body as Granted)
    if (answer === null || (answer.body as PendingSignIn).slowDown) seconds += slowDownSeconds
  }
  throw new ExplainedError('the code has expired. Run the command again.')
}

/** Returns the issuers at which people can sign in. */
export async function signInIssuers (call: Call): Promise<string[]> {
  try {
    return (await call<SignInIssuers>('GET', '/auth/sso')).body.issuers.map(({ name }) => name)
  } catch (error) {
    if (lacksRoute(error)) return []
    throw error
  }
}

async function selectIssuer (call: Call, wanted: string | undefined): Promise<string> {
  const names = await signInIssuers(call)
  if (names.length === 0) {
    throw new ExplainedError('this cluster has no single sign-on. Log in without --sso, or ask an administrator to run: changewell issuers set')
  }
  if (wanted === undefined ? names.length === 1 : names.includes(wanted)) return wanted ?? names[0]!
  throw new ExplainedError(`select an issuer with --issuer: ${names.join(', ')}`, 2)
}
