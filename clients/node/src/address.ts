import { unescape } from 'node:querystring'

/** The parts of the URL of a node or proxy. */
export interface Address {
  /** The URL without credentials and without a trailing slash. */
  readonly base: string
  readonly isSecure: boolean
  /** Host and port as in a `Host` header. */
  readonly host: string
  /** A name, or an IP address without brackets. */
  readonly hostname: string
  /** The network interface of an IPv6 address, such as `%eth0`, or an empty text. */
  readonly zone: string
  readonly port: number
  /** The user name and password of the URL as the value of an `Authorization` header. */
  readonly authorization: string | undefined
}

/** Java accepts the zone of an IPv6 address, but the class `URL` does not. */
const zonePattern = /(?<=[/@]\[[\da-f:.]+)%[\w.]+(?=\])/i

/** Returns null unless the text is a URL with the scheme http or https. Ignores the query and the fragment. */
export function parseAddress (text: string): Address | null {
  const withoutZone = String(text).replace(zonePattern, '')
  if (!URL.canParse(withoutZone)) return null
  const { protocol, username, password, host, hostname, port, pathname } = new URL(withoutZone)
  if (protocol !== 'http:' && protocol !== 'https:') return null
  const isSecure = protocol === 'https:'
  const credentials = Buffer.from(`${unescape(username)}:${unescape(password)}`)
  return {
    base: `${protocol}//${host}${pathname.replace(/\/+$/, '')}`,
    isSecure,
    host,
    hostname: hostname.replace(/^\[|\]$/g, ''),
    zone: zonePattern.exec(text)?.[0] ?? '',
    port: port === '' ? (isSecure ? 443 : 80) : Number(port),
    authorization: username === '' && password === '' ? undefined : `Basic ${credentials.toString('base64')}`,
  }
}

/** Returns the text of an invalid URL for an error, which must not contain credentials. */
export function withoutCredentials (url: string): string {
  return String(url).replace(/.*@/s, '')
}
