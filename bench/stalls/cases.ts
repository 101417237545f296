import { setTimeout as sleep } from 'node:timers/promises'
import { filled, list, raw, request, type Send } from './requests.ts'

export interface Case {
  title: string
  /** The expected status. */
  status: number
  send: Send
  /** Runs before the measurement. */
  prepare?: Send[]
}

const get = (path: string): Send => request('GET', path)
const post = (path: string, body: () => unknown): Send => request('POST', path, body)
const bulk = (lines: () => string): Send => request('POST', '/changes', lines, 'application/x-ndjson')
const put = (body: () => unknown): Send => request('PUT', `${keysOf('values')}/k`, body)
const keysOf = (collection: string): string => `/tenants/bench/collections/${collection}/keys`
const lines = (count: number, line: (at: number) => object): string => list(count, (at) => `${JSON.stringify(line(at))}\n`).join('')
const change = (collection: string, key: unknown, data: unknown = 1): object => ({ tenant: 'bench', collection, key: String(key), data })
const tags = (at: number): string[] => list(32, (tag) => `${at}-${tag}`)
const tagged = (): object[] => list(1000, (at) => ({ ...change('values', at), tags: tags(at) }))
const newCollection = (name: string): Send => post('/tenants/bench/collections', () => ({ name }))
const lastRequest = 'GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n'
const putHead = `PUT ${keysOf('values')}/k HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n`

/** Creates a collection with keys. */
function fill (collection: string, keys: number): Send[] {
  return [newCollection(collection), bulk(() => lines(keys, (at) => change(collection, at)))]
}

/** Creates a tenant with child tenants. */
function family (name: string, children: number): Send[] {
  const create = (tenant: string): string => {
    const body = JSON.stringify({ name: tenant })
    return `POST /tenants HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`
  }
  return [post('/tenants', () => ({ name })), raw(() => list(children, (at) => create(`${name}/${at}`)).join('') + lastRequest)]
}

