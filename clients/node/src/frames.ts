import { isUtf8 } from 'node:buffer'
import { randomBytes } from 'node:crypto'

/** The parts of a WebSocket frame (RFC 6455, section 5.2). */
export const opcodes = { continuation: 0x0, text: 0x1, binary: 0x2, close: 0x8, ping: 0x9, pong: 0xa }
const opcodeBits = 0x0f
const reservedBits = 0x70
const finalBit = 0x80
const maskBit = 0x80
const shortMax = 125
const length16 = 126
const length64 = 127

/** RFC 6455, section 7.4.1. */
export const closeCodes = { normal: 1000, damaged: 1002, notText: 1003, notUtf8: 1007 }
const validCodeRanges = [[1000, 1003], [1007, 1014], [3000, 4999]] as const

/** The server has violated the protocol. */
export class FrameError extends SyntaxError {
  readonly closeCode: number

  constructor (closeCode = closeCodes.damaged, fault = 'damaged') {
    super(`A frame of the WebSocket is ${fault}`)
    this.closeCode = closeCode
  }
}

interface ControlListener {
  onPing: (payload: Buffer) => void
  /** Gets the code for the answer. */
  onClose: (code: number) => void
}

interface Head {
  opcode: number
  isFinal: boolean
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
 * @throws FrameError
 */
export async function * payloadsOf (
  connection: AsyncIterable<Buffer>, { onPing, onClose }: ControlListener
): AsyncGenerator<Buffer, void> {
  let rest: Buffer = Buffer.alloc(0)
  /** The missing bytes of the current frame. */
  let left = 0
  /** True if more fragments follow the current frame. */
  let isInMessage = false
  const decoder = new TextDecoder('utf-8', { fatal: true })
  const assertText = (part?: Buffer): void => {
    try {
      decoder.decode(part, { stream: left > 0 || isInMessage })
    } catch {
      throw new FrameError(closeCodes.notUtf8, 'not UTF-8')
    }
  }
  for await (const chunk of connection) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    while (rest.length > 0) {
      if (left > 0) {
        const part = rest.subarray(0, left)
        rest = rest.subarray(part.length)
        left -= part.length
        assertText(part)
        yield part
        continue
      }
      const head = parseHead(rest, isInMessage)
      if (head === null) break
      const { opcode, isFinal, start, length } = head
      const isControl = opcode >= opcodes.close
      const end = isControl ? start + length : start
      if (end > rest.length) break
      if (opcode === opcodes.close) return onClose(answerToClose(rest.subarray(start, end)))
      if (opcode === opcodes.ping) onPing(rest.subarray(start, end))
      rest = rest.subarray(end)
      if (isControl) continue
      left = length
      isInMessage = !isFinal
      if (length === 0) assertText()
    }
  }
}

/** Returns null if the head is incomplete. */
function parseHead (bytes: Buffer, isInMessage: boolean): Head | null {
  const [first, length] = bytes
  if (first === undefined || length === undefined) return null
  const head = { opcode: first & opcodeBits, isFinal: (first & finalBit) !== 0, start: 2, length }
  const hasWrongBits = (first & reservedBits) !== 0 || (length & maskBit) !== 0
  if (hasWrongBits || !isAllowed(head, isInMessage)) throw new FrameError()
  if (head.opcode === opcodes.binary) throw new FrameError(closeCodes.notText, 'not text')
  if (length === length16) return bytes.length < 4 ? null : { ...head, start: 4, length: bytes.readUInt16BE(2) }
  if (length !== length64) return head
  if (bytes.length < 10) return null
  const longLength = Number(bytes.readBigInt64BE(2))
  if (longLength < 0) throw new FrameError()
  return { ...head, start: 10, length: longLength }
}

function isAllowed ({ opcode, isFinal, length }: Head, isInMessage: boolean): boolean {
  if (opcode === opcodes.continuation) return isInMessage
  if (opcode === opcodes.text || opcode === opcodes.binary) return !isInMessage
  return opcode >= opcodes.close && opcode <= opcodes.pong && isFinal && length <= shortMax
}

function answerToClose (payload: Buffer): number {
  if (payload.length === 0) return closeCodes.normal
  if (payload.length === 1) return closeCodes.damaged
  if (!isUtf8(payload.subarray(2))) return closeCodes.notUtf8
  const code = payload.readUInt16BE()
  return validCodeRanges.some(([min, max]) => code >= min && code <= max) ? code : closeCodes.damaged
}
