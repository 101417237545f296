/* Sends the same requests to a real Consul and to a node, and compares the responses. */
import { isDeepStrictEqual } from 'node:util'
import { test, type Test } from 'tap'
import { startInBackground } from '../support/background.ts'
import { freePort } from '../support/free-port.ts'
import { Random } from '../support/random.ts'
import { without } from '../support/requirements.ts'
import { seeds } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { Kv, startConsulNode, type KvResponse } from './kv.ts'

const steps = 300

/** `-` and `.` sort before the slash, and the last two names have another order in UTF-16 than in UTF-8. */
const segments = ['a', 'a', 'ab', 'a-b', 'a.b', 'b', 'de', 'x y', '%', '\uff21', '😀']
const values = ['', '250', '1.0', 'null', 'text', ' ', '"quoted"', '{"a":1}', '{ "a": 1 }\n', '{"base64":"/w=="}', 'grüß', Buffer.of(0, 0xff)]

async function startConsul (t: Test): Promise<string> {
  const [http, server, lan] = [await freePort(), await freePort(), await freePort()]
  const settings = `ports { http = ${http}, server = ${server}, serf_lan = ${lan}, serf_wan = -1, dns = -1, grpc = -1 }
    disable_update_check = true
    connect { enabled = false }`
  const args = ['agent', '-dev', '-node=test', '-bind=127.0.0.1', '-client=127.0.0.1', '-log-level=err', '-hcl', settings]
  const consul = startInBackground(t, 'consul', args, { cwd: tempDir(t), env: { PATH: process.env.PATH } })
  const url = `http://127.0.0.1:${http}`
  await consul.waitFor(() => new Kv(url).get('ready').then(({ status }) => status === 404, () => false), 'Consul to start')
  return url
}

/** The indexes of the two servers differ, so each gets its own `cas`. */
interface Request {
  method: string
  path: string
  query: string[]
  cas?: 'absent' | 'current' | 'other'
  body?: string | Buffer
}

function randomRequest (random: Random, written: string[]): Request {
  const fresh = Array.from({ length: random.between(1, 3) }, () => random.pick(segments)).join('/') + (random.percent(15) ? '/' : '')
  const key = written.length > 0 && random.percent(60) ? random.pick(written) : fresh
  const prefix = [...key].slice(0, random.below(key.length + 1)).join('')
  const some = (...parameters: string[]): string[] => parameters.filter(() => random.percent(25))
  const cas = random.percent(40) ? { cas: random.pick(['absent', 'current', 'other'] as const) } : {}
  const flags = `flags=${random.pick(['0', '42', '18446744073709551615'])}`
  const separator = `separator=${random.pick(['/', '/', '', 'b', '/a'])}`
  return random.weighted<Request>([
    [35, { method: 'PUT', path: key, query: some(flags), body: random.pick(values), ...cas }],
    [20, { method: 'GET', path: key, query: some('raw', 'stale', separator) }],
    [15, { method: 'GET', path: prefix, query: [random.pick(['recurse', 'recurse=false']), ...some('raw', 'consistent', 'index=1&wait=1ms')] }],
    [15, { method: 'GET', path: prefix, query: ['keys', separator, ...some('recurse', 'raw')] }],
    [10, { method: 'DELETE', path: key, query: [], ...cas }],
    [3, { method: 'DELETE', path: prefix, query: ['recurse'] }],
    [1, { method: random.pick(['GET', 'PUT', 'DELETE']), path: '', query: [] }],
    [1, { method: 'GET', path: key, query: [random.pick(['stale&consistent', 'index=x', 'wait=5'])] }],
  ])
}

async function send (kv: Kv, { method, path, query, cas, body }: Request): Promise<KvResponse> {
  const encoded = path.split('/').map(encodeURIComponent).join('/')
  const parameters = [...query]
  if (cas !== undefined) {
    const current: number = (await kv.get(encoded)).body[0]?.ModifyIndex ?? 0
    parameters.push(`cas=${{ absent: 0, current, other: current + 1 }[cas]}`)
  }
  return kv.send(method, `${encoded}?${parameters.join('&')}`, body)
}

/** Omits the texts of errors, and the values of indexes. */
function comparable ({ status, headers, bytes, body, index }: KvResponse): object {
  if (status === 400) return { status }
  const content = typeof body !== 'string'
    ? JSON.parse(String(bytes).replace(/"(Create|Modify)Index": ?[1-9]\d*/g, '"$1Index":1').replace(/("Flags": ?)(\d+)/g, '$1"$2"'))
    : bytes.toString('hex')
  return { status, content, hasIndex: index >= 1, leader: headers.get('x-consul-knownleader'), contact: headers.has('x-consul-lastcontact') }
}

