/* Clients of Consul append /v1/kv/KEY to an address. They read 404 as "no keys", even if the address is wrong. */
import { Problem } from '../../model/problem.ts'

/** Removes the extra slashes around `v1`. Consul redirects, but many clients then lose the body of a write. */
export function withoutExtraSlashes (url: string): string {
  return url.startsWith('//') || url.startsWith('/v1//') ? url.replace(/^\/+v1\/+/, '/v1/') : url
}

/** Returns the error for a URL without a route, if a client of Consul has probably sent it. */
export function wrongConsulAddress (url: string): Problem | undefined {
  // The reason is logged, and the query can contain a token.
  const path = url.split('?', 1)[0]!
  if (!/(^|v1)\/kv(\/|$)/i.test(path.replace(/(\/|%2F)+/gi, '/'))) return undefined
  return new Problem('BAD_REQUEST', {
    reason: `this port has no route for ${JSON.stringify(path)}. The key-value API of Consul is at /v1/kv/ on the client port. ` +
      'Give the client an address with this port, and without a path or a slash at its end',
  })
}
