import assert from 'node:assert/strict'
import t from 'tap'
import type { Append } from '../../../plugins/raft/core/messages.ts'
import { BinaryReader, BinaryWriter } from '../../../lib/binary.ts'
import {
  decodeMessage, messageBytesMax, readConfiguration, writeConfiguration, writeMessage,
} from '../../../plugins/raft/transport/codec.ts'
import fc, { holds } from '../../support/fast-check.ts'
import { anyMessage, configuration, encodeMessage, messages } from './messages.ts'

for (const [type, message] of Object.entries(messages)) {
  t.test(`encodes and decodes ${type}`, async (t) => {
    await holds(t, fc.property(message, (value) => {
      // fast-check creates objects without a prototype, which `deepEqual` treats as different.
      assert.deepEqual(decodeMessage(encodeMessage(value)), toPlain(value))
    }), { numRuns: 50 })
  })
}

t.test('writes a message at an offset without changing other bytes', async (t) => {
  await holds(t, fc.property(anyMessage, fc.nat({ max: 50 }), (message, at) => {
    const target = Buffer.alloc(at + messageBytesMax(message) + 10, 0xee)
    const end = writeMessage(message, target, at)
    assert.ok(end <= at + messageBytesMax(message))
    assert.deepEqual(decodeMessage(target.subarray(at, end)), toPlain(message))
    assert.ok(target.subarray(0, at).every((byte) => byte === 0xee), 'keeps the bytes before the message')
    assert.ok(target.subarray(end).every((byte) => byte === 0xee), 'keeps the bytes after the message')
  }), { numRuns: 300 })
})

t.test('rejects a truncated message and extra bytes', async (t) => {
  await holds(t, fc.property(anyMessage, fc.nat(), (message, random) => {
    const bytes = encodeMessage(message)
    assert.throws(() => decodeMessage(bytes.subarray(0, random % bytes.length)), RangeError)
    assert.throws(() => decodeMessage(Buffer.concat([bytes, Buffer.alloc(1 + random % 9)])), RangeError)
  }), { numRuns: 300 })
})

t.test('decoding damaged bytes returns a message or throws a RangeError', async (t) => {
  const change = fc.tuple(fc.nat(), fc.nat({ max: 255 }))
  await holds(t, fc.property(anyMessage, fc.array(change, { minLength: 1, maxLength: 8 }),
    (message, changes) => {
      const bytes = Buffer.from(encodeMessage(message))
      for (const [at, value] of changes) bytes[at % bytes.length] = value
      assert.ok(isMessageOrRangeError(bytes))
    }), { numRuns: 1000 })
})

t.test('decoding random bytes returns a message or throws a RangeError', async (t) => {
  await holds(t, fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat({ max: 14 }), (noise, type) => {
    assert.ok(isMessageOrRangeError(Buffer.from(noise)))
    assert.ok(isMessageOrRangeError(Buffer.concat([Buffer.from([type]), noise])))
  }), { numRuns: 1000 })
})

t.test('allocates no memory for entries if the message is too short for their number', async (t) => {
  const envelope = { from: '0'.repeat(16), to: '1'.repeat(16), term: 1 }
  const propose = Buffer.from(encodeMessage({ type: 'propose', ...envelope, entries: [] }))
  const append = Buffer.from(encodeMessage({ type: 'append', ...envelope, index: 1, logTerm: 1, commit: 1, entries: [] }))
  for (const bytes of [propose, append]) {
    for (const count of [0xffff_ffff, 30_000_000]) {
      bytes.writeUInt32BE(count, bytes.length - 4)
      const before = process.memoryUsage().heapUsed
      t.throws(() => decodeMessage(bytes), RangeError)
      t.ok(process.memoryUsage().heapUsed - before < 50_000_000)
    }
  }
})

t.test('rejects numbers above 2^53 and invalid flags', async (t) => {
  const bytes = encodeMessage({
    type: 'append-response', from: '0'.repeat(16), to: '1'.repeat(16), term: 1, index: 1, reject: true, hint: 1, hintTerm: 1,
  })
  const number = Buffer.from(bytes)
  number.fill(0xff, 1, 9)
  t.throws(() => decodeMessage(number), /too large/)
  const flag = Buffer.from(bytes)
  flag[33] = 2
  t.throws(() => decodeMessage(flag), /flag/)
})

t.test('rejects an invalid node id when encoding', async (t) => {
  for (const from of ['', 'abc', 'g'.repeat(16), '0'.repeat(15), '0'.repeat(17)]) {
    t.throws(() => encodeMessage({ type: 'timeout-now', from, to: '1'.repeat(16), term: 1 }), RangeError)
  }
})

t.test('copies the data of a small append out of a large buffer, so that the buffer can be freed', async (t) => {
  const message = encodeMessage({
    type: 'append',
    from: '0'.repeat(16),
    to: '1'.repeat(16),
    term: 1,
    index: 0,
    logTerm: 0,
    commit: 0,
    entries: [{ index: 1, term: 1, type: 0, data: Buffer.alloc(5000, 1) }],
  })
  for (const [chunkBytes, isCopy] of [[64 * 1024, true], [message.length, false], [30_000, false]] as const) {
    const chunk = Buffer.allocUnsafeSlow(chunkBytes)
    message.copy(chunk)
    const { entries } = decodeMessage(chunk.subarray(0, message.length)) as Append
    const { data } = entries[0]!
    t.equal(data.buffer !== chunk.buffer, isCopy, `buffer of ${chunkBytes} bytes`)
    t.ok(data.equals(Buffer.alloc(5000, 1)))
  }
})

t.test('encodes and decodes a configuration', async (t) => {
  await holds(t, fc.property(configuration, (value) => {
    const out = new BinaryWriter()
    writeConfiguration(out, value)
    assert.deepEqual(readConfiguration(new BinaryReader(out.finish())), toPlain(value))
  }))
})

function isMessageOrRangeError (bytes: Buffer): boolean {
  try {
    return typeof decodeMessage(bytes).type === 'string'
  } catch (error) {
    return error instanceof RangeError
  }
}

/** Returns a copy with ordinary objects. */
function toPlain (value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value
  if (Array.isArray(value)) return value.map(toPlain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, toPlain(field)]))
}
