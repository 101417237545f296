import { test } from 'tap'
import { parseMoment } from '../../../cli/options/moment.ts'

process.env.TZ = 'Europe/Berlin'

const parse = (text: string, now: string): string => (parseMoment(text, new Date(now)) as { at: string }).at

test('refuses a day without a time at every hour', async (t) => {
  for (let hour = 0; hour < 24; hour++) {
    for (const text of ['2026-12-16', 'friday', 'dec 16', 'today', 'last night', 'yesterday morning', 'this month']) {
      t.throws(() => parseMoment(text, new Date(2026, 11, 22, hour, 30)), /^Add a time/, `${text} at ${hour}:30`)
    }
    t.strictSame(parseMoment('yesterday', new Date(2026, 11, 22, hour, 30)), { at: new Date(2026, 11, 21, hour, 30).toISOString() })
  }
})

test('reads times across a change of the clocks', async (t) => {
  const now = '2026-10-25T09:10Z'
  t.equal(parse('2 days ago 9:00', now), '2026-10-23T07:00:00.000Z')
  t.equal(parse('2 days ago 9:00 +0100', now), '2026-10-23T08:00:00.000Z')
  t.equal(parse('10 hours ago', now), '2026-10-24T23:10:00.000Z')
  t.equal(parse('23:00 UTC', now), '2026-10-24T23:00:00.000Z')
  t.equal(parse('2:30', '2026-10-25T00:45Z'), '2026-10-25T00:30:00.000Z', 'the second 2:30 is still ahead')
  for (const text of ['2:30', '2026-10-25 02:30']) t.throws(() => parse(text, now), /Write 2026-10-25T00:30:00.000Z or 2026-10-25T01:30/)
  t.throws(() => parse('2026-03-29 02:30', now), /has skipped this time/)
})

test('takes the day from the zone that the text names', async (t) => {
  // In Berlin, it is already December 23.
  const now = '2026-12-22T23:30Z'
  t.equal(parse('23:45 UTC', now), '2026-12-21T23:45:00.000Z')
  t.equal(parse('yesterday 9:00 UTC', now), '2026-12-21T09:00:00.000Z')
  t.equal(parse('0:30 +1400', '2026-12-22T11:00Z'), '2026-12-22T10:30:00.000Z')
})

test('refuses periods and ambiguous zones', async (t) => {
  const now = '2026-12-22T12:00Z'
  for (const text of ['9:00-05:00', '9:00 to 10:00']) t.throws(() => parse(text, now), /^Write a time/)
  for (const zone of ['IST', 'CST']) t.throws(() => parse(`2026-12-01 9:00 ${zone}`, now), /^Several time zones/)
})