test('responds as Consul does', { skip: without('consul') }, async (t) => {
  const [consulUrl, node] = await Promise.all([startConsul(t), startConsulNode(t, { dataDir: tempDir(t, 'memory') })])
  const [consul, ours] = [new Kv(consulUrl), new Kv(node.url)]
  await t.test('to random requests', (t) => compareRandomRequests(t, consul, ours))

  /** Runs the steps on both servers, and compares their results. */
  async function compare (name: string, steps: (kv: Kv, url: string) => Promise<unknown>): Promise<void> {
    await t.test(name, async (t) => { t.strictSame(await steps(ours, node.url), await steps(consul, consulUrl)) })
  }

  await compare('to unusual paths and parameters', async (kv, url) => {
    for (const key of ['p/a/b', 'p/a/', '_top', 'p/_a', '.p/a', 'p/a+b;c', 'p/%20a%23', '1/a', 'default/a/b']) await kv.put(key, key)
    const paths = [
      '?recurse', 'p//a/b', '/p/a///b?raw', 'p/a//', 'p//a//?recurse', 'p//?keys&separator=/', 'p%2F.%2Fa%2Fb', 'p%2Fx%2F..%2Fa/b',
      'p//none', 'p/?keys&seperator=/', 'p/a/b?cas=&flags=x', 'p/a/b?index=&wait=', 'p/a/b?pretty&cached',
      ...['.5s', '-1s', '%2B1s', '1%CE%BCs', '1%C2%B5s', '1h2m3.s', '1e3s', '-', '1d'].map((wait) => `p/a/b?wait=${wait}`),
    ]
    const responses = await Promise.all(paths.map(async (path) => [path, comparable(await kv.get(path))]))
    return [responses, await (await fetch(`${url}/v1/kv?keys`)).json()]
  })

  await compare('to an address that ends with a slash', async (kv, url) => {
    await kv.put('slash/a', '1')
    const starts = ['//v1/kv/', '///v1/kv//', '/v1//kv/']
    const paths = [...starts.flatMap((start) => ['slash/a', 'slash/?recurse', 'slash/none'].map((rest) => start + rest)), '//v1/kv?keys', '//v1/status/leader']
    return Promise.all(paths.map(async (path) => [path, (await fetch(url + path)).status]))
  })

  await compare('to repeated writes', async (kv) => {
    const rises = []
    let last = 0
    for (const [query, value] of [['', '1'], ['', '1'], ['?flags=7', '1'], ['?flags=7', '1'], ['', '1'], ['', '1.0'], ['', ''], ['', '']]) {
      await kv.put(`repeated/a${query}`, value)
      const { index } = await kv.get('repeated/?recurse')
      rises.push(index > last)
      last = index
    }
    return rises
  })

  for (const [number, query] of ['a', '?recurse', '/?recurse', '?keys&separator=/'].entries()) {
    await compare(`to blocking queries for ${query}`, async (kv) => {
      const folder = `blocking${number}`
      const changes = [
        () => kv.put(`${folder}/a`, '1'), () => kv.put(`${folder}/a`, '2'), () => kv.delete(`${folder}/a`),
        () => kv.put(`${folder}/a`, '2'), () => kv.delete(`${folder}/?recurse`),
      ]
      const path = `${folder}/${query}${query.includes('?') ? '&' : '?'}`
      const results = []
      for (const change of changes) {
        const { index } = await kv.get(path)
        const idle = await kv.get(`${path}index=${index}&wait=1ms`)
        const [woken] = await Promise.all([kv.get(`${path}index=${index}`), change()])
        results.push([comparable(idle), idle.index === index, comparable(woken), woken.index > index])
      }
      return results
    })
  }
})

async function compareRandomRequests (t: Test, consul: Kv, ours: Kv): Promise<void> {
  const outcomes = new Set<string>()
  for (const seed of seeds(2)) {
    const random = new Random(seed)
    const written: string[] = []
    for (let step = 0; step < steps; step++) {
      const request = randomRequest(random, written)
      const [expected, actual] = await Promise.all([send(consul, request), send(ours, request)])
      if (!isDeepStrictEqual(comparable(actual), comparable(expected))) {
        t.strictSame(comparable(actual), comparable(expected), `seed ${seed}, step ${step}: ${JSON.stringify(request)}`)
        return
      }
      if (request.method === 'PUT' && expected.body === true) written.push(request.path)
      outcomes.add(`${request.method} ${expected.status}${expected.body === false ? ' false' : ''}`)
    }
    await Promise.all([consul.delete('?recurse'), ours.delete('?recurse')])
  }
  t.strictSame(['GET 200', 'GET 404', 'GET 400', 'PUT 200', 'PUT 200 false', 'DELETE 200', 'DELETE 200 false'].filter((one) => !outcomes.has(one)), [])
}
