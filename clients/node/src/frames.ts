import { randomBytes } from 'node:crypto'

/** The parts of a WebSocket frame (RFC 6455, section 5.2). */
export const opcodes = { text: 0x1, close: 0x8, ping: 0x9, pong: 0xa }
const opcodeBits = 0x0f
const finalBit = 0x80
const maskBit = 0x80
const shortMax = 125
const length16 = 126
const length64 = 127

interface Head {
  opcode: number
  /** The offset of the payload. */
  start: number
  length: number
}

/** Returns a frame of a client. The payload must have less than 64 KiB. */
export function frameOf (opcode: number, payload: Buffer): Buffer {
  const { length } = payload
  const size = length > shortMax ? [maskBit | length16, length >> 8, length & 0xff] : [maskBit | length]
  const mask = randomBytes(4)
  const masked = payload.map((byte, at) => byte ^ mask[at % 4]!)
  return Buffer.concat([Buffer.from([finalBit | opcode, ...size]), mask, masked])
}

/**
 * Yields the data of a server as it arrives, without the borders of frames and messages. Ends at the frame `close`.
 *
 * @throws SyntaxError if a frame is damaged
 */
export async function * payloadsOf (
  connection: AsyncIterable<Buffer>, onPing: (payload: Buffer) => void
): AsyncGenerator<Buffer, void> {
  let rest: Buffer = Buffer.alloc(0)
  /** The missing bytes of the current frame. */
  let left = 0
  for await (const chunk of connection) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    while (rest.length > 0) {
      if (left > 0) {
        const part = rest.subarray(0, left)
        rest = rest.subarray(part.length)
        left -= part.length
        yield part
        continue
      }
      const head = parseHead(rest)
      if (head === null) break
      const { opcode, start, length } = head
      const isControl = opcode >= opcodes.close
      const end = isControl ? start + length : start
      if (end > rest.length) break
      if (opcode === opcodes.close) return
      if (opcode === opcodes.ping) onPing(rest.subarray(start, end))
      if (!isControl) left = length
      rest = rest.subarray(end)
    }
  }
}

/** Returns null if the head is incomplete. */
function parseHead (bytes: Buffer): Head | null {
  if (bytes.length < 2) return null
  const opcode = bytes[0]! & opcodeBits
  const length = bytes[1]!
  const isLongControl = opcode >= opcodes.close && length > shortMax
  if ((length & maskBit) !== 0 || isLongControl) throw new SyntaxError('A frame of the WebSocket is damaged')
  if (length === length16) return bytes.length < 4 ? null : { opcode, start: 4, length: bytes.readUInt16BE(2) }
  if (length !== length64) return { opcode, start: 2, length }
  return bytes.length < 10 ? null : { opcode, start: 10, length: Number(bytes.readBigUInt64BE(2)) }
}
