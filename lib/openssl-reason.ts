/** Returns the reason of a handshake failure from an OpenSSL error or a TLS alert. Null for other errors. */
export function opensslReason (message: string): string | null {
  return /SSL routines:[^:]*:([^:]+):/.exec(message)?.[1] ?? null
}