/** Each group runs on a new node with the collection `bench/values` at revision 2. Its cases run in order. */
export const groups: Record<string, Case[]> = {
  'First use': [
    { title: 'OpenAPI document', status: 200, send: get('/openapi.json') },
    { title: 'Swagger UI', status: 200, send: get('/documentation/static/swagger-ui-bundle.js') },
    { title: 'metrics', status: 200, send: get('/metrics') },
    { title: 'cluster status', status: 200, send: get('/cluster') },
    { title: 'cluster settings', status: 200, send: request('PUT', '/cluster/settings', () => ({})) },
    { title: 'transaction', status: 200, send: post('/transactions', () => ({ then: [change('values', 0)] })) },
    { title: 'backup', status: 200, send: get('/backup') },
  ],
  'Invalid requests': [
    { title: '150,000 bulk lines of `x`', status: 200, send: bulk(() => 'x\n'.repeat(150_000)) },
    { title: '4 MiB of empty bulk lines', status: 200, send: bulk(() => filled('\n')) },
    { title: '20,000 bulk lines for a missing tenant', status: 200, send: bulk(() => lines(20_000, () => ({ tenant: 'none' }))) },
    { title: 'bulk line with 4 MiB of `{}`', status: 200, send: bulk(() => `{"changes":[${filled('{},')}{}]}\n`) },
    { title: 'batch with 4 MiB of `{}`', status: 400, send: post('/changes', () => `{"changes":[${filled('{},')}{}]}`) },
    { title: 'transaction with 4 MiB of `{}`', status: 400, send: post('/transactions', () => `{"then":[${filled('{},')}{}]}`) },
    { title: '4 MiB of tags', status: 400, send: put(() => `{"data":1,"tags":[${filled('"a",')}"a"]}`) },
    { title: '4 MiB of escaped tags', status: 400, send: put(() => `{"data":1,"tags":[${filled('"\\n",')}"a"]}`) },
    { title: '4 MiB of nested arrays', status: 400, send: put(() => `[${filled(`${'['.repeat(99)}${']'.repeat(99)},`)}0]`) },
    { title: '350,000 unknown fields', status: 400, send: put(() => `{"data":1,${list(350_000, (at) => `"k${at.toString(36)}":0`).join()}}`) },
    { title: '100,000 unknown fields', status: 400, send: put(() => `{"data":1,${list(100_000, (at) => `"k${at.toString(36)}":0`).join()}}`) },
    { title: 'field name of 4 MiB', status: 400, send: put(() => `{"data":1,"${filled('~\u2028')}":0}`) },
    { title: 'message with 4 MiB of escapes', status: 400, send: put(() => `{"data":1,"message":"${filled('\\u20ac')}"}`) },
    { title: 'time of 4 MiB', status: 400, send: post('/tenants/bench/revert', () => ({ at: filled('\u2028') })) },
    { title: 'member name of 4 MiB', status: 400, send: request('PUT', '/cluster/leader', () => ({ id: filled('\u2028') })) },
    { title: 'invalid UTF-8 after 4 MiB', status: 400, send: put(() => Buffer.concat([Buffer.from(filled('ä')), Buffer.of(0xff)])) },
    { title: '4 MiB of invalid UTF-8', status: 400, send: put(() => Buffer.alloc(4_000_000, 0xff)) },
    {
      title: 'batch for 1,000 missing tenants with 250 segments',
      status: 404,
      send: post('/changes', () => ({ changes: list(1000, (at) => ({ tenant: `${at}${'/a'.repeat(249)}` })) })),
    },
    { title: 'query with 3,000 parameters', status: 400, send: get(`/changes?${list(3000, (at) => `p${at.toString(36)}`).join('&')}`) },
    { title: '20,000 pipelined requests without a route', status: 200, send: raw(() => 'GET /x HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(20_000) + lastRequest) },
  ],
  'Valid writes': [
    { title: 'value with 4 MiB of numbers', status: 201, send: put(() => `{"data":[${filled('0,')}0]}`) },
    { title: 'value with 4 MiB of nested arrays and spaces', status: 200, send: put(() => `{"data":[${filled('[[[[]]]], ')}0]}`) },
    { title: 'value with 4 MiB of duplicate members', status: 200, send: put(() => `{"data":{${filled('"":0,')}"":0}}`) },
    { title: 'value with 4 MiB of escapes', status: 200, send: put(() => `{"data":"${filled('\\n')}"}`) },
    { title: 'body in 500,000 chunks', status: 200, send: raw(() => `${putHead}transfer-encoding: chunked\r\n\r\na\r\n{"data":1}\r\n${'1\r\n \r\n'.repeat(500_000)}0\r\n\r\n${lastRequest}`) },
    { title: '5,000 pipelined writes', status: 200, send: raw(() => `${putHead}content-length: 10\r\n\r\n{"data":1}`.repeat(5000) + lastRequest) },
    { title: 'batch of 1,000 values of 4 KB', status: 201, send: post('/changes', () => ({ changes: list(1000, (at) => change('values', at, 'x'.repeat(4000))) })) },
    { title: 'batch of 1,000 changes with 32 tags', status: 201, send: post('/changes', () => ({ changes: tagged() })) },
    {
      title: 'transaction with 3 × 1,000 items and 32 tags',
      status: 200,
      send: post('/transactions', () => ({
        compare: list(1000, (at) => ({ tenant: 'bench', collection: 'values', key: `${at}`.padEnd(1000, 'x'), revision: 0 })), then: tagged(), else: tagged(),
      })),
    },
    { title: '100,000 bulk lines of `{}`', status: 200, send: bulk(() => '{}\n'.repeat(100_000)) },
    { title: '100 bulk lines with batches of 1,000 `{}`', status: 200, send: bulk(() => lines(100, () => ({ changes: list(1000, () => ({})) }))) },
    { title: '5,000 bulk lines with 32 tags', status: 200, send: bulk(() => lines(5000, (at) => ({ tags: tags(at) }))) },
    { title: 'limits for 10,000 tenants', status: 200, send: request('PUT', '/cluster/settings', () => ({ tenants: list(10_000, (at) => ({ tenant: `t${at}`, keysMax: 1, bytesMax: 1 })) })) },
  ],
  Reads: [
    { title: 'page of 10,000 keys', status: 200, prepare: fill('many', 100_000), send: get(`${keysOf('many')}?limit=10000`) },
    { title: 'page of 10,000 earlier keys', status: 200, send: get(`${keysOf('many')}?limit=10000&revision=90000`) },
    { title: 'page of 10,000 changes', status: 200, send: get('/changes?limit=10000&distinct=key') },
    { title: 'page of 10,000 changes of a tenant', status: 200, send: get('/tenants/bench/changes?limit=10000') },
    { title: 'filter that skips 100,000 changes', status: 200, send: get('/changes?author=none') },
    { title: 'snapshot of 100,000 keys', status: 200, send: get('/snapshot') },
    { title: 'earlier snapshot of 20,000 keys', status: 200, send: get('/snapshot?revision=20000') },
    { title: 'backup of 100,000 keys', status: 200, send: get('/backup') },
    {
      title: 'filter with 1,500 tags',
      status: 200,
      prepare: [bulk(() => lines(5000, (at) => ({ tags: tags(at) })))],
      send: get(`/changes?since=100000&${list(1500, (at) => `tag=t${at}`).join('&')}`),
    },
    {
      title: 'history of a key with 10,000 changes',
      status: 200,
      prepare: [bulk(() => lines(10_000, () => change('values', 'k')))],
      send: get(`${keysOf('values')}/k/history?limit=10000`),
    },
    {
      title: 'page with 16 MiB of values',
      status: 200,
      prepare: [newCollection('large'), bulk(() => lines(20, (at) => change('large', at, filled('\u2028'))))],
      send: get(keysOf('large')),
    },
    { title: 'snapshot with 80 MiB of line separators', status: 200, send: get('/snapshot') },
    { title: 'filter with 1,500 tags on disk', status: 200, send: get(`/changes?${list(1500, (at) => `tag=${at}-0`).join('&')}`) },
    { title: 'page of 10,000 tenants', status: 200, prepare: family('parent', 10_000), send: get('/tenants?limit=10000') },
    { title: 'usage of 10,000 tenants', status: 200, send: get('/usage') },
  ],
  'Atomic writes of many rows': [
    { title: 'dry run of a revert of 20,000 keys', status: 200, prepare: fill('a', 20_000), send: post('/tenants/bench/revert', () => ({ revision: 3, dryRun: true })) },
    { title: 'revert of 20,000 keys', status: 200, send: post('/tenants/bench/revert', () => ({ revision: 3 })) },
    { title: 'deletion of a collection with 1,000 keys', status: 200, prepare: fill('b', 1000), send: request('DELETE', '/tenants/bench/collections/b?recursive=true') },
    { title: 'deletion of a collection with 100,000 keys', status: 200, prepare: fill('c', 100_000), send: request('DELETE', '/tenants/bench/collections/c?recursive=true') },
    { title: 'removal of its leftovers in the background', status: 200, send: () => sleep(10_000, 200) },
    { title: 'deletion of a tenant with 100,000 keys', status: 200, prepare: fill('d', 100_000), send: request('DELETE', '/tenants/bench?recursive=true') },
    { title: 'rename of a tenant with 10,000 child tenants', status: 200, prepare: family('old', 10_000), send: request('PUT', '/tenants/old', () => ({ name: 'newer' })) },
    { title: 'deletion of a tenant with 10,000 child tenants', status: 200, send: request('DELETE', '/tenants/newer?recursive=true') },
  ],
}
