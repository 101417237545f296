/* Runs the programs of other projects against one node, with the examples of the documentation. */
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { test } from 'tap'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { blocksOf, codeOf } from '../docs/code.ts'
import { consulPrograms } from '../prepare/go.ts'
import { springConsulJars } from '../prepare/maven.ts'
import { startInBackground } from '../support/background.ts'
import { freePort } from '../support/free-port.ts'
import { project } from '../support/project.ts'
import { skipOutsideCi, without } from '../support/requirements.ts'
import { buildSpringApp, startSpringApp } from '../support/spring-app.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { Kv, parentPath, share, startConsulNode, waitForWaiters } from './kv.ts'

const run = promisify(execFile)
const page = 'docs/operating/consul-api.md'
const python = process.env.PY_CONSUL_PYTHON ?? 'python3'
const hasPyConsul = spawnSync(python, ['-c', 'import consul']).status === 0

test('programs for Consul', async (t) => {
  const rights = (tenant: string): object => ({ read: [tenant], write: [tenant] })
  const { config } = files(t, { tokens: ['root', 'shop'], policy: { identities: { root: rights('*'), shop: rights('acme/production') } } })
  const node = await startConsulNode(t, { ...config, consulTenant: '' }, bearer('root'))
  await share(node, 'config', { 'application/shop.currency': 'EUR' }, bearer('root'))
  const token = tokenOf('shop')
  const kv = new Kv(node.url, bearer('shop'))
  await kv.put('config/shop/checkout.timeout', '100')
  const address = new URL(node.url).host
  const cwd = tempDir(t)
  const env = { PATH: process.env.PATH, HOME: cwd, CONSUL_HTTP_ADDR: address, CONSUL_HTTP_TOKEN: token }
  const options = { cwd, env }
  const shell = async (script: string): Promise<string> => (
    (await run('sh', ['-ec', script.replaceAll('localhost:9000', address)], options)).stdout)
  const [firstCommands, traefikCommands] = await blocksOf(page, 'sh') as [string, string]

  await t.test('consul kv writes, reads, exports and deletes keys', { skip: without('consul') }, async (t) => {
    t.match(await shell(firstCommands), /^Success!.*\n250\n$/)
    await shell('consul kv put -flags 42 -base64 cli/binary AP8B; consul kv put cli/folder/; printf \'{ "a": 1 }\\n\' | consul kv put cli/folder/a -')
    t.equal(await shell('consul kv get -keys cli/'), 'cli/binary\ncli/folder/\n')
    await t.rejects(shell('consul kv put -cas -modify-index 1 cli/binary x'), /CAS failed/)
    const exported = await shell('consul kv export cli/ | tee cli.json')
    t.strictSame(JSON.parse(exported), [
      { key: 'cli/binary', flags: 42, value: 'AP8B' },
      { key: 'cli/folder/', flags: 0, value: '' },
      { key: 'cli/folder/a', flags: 0, value: btoa('{ "a": 1 }\n') },
    ])
    await shell('consul kv delete -recurse cli/')
    await t.rejects(shell('consul kv get cli/binary'), /No key exists/)
    await shell('consul kv import @cli.json')
    t.equal(await shell('consul kv export cli/'), exported)
    await t.rejects(shell('consul catalog services'), /501.*does not support GET \/v1\/catalog\/services/)
  })

  await t.test('consul watch runs its handler after each change of the prefix', { skip: without('consul') }, async (t) => {
    await kv.put('watched/a', '1')
    const watch = startInBackground(t, 'consul', ['watch', '-type=keyprefix', '-prefix=watched/', 'cat'], options)
    const seen = (): string[][] => watch.output().split('\n').slice(0, -1).map((line) => (JSON.parse(line) ?? []).map(({ Key }: any) => Key))
    await watch.waitFor(() => seen().length === 1, 'the first state')
    await kv.put('watched/b', '1')
    await watch.waitFor(() => seen().length === 2, 'the write')
    await kv.delete('watched/b')
    await watch.waitFor(() => seen().length === 3, 'the deletion')
    t.strictSame(seen(), [['watched/a'], ['watched/a', 'watched/b'], ['watched/a']])
  })

  await t.test('Traefik loads a route, and follows its changes', { skip: without('consul', 'traefik') }, async (t) => {
    const service = createServer((_request, response) => response.end('shop')).listen(0, '127.0.0.1')
    t.teardown(() => { service.close().closeAllConnections() })
    await once(service, 'listening')
    const port = await freePort()
    await writeFile(join(cwd, 'traefik.yml'), `${(await codeOf(page, 'yaml')).replace('localhost:9000', `'${address}'`)}    token: ${token}
  providersThrottleDuration: 10ms
entryPoints: { web: { address: '127.0.0.1:${port}' } }
global: { checkNewVersion: false, sendAnonymousUsage: false }
`)
    await shell(traefikCommands.replace('localhost:8080', `127.0.0.1:${(service.address() as AddressInfo).port}`))
    const traefik = startInBackground(t, 'traefik', ['--configFile=traefik.yml'], options)
    const get = (path: string): Promise<string> => fetch(`http://127.0.0.1:${port}${path}`).then((response) => response.text(), () => '')
    await traefik.waitFor(async () => await get('/') === 'shop', 'the route')
    await kv.put('traefik/http/routers/shop/rule', 'PathPrefix(`/shop`)')
    await traefik.waitFor(async () => /404/.test(await get('/')), 'the new rule')
    t.equal(await get('/shop'), 'shop')
  })

  await t.test('py-consul', { skip: skipOutsideCi(!hasPyConsul && 'requires py-consul in python3, or in the Python at PY_CONSUL_PYTHON') }, async (t) => {
    const { stdout } = await run(python, [join(project, 'test/consul/client.py'), String(node.port), token], { env: { ...process.env, ...env, HOME: process.env.HOME } })
    t.strictSame(stdout.trim().split('\n'), [
      'missing: None', 'create: True False', 'empty: True None', "get: b'\\x00\\xff' 7", "keys: ['python/a', 'python/b/']", 'timeout: True',
      'delete: True None', 'leader: True',
    ])
  })

  await t.test('programs in Go', { skip: consulPrograms.missing }, async (t) => {
    await symlink(consulPrograms.path('bin'), join(cwd, 'bin'))

    await t.test("Consul's Go client", async (t) => {
      const lines = (await run('bin/client', [], options)).stdout.trim().split('\n')
      t.match(lines.pop(), /^session: .*501.*does not support PUT \/v1\/session\/create/)
      t.strictSame(lines, [
        'create: true', 'create again: false', 'get: [0 255] 18446744073709551615', 'keys: [go/a/]', 'list: 1 true', 'watch: 0 true true',
      ])
    })

    await t.test('consul-template renders its file again after a change', async (t) => {
      await kv.put('config/shop/checkout.timeout', '300')
      await kv.put('limits/users', '10')
      await writeFile(join(cwd, 'limits.tpl'), await codeOf(page, 'gotemplate'))
      const program = startInBackground(t, 'bin/consul-template', ['-consul-addr', address, '-template', 'limits.tpl:limits.conf'], options)
      const rendered = (text: string): Promise<void> => (
        program.waitFor(async () => await readFile(join(cwd, 'limits.conf'), 'utf8').catch(() => '') === text, JSON.stringify(text)))
      await rendered('timeout = 300\nretries = 3\nusers = 10\n')
      await kv.put('config/shop/retries', '5')
      await kv.delete('limits/users')
      await rendered('timeout = 300\nretries = 5\n')
      t.equal(program.output(), '')
    })
  })

  await t.test('Spring Boot refreshes after a write, and not after an unrelated one', { skip: without('javac') || springConsulJars.missing }, async (t) => {
    await waitForWaiters(node, 0)
    await kv.put('config/shop/checkout.timeout', '250')
    const polls: string[] = []
    node.app.server.on('request', ({ url }) => { if (/index=\d/.test(url!)) polls.push(url!.split('?')[0]!) })
    /** Spring refreshes before it sends its next request. */
    const waitForRound = async (): Promise<void> => {
      polls.length = 0
      await waitFor(() => polls.length > 1 && polls.lastIndexOf(polls[0]!) > 0, 'Spring to poll all prefixes', 60)
    }
    const spring = await startSpringApp(t, await buildSpringApp(t), node.url, token)
    t.strictSame(await spring.values(), { refreshes: 0, timeout: 250, currency: 'EUR' })
    await kv.put('config/billing/checkout.timeout', '1')
    await kv.delete('config/billing/checkout.timeout')
    await kv.put('other/key', '1')
    await waitForRound()
    t.equal((await spring.values()).refreshes, 0)
    await kv.put('config/shop/checkout.timeout', '500')
    t.strictSame(await spring.waitFor(({ refreshes }) => refreshes > 0, '@Value'), { refreshes: 1, timeout: 500, currency: 'EUR' })
    await node.put(`${parentPath}/config/keys/application%2Fshop.currency`, { data: 'USD' }, bearer('root'))
    t.strictSame(await spring.waitFor(({ refreshes }) => refreshes > 1, 'the inherited value'), { refreshes: 2, timeout: 500, currency: 'USD' })
  })
})
