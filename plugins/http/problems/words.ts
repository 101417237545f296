/* Text and headers that several errors share. */

export function quoted (name: string): string {
  return JSON.stringify(name)
}

/** Adds a full stop to a reason if the full stop is missing. */
export function sentence (reason: string): string {
  return /[.!?]$/.test(reason) ? reason : `${reason}.`
}

export function retryAfter (seconds: number): Record<string, string> {
  return { 'retry-after': String(seconds) }
}
