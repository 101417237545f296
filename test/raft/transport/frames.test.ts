import assert from 'node:assert/strict'
import t from 'tap'
import { FrameError, FrameReader } from '../../../plugins/raft/transport/frames.ts'
import fc, { holds } from '../../support/fast-check.ts'
import { encodeFrame } from './node.ts'

interface Frame {
  kind: number
  payload: Buffer
}

const frame = fc.record({
  kind: fc.nat({ max: 255 }),
  payload: fc.oneof(
    { weight: 3, arbitrary: fc.uint8Array({ maxLength: 20 }) },
    { weight: 1, arbitrary: fc.uint8Array({ minLength: 1000, maxLength: 5000, size: 'max' }) }
  ).map((bytes) => Buffer.from(bytes)),
})

t.test('reads frames from a stream that is split at any position', async (t) => {
  const chunkLengths = fc.oneof(
    fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1 }),
    fc.array(fc.integer({ min: 1, max: 4000 }), { minLength: 1 })
  )
  await holds(t, fc.property(fc.array(frame, { maxLength: 20 }), chunkLengths, (frames, lengths) => {
    const seen: Frame[] = []
    const reader = new FrameReader(1_000_000, (kind, payload) => seen.push({ kind, payload }))
    const stream = Buffer.concat(frames.map(({ kind, payload }) => encodeFrame(kind, payload)))
    for (let at = 0, i = 0; at < stream.length; i++) {
      const end = at + lengths[i % lengths.length]!
      // Copy each chunk into new memory, as a socket does.
      reader.push(Buffer.from(stream.subarray(at, end)))
      at = end
    }
    assert.equal(seen.length, frames.length)
    assert.ok(seen.every(({ kind, payload }, at) => kind === frames[at]!.kind && payload.equals(frames[at]!.payload)))
  }), { numRuns: 300 })
})

t.test('does not copy a payload that arrives in one chunk', async (t) => {
  const chunk = Buffer.concat([1, 2, 3].map((kind) => encodeFrame(kind, Buffer.alloc(5000, kind))))
  const kinds: number[] = []
  const reader = new FrameReader(1_000_000, (kind, payload) => {
    kinds.push(kind)
    t.equal(payload.buffer, chunk.buffer)
    t.ok(payload.equals(Buffer.alloc(5000, kind)))
  })
  reader.push(chunk)
  t.strictSame(kinds, [1, 2, 3])
})

t.test('rejects a frame with an invalid length before its payload arrives', async (t) => {
  for (const length of [0, 101, 0xffff_ffff]) {
    const head = Buffer.alloc(5)
    head.writeUInt32BE(length)
    const reader = new FrameReader(100, () => t.fail('unexpected frame'))
    t.throws(() => reader.push(head), FrameError, `${length} in one chunk`)
    const byteReader = new FrameReader(100, () => t.fail('unexpected frame'))
    for (const byte of head.subarray(0, 4)) byteReader.push(Buffer.from([byte]))
    t.throws(() => byteReader.push(head.subarray(4)), FrameError, `${length} byte by byte`)
  }
})

t.test('accepts a frame of the maximum length', async (t) => {
  let payloadBytes = -1
  const reader = new FrameReader(100, (_kind, payload) => { payloadBytes = payload.length })
  reader.push(encodeFrame(1, Buffer.alloc(99)))
  t.equal(payloadBytes, 99)
})
