import t from 'tap'
import type { HealthResult } from '../../model/rollout/health-log.ts'
import { callHealthCheck } from '../../plugins/features/delivery/rollouts/health-check.ts'
import { matches } from '../support/matches.ts'
import { startEndpoint } from './endpoint.ts'

const url = await startEndpoint(t, (request, response) => response.end(decodeURIComponent(request.url!.slice(1))))
const target = { ring: 'b', tenant: 'a/b', programs: new Map() }

function ask (body: unknown): Promise<HealthResult> {
  const check = { name: 'errors', type: 'prometheus', headers: {}, timeoutMs: 60_000 } as const
  return callHealthCheck({ ...check, url: `${url}/${encodeURIComponent(JSON.stringify(body))}` }, target, new AbortController().signal)
}

const success = (resultType: string, result: unknown) => ({ status: 'success', data: { resultType, result } })
const sample = (value: string) => ({ metric: {}, value: [1, value] })
const vector = (...values: string[]) => success('vector', values.map(sample))
const hint = 'PromQL info: metric might not be a counter, name does not end in _total/_sum/_count/_bucket: "errors"'

t.test('trusts neither 1 nor 0 if data can be missing, and does not quote the response', async (t) => {
  const warned = 'the result has warnings and can be incomplete; run the query to read them'
  const cases = [
    [{ status: 'error', errorType: 'timeout', error: 'secret' }, 'the response reports an error'],
    [{ isPartial: true }, 'the result is partial'],
    [{ warnings: ['failed to receive any data in 30s from Addr: store:10901'] }, warned],
    [{ warnings: [hint, 'Query result may contain partial data'] }, warned],
    [{ warnings: ['PromQL warning: encountered a mix of histograms and floats for aggregation'] }, warned],
    [{ warnings: [hint, '3 more annotations omitted'] }, warned],
  ] as const
  for (const [fields, reason] of cases) {
    for (const value of ['0', '1']) t.strictSame(await ask({ ...vector(value), ...fields }), { result: 'unknown', reason })
  }
})

t.test('ignores hints and statistics', async (t) => {
  const cases = [
    { infos: [hint] }, { warnings: [hint, '2 more info annotations omitted'] }, { warnings: [] }, { warnings: null },
    { isPartial: false, stats: { seriesFetched: '1' } },
  ]
  for (const fields of cases) {
    t.strictSame(await ask({ ...vector('1', '1'), ...fields }), { result: 'good' })
    t.strictSame(await ask({ ...vector('1', '0'), ...fields }), { result: 'failed', reason: 'the query returns 0' })
  }
  t.strictSame(await ask(success('scalar', [1, '1'])), { result: 'good' })
})

t.test('says why a result is neither 1 nor 0', async (t) => {
  const histogram = { metric: {}, histogram: [1, { count: '1', sum: '1' }] }
  const cases = [
    [success('vector', [sample('1'), histogram]), /returns a histogram/],
    [vector('1', 'NaN'), /returns NaN/], [success('scalar', [1, 'NaN']), /returns NaN/],
    [vector('+Inf'), /other values than 0 and 1/], [vector(), /has no result/],
    ...[
      success('matrix', [{ values: [[1, '1']] }]), success('string', [1, '1']), success('vector', null), success('vector', [{}]),
      { status: 'success' }, { ...vector('1'), warnings: 'partial' }, null, 1,
    ].map((body) => [body, /not the result of an instant query/] as const),
  ] as const
  for (const [body, reason] of cases) {
    matches(t, await ask(body), { result: 'unknown', reason }, JSON.stringify(body))
  }
})
