import { referenceTo } from '../plugins/http/references.ts'

/** Text and headers that several errors share. */

export function quoted (name: string): string {
  return JSON.stringify(name)
}

/** Adds a full stop to a reason if the full stop is missing. */
export function sentence (reason: string): string {
  return /[.!?]$/.test(reason) ? reason : `${reason}.`
}

/** Returns the text for the invalid part of a request, such as `field /changes/0/key` or `parameter limit`. */
export function partNamed (field: string): string {
  if (field.startsWith('/')) return `field ${field}`
  return field === 'body' || field === 'path' ? `request ${field}` : `parameter ${field}`
}

export function retryAfter (seconds: number): Record<string, string> {
  return { 'retry-after': String(seconds) }
}

/**
 * Returns the `Location` header with the URL of the receipt, or no header if `receipt` is undefined. Commands that
 * change the cluster settings or the node list have no receipt.
 */
export function receiptLocation (receipt: string | undefined, requestUrl: string): Record<string, string> {
  return receipt === undefined ? {} : { location: referenceTo(`/receipts/${receipt}`, requestUrl) }
}

/** Explains how to find out whether a write with an unknown outcome was applied. */
export function howToFollowUp (receipt: string | undefined): string {
  const retry = 'A retry is safe with the same Idempotency-Key. Without an Idempotency-Key, check the data before you retry.'
  return receipt === undefined ? retry : `GET /receipts/${receipt} on any node returns the outcome. ${retry}`
}

/** Explains why a client certificate does not identify a caller. Returns an empty text if `subject` is undefined. */
export function unnamedCertificate (subject: string | undefined): string {
  if (subject === undefined) return ''
  const description = subject === '' ? 'without a subject' : subject
  return `The client certificate (${description}) does not identify a caller: it needs one common name or a subject alternative name. `
}

/** The advice for a missing key or collection. A write would hide an inherited value, so reading comes first. */
export function inheritOrCreate (tenant: string, request: string): string {
  if (!tenant.includes('/')) return `Create it with ${request}.`
  return `If the tenant inherits it, read it with inherit=true. Otherwise, create it with ${request}.`
}

export function roleAdvice (mayPropose: boolean): string {
  return mayPropose
    ? 'It can propose the change to a second person: add --propose to the command, or send "propose":true to POST /imports.'
    : 'An administrator can grant the role with a token, a rule or the policy file (CHANGEWELL_AUTH_POLICY).'
}

export function checkName (hook: string, plugin: string | undefined): string {
  return plugin === undefined ? `Validation hook ${quoted(hook)}` : `Check ${quoted(hook)} of plugin ${quoted(plugin)}`
}
