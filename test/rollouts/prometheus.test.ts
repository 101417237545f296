import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { HealthTarget } from '../../model/rollout-record.ts'
import { callHealthCheck } from '../../plugins/features/delivery/rollouts/health-check.ts'
import { healthRequests } from '../../plugins/features/delivery/rollouts/health-urls.ts'
import { commandsOf } from '../app/command.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { startEndpoint } from './endpoint.ts'

interface QueryResponse {
  data?: { result: Array<{ value: [number, string] }> }
  error: string
}

const names = [
  'a', 'b', 'ab', 'a.b', 'axb', 'a|b', '.*', '.', '..', 'a)|(b', '(?i)A', '[ab]', 'a{1}', '^a$', 'a+', 'a?', '\\', 'a\\', '\\w', '\\Qa',
  '\\u0061', '"', "'", '`', '"} or up{job=~"', "'} or up{job=~'", '`} or up{job=~`', '\\"', '#', 'a&query=up', 'a b', '%61', '$&',
  '{ring}', '{hosts}', 'größe', '😀', '\ud83d', 'a\nb', '\u2028',
]
const fleet = Array.from({ length: 2000 }, (_, at) => `checkout-${at}`)

t.test('with Prometheus', { skip: without('prometheus') }, async (t) => {
  const labelOf = (name: string): string => name.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')
  const series = [
    ...names.map((name, at) => `named{name="${labelOf(name)}"} ${at}\n`), 'named -1\n',
    ...fleet.map((pod) => `healthy{pod="${pod}"} ${pod === fleet.at(-1) ? 0 : 1}\n`),
  ]
  const exporter = await startEndpoint(t, (_, response) => {
    response.setHeader('content-type', 'text/plain; version=0.0.4').end(series.join(''))
  })
  const address = `127.0.0.1:${await freePort()}`
  let stop = async (): Promise<unknown> => null
  t.teardown(() => stop())
  const directory = tempDir(t)
  const job = { job_name: 'test', scrape_interval: '1s', static_configs: [{ targets: [new URL(exporter).host] }] }
  writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify({ scrape_configs: [job] }))
  const options = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=${address}`]
  const server = spawn('prometheus', options, { cwd: directory, stdio: 'ignore' })
  stop = async () => server.kill('SIGKILL') && await once(server, 'exit')

  const checkOf = (query: string) => (
    { name: 'errors', type: 'prometheus', headers: {}, timeoutMs: 60_000, url: `http://${address}/api/v1/query?${new URLSearchParams({ query })}` } as const)
  const targetOf = (program: string, instances: string[], ring = '5%') => ({ ring, tenant: 'acme', programs: new Map([[program, instances]]) })
  const call = (query: string, instances: string[]) => (
    callHealthCheck(checkOf(query), targetOf('web', instances), new AbortController().signal))
  async function select (query: string, target: HealthTarget): Promise<number[] | string> {
    const response = await fetch(healthRequests(checkOf(query), target)[0]!.url)
    const { data, error } = await response.json() as QueryResponse
    return data?.result.map(({ value }) => Number(value[1])).sort((a, b) => a - b) ?? error
  }
  await waitFor(async () => (await call('up', [])).result === 'good', 'the first scrape', 60)

  await t.test('selects only the series of a name, between all kinds of quotes', async (t) => {
    for (const quote of ['"', "'", '`']) {
      for (const [operator, placeholder] of [['=', 'name'], ['=~', 'name'], ['=~', 'instances'], ['=~', 'hosts'], ['=', 'ring']]) {
        const query = `# the "quote\nnamed{job!='"', name ${operator} ${quote}{${placeholder}}${quote}}`
        const selected = []
        for (const name of names) selected.push(await select(query, targetOf(name, [placeholder === 'hosts' ? `${name}:1:2` : name], name)))
        t.strictSame(selected, names.map((_, at) => [at]), query)
      }
    }
  })

  await t.test('selects a list of names, but no series without the label', async (t) => {
    const odd = [...names.keys()].filter((at) => at % 2 === 1)
    t.strictSame(await select('named{name=~"{instances}"}', targetOf('web', ['', ...odd.map((at) => names[at]!)])), odd)
  })

  await t.test('keeps the text around a placeholder', async (t) => {
    t.strictSame(await select('named{name=~`{hosts}\\.b`}', targetOf('web', ['a:1:2', 'c:1:2'])), [names.indexOf('a.b')])
  })

  await t.test('finds one broken instance in a list that needs several requests', async (t) => {
    const query = 'min(healthy{pod=~"{hosts}"})'
    const instances = fleet.map((pod) => `${pod}:1:12345678`)
    t.ok(healthRequests(checkOf(query), targetOf('web', instances)).length > 1)
    t.strictSame(await call(query, instances.slice(0, -1)), { result: 'good' })
    t.strictSame(await call(query, instances), { result: 'failed', reason: 'the query returns 0' })
  })

  await t.test('stores a check unless Prometheus rejects its query', async (t) => {
    const node = await startNode(t)
    const set = (name: string, query: string) => commandsOf(t, node)('checks', 'set', name, `http://${address}`, '--query', query, '--strict')
    matches(t, await set('up', 'up'), { code: 0, stderr: 'changewell: test call: healthy\n' })
    matches(t, await set('pods', 'min(healthy{pod=~"{hosts}"})'), { code: 0, stderr: /the query has no result. This is normal/ })
    matches(t, await set('typo', 'min(healthy'), { code: 1, stderr: /check is invalid: status 400: .*unclosed left parenthesis/ })
    matches(t, (await node.get('/cluster/settings')).body.healthChecks, [{ name: 'up' }, { name: 'pods' }])
  })
})
