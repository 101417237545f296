import { test } from 'tap'
import { alarmText, percentText } from '../../../model/requests.ts'
import { Differences, nothing, Window, type Period } from '../../../model/traffic/counts.ts'
import { alarmEvidence, findWorse, type Sample } from '../../../model/traffic/rule.ts'

const period = (failed: number, total: number): Period => ({ ...nothing, failed, total, ms: 1000 * total })

function sample (own: Period, fields: Partial<Sample> = {}): Sample {
  const references = { others: period(2, 1190), past: period(2, 1800), before: nothing }
  return { own, ...references, usualPart: 1 / 3, isStarting: false, ...fields }
}

function alarmOf (samples: Sample[], past = period(8, 7200), programs = 1) {
  const finding = findWorse(samples, past, [])
  return finding !== null && finding.evidence > alarmEvidence(programs) ? finding.signal : null
}

test('finds a share that is clearly above twice the usual one', async (t) => {
  const finding = findWorse([sample(period(41, 402))], period(8, 7200), [])!
  t.equal(alarmText(finding.signal, finding), 'With the change, 41 of 402 requests failed (10 %). Without it, 2 of 1,190 did')
  t.equal(alarmOf([sample(period(41, 402))]), 'failed')
  t.equal(alarmOf([sample(period(5, 402))]), null, 'not clear')
  t.equal(alarmOf([sample(period(4, 4))]), null, 'one client')
  t.equal(alarmOf([sample(period(7000, 1e6))]), null, 'within the margin')
})

test('takes the highest reference', async (t) => {
  const own = period(41, 402)
  t.equal(alarmOf([sample(own, { others: period(100, 1190) })]), null, 'the others fail too')
  t.equal(alarmOf([sample(own, { past: period(150, 1800) })]), null, 'this host has always failed')
  t.equal(alarmOf([sample(own, { before: period(5, 30) })]), null, 'its trouble has started before')
  t.equal(alarmOf([sample(own, { past: nothing, others: nothing })], period(500, 7200)), null, 'a new instance of a flaky program')
})

test('finds a total failure of a program that usually fails half of its requests', async (t) => {
  const half = period(900, 1800)
  t.equal(alarmOf([sample(period(60, 60), { others: half, past: half })], half), 'failed')
})

test('needs more evidence among many programs', async (t) => {
  const samples = [sample(period(7, 100))]
  t.strictSame([alarmOf(samples), alarmOf(samples, undefined, 500)], ['failed', null])
})

test('tolerates one broken host among five, but not among four', async (t) => {
  const [broken, well] = [sample(period(100, 100)), sample(period(0, 100))]
  t.strictSame([alarmOf([broken, well, well, well]), alarmOf([broken, well, well, well, well])], ['failed', null])
})

test('counts only the failures of an instance that is starting', async (t) => {
  t.equal(alarmOf([sample(period(20, 20), { isStarting: true })]), 'failed')
  t.equal(alarmOf([sample({ ...period(0, 20), slow: 20 }, { isStarting: true })]), null)
})

test('misses requests only if the instance had some, and the others still get theirs', async (t) => {
  const own = { ...nothing, ms: 60_000 }
  t.equal(alarmOf([sample(own)]), 'idle')
  t.equal(alarmOf([sample({ ...own, ms: 15_000 }, { past: { ...period(0, 1e5), ms: 1e6 } })]), null, 'a slow scrape')
  t.equal(alarmOf([sample(own, { others: nothing })]), null, 'night')
  t.equal(alarmOf([sample(own, { past: { ...nothing, ms: 1e6 }, usualPart: 0 })]), null, 'a standby')
})

test('counts no request twice when the counters fall, or fall and return', async (t) => {
  function totalsOf (...counters: number[]) {
    const differences = new Differences()
    return counters.map((total) => differences.next(period(0, total), 5000).total)
  }

  t.strictSame(totalsOf(100, 110, 3, 13, 23), [0, 10, 0, 10, 10])
  t.strictSame(totalsOf(100, 110, 0, 0, 140, 150), [0, 10, 0, 0, 30, 10])
})

test('never counts more failures than requests', async (t) => {
  const differences = new Differences()
  differences.next(period(3, 100), 0)
  t.strictSame(differences.next(period(8, 102), 5000), { ...nothing, total: 5, failed: 5, ms: 5000 })
})

test('keeps between one and two lengths in a window', async (t) => {
  const window = new Window(2000)
  const totals = [1, 2, 3, 4, 5, 6].map(() => {
    window.add(period(0, 1))
    return window.sum.total
  })
  t.strictSame(totals, [1, 2, 3, 4, 3, 4])
})

test('never rounds a percentage to none or to all', async (t) => {
  t.strictSame([0, 1, 25, 4150, 9999, 10_000].map((part) => percentText(part, 10_000)), ['0 %', 'under 0.1 %', '0.3 %', '42 %', '99 %', '100 %'])
})
