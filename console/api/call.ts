/** Requests to the node that serves this page. URLs are relative, because a proxy can add a path prefix. */
import type { Granted, SignOut } from '../../presentation/responses.ts'

/** An error response of the node (RFC 9457). The status is 0 if there was no response. */
export class ApiError extends Error {
  readonly status: number
  readonly code: string
  readonly facts: Record<string, unknown>

  constructor (status: number, problem: Record<string, unknown>) {
    super(String(problem.detail ?? `The node responded with status ${status}.`))
    this.status = status
    this.code = String(problem.code ?? '')
    this.facts = problem
  }
}

/** Sent to `window` with the ApiError as `detail` when a read fails because the node requires valid credentials. */
export const signedOutEvent = 'signed-out'

/** Sent to `window` when a sign-in with single sign-on has expired, and the page must stay because of an edit. */
export const expiredEvent = 'sign-in-expired'

/** The browser deletes these entries when the tab is closed. */
const storageKey = 'authorization'
const sessionKey = 'sso-session'

/** A sign-in with single sign-on. */
export interface Session {
  issuer: string
  refreshToken?: string | undefined
}

/**
 * Replaces the credentials at once, even if the issuer is unavailable. Resolves to a warning if an earlier sign-in with
 * single sign-on stays valid, and otherwise to null.
 *
 * @param authorization value of the Authorization header, or null to send none
 */
export async function setCredentials (authorization: string | null): Promise<string | null> {
  const session = currentSession()
  sessionStorage.removeItem(sessionKey)
  if (authorization === null) sessionStorage.removeItem(storageKey)
  else sessionStorage.setItem(storageKey, authorization)
  return session === null ? null : await revoke(session)
}

async function revoke ({ issuer, refreshToken }: Session): Promise<string | null> {
  if (refreshToken === undefined) return 'Nothing was revoked. A copy of your sign-in stays valid until it expires.'
  const remedy = 'A copy of your sign-in stays valid until you end your sessions at the issuer.'
  try {
    const { revoked } = await post<SignOut>(url`auth/sso/${issuer}/revoke`, { refreshToken })
    return revoked ? null : `Nothing was revoked, because the issuer ${issuer} does not support this. ${remedy}`
  } catch (error) {
    return `The revocation failed. ${(error as Error).message} ${remedy}`
  }
}

export function hasCredentials (): boolean {
  return sessionStorage.getItem(storageKey) !== null
}

export function currentSession (): Session | null {
  return JSON.parse(sessionStorage.getItem(sessionKey) ?? 'null') as Session | null
}

export function setSession (issuer: string, { token, refreshToken }: Granted): void {
  sessionStorage.setItem(storageKey, `Bearer ${token}`)
  sessionStorage.setItem(sessionKey, JSON.stringify({ issuer, refreshToken }))
}

export interface CallOptions {
  method?: string
  headers?: Record<string, string>
  /** JSON text */
  body?: string
  signal?: AbortSignal | undefined
  /** The user has not caused the request, so its failure must not replace the page with the sign-in page. */
  isBackground?: boolean
}

/** All requests share one renewal, because a refresh token can be valid only once. */
let renewal: Promise<void> | null = null

/**
 * Sends a request with the credentials of this tab. Renews an expired token from single sign-on.
 *
 * @throws ApiError
 */
export async function call (url: string, options: CallOptions = {}): Promise<Response> {
  const authorization = sessionStorage.getItem(storageKey)
  let response = await send(url, options, authorization)
  if (response.status === 401 && currentSession() !== null) {
    if (sessionStorage.getItem(storageKey) === authorization) renewal ??= renew().finally(() => { renewal = null })
    await renewal
    const renewed = sessionStorage.getItem(storageKey)
    // The node has not processed the request, so a write can be repeated.
    if (renewed !== authorization) response = await send(url, options, renewed)
  }
  if (response.ok) return response
  const error = await errorOf(response)
  if (error.status !== 401 || options.isBackground) throw error
  if ((options.method ?? 'GET') === 'GET' && document.querySelector('textarea, .value-field') === null) {
    window.dispatchEvent(new CustomEvent(signedOutEvent, { detail: error }))
    throw error
  }
  // The sign-in page would replace the page with the edited text.
  if (currentSession() === null) {
    throw new ApiError(401, { ...error.facts, detail: 'The node rejected your credentials. Copy your text, then reload the page to sign in again.' })
  }
  window.dispatchEvent(new Event(expiredEvent))
  throw new ApiError(401, { ...error.facts, detail: 'Nothing was changed. Sign in again at the top of this page, then repeat the action.' })
}

/** Replaces the token if the issuer agrees. Throws ApiError if the node or the issuer is unavailable. */
async function renew (): Promise<void> {
  const { issuer, refreshToken } = currentSession()!
  if (refreshToken === undefined) return
  const granted = await post<Granted>(url`auth/sso/${issuer}/token`, { refreshToken }).catch((error: ApiError) => {
    if (error.code === 'SIGN_IN_FAILED' || error.code === 'ISSUER_NOT_FOUND') return null
    throw error
  })
  // The user may have signed out in the meantime.
  if (currentSession()?.refreshToken !== refreshToken) return
  if (granted === null) sessionStorage.setItem(sessionKey, JSON.stringify({ issuer }))
  else setSession(issuer, { refreshToken, ...granted })
}

/** Sends a step of a sign-in, without credentials. */
export async function post<T> (url: string, body: object): Promise<T> {
  const response = await send(url, { method: 'POST', body: JSON.stringify(body) }, null)
  if (!response.ok) throw await errorOf(response)
  return await response.json() as T
}

async function errorOf (response: Response): Promise<ApiError> {
  return new ApiError(response.status, await response.json().catch(() => ({})) as Record<string, unknown>)
}

function send (url: string, { method = 'GET', headers, body, signal }: CallOptions, authorization: string | null): Promise<Response> {
  return fetch(url, {
    method,
    headers: {
      // With this header, the node omits the challenge that makes browsers open their own login dialog.
      'x-requested-with': 'console',
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      ...(authorization === null ? {} : { authorization }),
      ...headers,
    },
    ...(body === undefined ? {} : { body }),
    signal: signal ?? null,
  }).catch((error: Error) => {
    if (error.name === 'AbortError') throw error
    throw new ApiError(0, { detail: 'The node does not respond. Check that it is running.' })
  })
}

/** Reads JSON. Numbers with more digits than a JavaScript number lose them, so read values with `call`. */
export async function get<T> (url: string, signal?: AbortSignal, options: CallOptions = {}): Promise<T> {
  return await (await call(url, { ...options, signal })).json() as T
}

/** Builds a URL and encodes the inserted names: url`tenants/${tenant}`. */
export function url (parts: TemplateStringsArray, ...names: unknown[]): string {
  return String.raw({ raw: parts }, ...names.map((name) => encodeURIComponent(String(name))))
}
