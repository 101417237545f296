import { test } from 'tap'
import { escapeLineSeparators, timestampText } from '../../model/json/raw-json.ts'
import fc, { holds } from '../support/fast-check.ts'

test('escapes the line separators and no other characters', async (t) => {
  const unit = fc.constantFrom('\u0084', '\u0085', '\u0145', '\u2027', '\u2028', '\u2029', '\u202a', '\u2068', '\u3028', 'a', '\\', '😀')
  await holds(t, fc.property(fc.string({ unit }), (text) => {
    const expected = JSON.stringify(text).replaceAll('\u0085', '\\u0085').replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')
    return escapeLineSeparators(Buffer.from(JSON.stringify(text))).toString() === expected
  }), { numRuns: 1000 })
})

test('formats each timestamp like toISOString', async (t) => {
  const nearMidnight = fc.tuple(fc.integer({ min: 0, max: 30_000 }), fc.integer({ min: -1001, max: 1001 }))
    .map(([day, ms]) => day * 86_400_000 + ms)
  const timestamps = fc.oneof(nearMidnight, fc.date({ noInvalidDate: true }).map(Number))
  await holds(t, fc.property(timestamps, (ms) => timestampText(ms) === new Date(ms).toISOString()), { numRuns: 5000 })
})
