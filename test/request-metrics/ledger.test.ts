import { test } from 'tap'
import { Ledger } from '../../cli/commands/agent/requests/ledger.ts'
import { counters, counts, histogram, readingOf } from './pages.ts'

const nowSeconds = 1000

/** Null stands for a refused connection. */
function ledgerOf (...pages: (string | null)[]): Ledger {
  const ledger = new Ledger()
  for (const page of pages) {
    if (page === null) ledger.noteDown()
    else ledger.add(readingOf(page), nowSeconds * 1000)
  }
  return ledger
}

const times = (count: number, page: string): string[] => Array<string>(count).fill(page)

test('counts the first requests of a series, and those of a vanished series only once', async (t) => {
  const pages = ['up 1\n', counters({ 200: 4 }), counters({ 200: 6, 500: 2 }), counters({ 200: 7 }), '', counters({ 200: 8, 500: 3 })]
  t.strictSame(ledgerOf(...pages).counts, counts(11, 3))
})

test('counts from zero after a refused connection or with a new start time', async (t) => {
  t.strictSame(ledgerOf(counters({ 200: 90, 500: 10 }), null, counters({ 200: 5, 500: 1 })).counts, counts(106, 11))
  t.strictSame(ledgerOf(counters({ 500: 10 }), null, '', counters({ 500: 2 })).counts, counts(12, 12))
  t.strictSame(ledgerOf(counters({ 200: 90 }, 10), counters({ 200: 5 }, nowSeconds + 1)).counts, counts(95))
  t.strictSame(ledgerOf(counters({ 200: 90 }), null, counters({ 200: 91 })).counts, counts(91), 'a refusal alone is not a restart')
  t.strictSame(ledgerOf(counters({ 200: 90 }, 10), counters({ 200: 80 }, 11)).counts, counts(90), 'an old process is not a restart')
})

test('counts from the new values after an unexplained fall, when they have stayed', async (t) => {
  const pages = [{ 200: 90 }, { 200: 5 }, { 200: 6, 404: 1 }, { 200: 7, 404: 1 }].map((page) => counters(page))
  t.strictSame(ledgerOf(...pages).counts, counts(90))
  t.strictSame(ledgerOf(...pages, counters({ 200: 8, 404: 1 })).counts, counts(94, 0, 1))
})

test('invents nothing if workers answer in turn, and recognizes them', async (t) => {
  const [busy, idle] = [counters({ 200: 900, 500: 100 }), counters({ 200: 10, 500: 1 })]
  const often = [busy, idle, busy, idle, busy, idle, busy]
  t.strictSame([ledgerOf(...often).counts, ledgerOf(...often).hasSeveralWorkers], [counts(1000, 100), true])
  t.equal(ledgerOf(...often, ...times(100, busy)).hasSeveralWorkers, false)
  const rarely = ledgerOf(...[busy, idle, busy, idle, busy, idle].flatMap((page) => times(12, page)))
  t.strictSame([rarely.counts, rarely.hasSeveralWorkers], [counts(1000, 100), true])
})

test('does not take the restarts of a rollout for workers', async (t) => {
  const life = Array.from({ length: 12 }, (_, i) => counters({ 200: 30 * (i + 1) }))
  const ledger = ledgerOf(...life, ...life, ...life, ...life)
  t.strictSame([ledger.counts, ledger.hasSeveralWorkers], [counts(4 * 360 - 3 * 2 * 30), false], 'loses two pages for each')
})

test('invents nothing if three workers answer for a long time each', async (t) => {
  const workers = [counters({ 200: 900, 500: 100 }), counters({ 200: 10, 500: 1 }), counters({ 200: 400, 500: 50 })]
  const { total, failed } = ledgerOf(...times(5, '').flatMap(() => workers.flatMap((page) => times(12, page)))).counts
  t.ok(total <= 1461 && failed <= 151, `${failed} of ${total} have failed`)
})

test('does not count requests again when a better family appears', async (t) => {
  const both = (count: number): string => counters({ 200: count }) + histogram('http_server_duration', 'http_status_code="200"', count, { 1000: count })
  t.strictSame(ledgerOf(counters({ 200: 9 }), both(9), both(12)).counts, counts(12))
})
