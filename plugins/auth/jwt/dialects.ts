/** The differences between identity providers that need no setting (docs/decisions/0110). */

import type { ServerMetadata } from 'openid-client'

/** The scopes for a name, an email address and a refresh token. */
const defaultScopes = ['profile', 'email', 'offline_access']

const google = 'https://accounts.google.com'

/**
 * Omits default scopes that the issuer does not list, because some issuers reject unknown scopes.
 *
 * @param scopes the setting of the issuer
 */
export function scopeOf (metadata: ServerMetadata, scopes: string[] | undefined): string {
  const supported = metadata.scopes_supported ?? defaultScopes
  const wanted = new Set(['openid', ...scopes ?? defaultScopes.filter((scope) => supported.includes(scope))])
  // For Google, this setting only selects `access_type`.
  if (metadata.issuer === google) wanted.delete('offline_access')
  return [...wanted].join(' ')
}

/** Returns the parameters with which a sign-in in a browser gets a refresh token, if the scopes ask for one. */
export function offlineParameters (metadata: ServerMetadata, scopes: string[] | undefined): Record<string, string> {
  if (!(scopes ?? defaultScopes).includes('offline_access')) return {}
  // Without the prompt, Google sends a refresh token only at the first sign-in of a user.
  if (metadata.issuer === google) return { access_type: 'offline', prompt: 'consent' }
  if (!scopeOf(metadata, scopes).split(' ').includes('offline_access')) return { access_type: 'offline' }
  // OpenID Connect Core 1.0, section 11
  return allowsConsentPrompt(metadata) ? { prompt: 'consent' } : {}
}

function allowsConsentPrompt (metadata: ServerMetadata): boolean {
  const { cloud_instance_name: entraCloud, prompt_values_supported: prompts } = metadata
  // With the prompt, Microsoft Entra ID ignores the consent of an administrator, and blocks users who cannot consent.
  if (entraCloud !== undefined) return false
  return !Array.isArray(prompts) || prompts.includes('consent')
}

/** Google calls the page of the device flow `verification_url`, as in a draft of RFC 8628. */
export async function standardDeviceResponse (response: Response): Promise<Response> {
  if (response.status !== 200) return response
  const body = await response.clone().json().catch(() => null) as Record<string, unknown> | null
  if (body?.verification_url === undefined) return response
  // Version 1 of Entra ID has the same name, and sends the interval as a string.
  const interval = Number(body.interval) || undefined
  return Response.json({ verification_uri: body.verification_url, ...body, interval })
}
