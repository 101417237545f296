import assert from 'node:assert/strict'
import t from 'tap'
import type { Outcome } from '../../model/types.ts'
import { packOutcome, unpackOutcome, type PackedOutcome } from '../../storage/rows/packed-outcome.ts'
import fc, { holds } from '../support/fast-check.ts'

function putOf (revision: number, { timestamp = 1, created = true } = {}): Outcome {
  return { ok: true, branch: 'then', written: [{ revision, timestamp, created }], revision }
}

function wholeOf (parts: Outcome[]): Outcome {
  return { ok: true, branch: 'then', written: [], revision: 2000, parts }
}

const missing: Outcome = { ok: false, code: 'TENANT_NOT_FOUND', params: { tenant: 'a' }, revision: 7 }

const put = fc.record({ timestamp: fc.constantFrom(1, 1, 1, 2), created: fc.boolean() })

const part: fc.Arbitrary<Outcome> = fc.oneof(
  { weight: 8, arbitrary: put.map((options) => putOf(0, options)) },
  { weight: 1, arbitrary: fc.constant<Outcome>({ ok: true, branch: 'then', written: [], revision: 0 }) },
  { weight: 1, arbitrary: fc.constant(missing) }
)

t.test('stores 1,000 similar outcomes as one outcome and a repeat count', async (t) => {
  const text = JSON.stringify(packOutcome(wholeOf(Array.from({ length: 1000 }, (_, at) => putOf(at + 5)))))
  t.match(text, /"parts":\[\{[^[]*\[\{[^}]*\}\],"revision":5\},999\]\}$/)
})

t.test('restores all outcomes exactly', async (t) => {
  await holds(t, fc.property(fc.array(fc.record({ part, step: fc.constantFrom(1, 1, 1, 0, 2) })), (list) => {
    let revision = 10
    const whole = wholeOf(list.map(({ part, step }) => {
      revision += step
      return part.ok ? { ...part, written: part.written.map((one) => ({ ...one, revision })), revision } : part
    }))
    const text = JSON.stringify(packOutcome(whole))
    assert.deepEqual(unpackOutcome(JSON.parse(text) as PackedOutcome), whole)
  }))
})
