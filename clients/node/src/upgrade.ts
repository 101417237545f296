import { createHash, randomBytes } from 'node:crypto'
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http'

const keySuffix = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

/** Returns the headers that ask for a WebSocket. */
export function upgradeHeaders (): Record<string, string> {
  const key = randomBytes(16).toString('base64')
  return { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': key }
}

/** Checks a response with status 101 against its request (RFC 6455, section 4.1). */
export function acceptsUpgrade (response: IncomingHttpHeaders, request: OutgoingHttpHeaders = {}): boolean {
  const proof = createHash('sha1').update(`${request['sec-websocket-key']}${keySuffix}`).digest('base64')
  const isUpgrade = /(^|,)\s*upgrade\s*(,|$)/i.test(response.connection ?? '')
  const isWebSocket = response.upgrade?.toLowerCase() === 'websocket'
  const hasExtras = Boolean(response['sec-websocket-extensions'] || response['sec-websocket-protocol'])
  return isUpgrade && isWebSocket && !hasExtras && response['sec-websocket-accept'] === proof
}
