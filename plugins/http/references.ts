/**
 * Returns a reference to an API path, relative to the URL of the request (RFC 3986, section 4.2). An absolute path
 * would be wrong if a proxy serves the node under a path prefix. `X-Forwarded-Prefix` would need configuration in each
 * proxy, and Java resolves a reference with only a query to another path.
 *
 * @param path the path with its query, such as `/changes?since=3`
 * @param requestUrl the request target
 */
export function referenceTo (path: string, requestUrl: string): string {
  const requestPath = requestUrl.replace(/^https?:\/\/[^/]*/, '').split('?', 1)[0]!
  const folders = requestPath.split('/').length - 2
  return '../'.repeat(folders) + path.slice(1)
}
