/* The way of a change to real programs: nginx behind `sync`, a Spring service and two Node.js services. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { buildSync } from 'esbuild'
import { test } from 'tap'
import { run, start } from '../app/command.ts'
import { springConsulJars } from '../prepare/maven.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { buildSpringApp, startSpringApp } from '../support/spring-app.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const key = 'shop/checkout.timeout'

const service = `
import { createServer } from 'node:http'
import { openReplica } from './clients/node/src/index.ts'

const [url, tenant, folder, port] = process.argv.slice(2)
const replica = await openReplica({ url: url.split(','), tenant, folder, inherit: true, consumer: { collections: ['config'] } })
createServer((_, response) => response.end(String(replica.collection('config').get('${key}')))).listen(Number(port), '127.0.0.1')`

/** Uses a new connection, because a reload of nginx closes idle ones. */
function request (port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, agent: false }, (response) => resolve(text(response))).on('error', reject)
  })
}

function serves (port: number, expected: string): Promise<void> {
  return waitFor(async () => await request(port).catch(() => null) === expected, `the response ${expected}`)
}

test('takes changes safely to nginx, Spring and Node.js', { skip: without('nginx', 'javac') || springConsulJars.missing }, async (t) => {
  const folder = tempDir(t)
  const [cluster, springFolder] = await Promise.all([
    Cluster.start(t, 3, { CHANGEWELL_CONSUL_TENANT: 'acme/production' }), buildSpringApp(t),
  ])
  const urls = cluster.nodes.map(({ url }) => url).join()
  const settings = { CHANGEWELL_URL: urls, HOME: folder }
  const changewell = (...args: string[]) => run(t, args, settings)
  const ports = { nginx: await freePort(), production: await freePort(), canary: await freePort() }
  const site = (greeting: string): string => `server { listen 127.0.0.1:${ports.nginx}; return 200 "${greeting}"; }`

  const leader = await cluster.leader()
  const collections = '/tenants/acme%2Fproduction/collections'
  for (const name of ['acme', 'acme/production', 'acme/production/canary']) await leader.call('POST', '/tenants', { name })
  for (const name of ['config', 'nginx']) await leader.call('POST', collections, { name })
  await leader.call('PUT', `${collections}/config/sharing`)
  await leader.call('PUT', `${collections}/config/schemas/*.timeout`, { schema: { type: 'integer' } })
  await leader.call('PUT', `${collections}/config/keys/${encodeURIComponent(key)}`, { data: 250 })
  await leader.call('PUT', `${collections}/nginx/keys/site.conf`, { data: site('one') })

  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder}/${name};`)
  writeFileSync(join(folder, 'nginx.conf'), `daemon off; pid nginx.pid; events {}
    http { ${paths.join(' ')} access_log off; include conf.d/*.conf; }`)
  const nginx = `nginx -p ${folder} -e stderr -c nginx.conf`
  const sync = ['sync', 'acme/production/nginx', join(folder, 'conf.d')]
  buildSync({ stdin: { contents: service, resolveDir: project }, bundle: true, platform: 'node', format: 'esm', outfile: join(folder, 'shop.mjs') })

  function launch (command: string): () => Promise<unknown> {
    const child = spawn('sh', ['-c', `exec ${command}`], { stdio: 'ignore' })
    const exit = once(child, 'exit')
    // After SIGKILL, the workers of nginx would remain.
    const stop = () => { child.kill('SIGTERM'); return exit }
    t.teardown(stop)
    return stop
  }
  const launchService = (tenant: string, port: number) => launch(`${process.execPath} ${folder}/shop.mjs ${urls} ${tenant} ${folder}/copy ${port}`)

  t.equal((await changewell(...sync, '--once')).code, 0)
  const stops = [launch(nginx), launchService('acme/production', ports.production), launchService('acme/production/canary', ports.canary)]
  await serves(ports.nginx, 'one')
  const syncer = start(t, [...sync, '--check', `${nginx} -t`, '--exec', `${nginx} -s reload`], settings)
  const spring = await startSpringApp(t, springFolder, leader.url)
  const counts = async () => (await leader.get('/tenants/acme/consumers?descendants=true')).body.counts as { current: number }
  await waitFor(async () => (await counts()).current === 3, 'three consumers')

  const responses = new Set<string>()
  const traffic = new AbortController()
  const load = (async () => {
    while (!traffic.signal.aborted) responses.add(await request(ports.nginx).catch(String))
  })()
  t.teardown(() => traffic.abort())

  await t.test('the schema refuses a typo', async (t) => {
    matches(t, await changewell('put', 'acme/production/config', key, '"25O"'), { code: 1, stderr: containing('must be integer') })
  })

  await t.test('nginx rejects a broken file, which is reverted, and takes a good one', async (t) => {
    const put = (content: string) => changewell('put', 'acme/production/nginx', 'site.conf', '--text', content, '--wait', '60s', '--revert-on-failure')
    matches(t, await put(site('broken').replace('return', 'retrun')), { code: 1, stderr: /unknown directive "retrun".*\nThe write was undone/ })
    t.equal((await leader.get(`${collections}/nginx/keys/site.conf`)).body.data, site('one'))
    matches(t, await put(site('two')), { code: 0, stderr: containing('1 of 1 consumer has applied') })
    await waitFor(() => responses.has('two'), 'the new greeting')
    traffic.abort()
    await load
    t.strictSame([...responses], ['one', 'two'], 'no request has failed')
  })

  await t.test('a change reaches the canary, and then all services', async (t) => {
    const timeouts = async () => [await request(ports.canary), await request(ports.production)]
    t.equal((await changewell('put', 'acme/production/canary/config', key, '500', '--wait', '60s')).code, 0)
    t.strictSame([...await timeouts(), (await spring.values()).timeout], ['500', '250', 250])
    t.equal((await changewell('promote', 'acme/production/canary', 'acme/production', '--yes', '--wait', '60s')).code, 0)
    t.strictSame(await timeouts(), ['500', '500'])
    await spring.waitFor(({ timeout }) => timeout === 500, 'the refresh')
  })

  await t.test('nginx and the Node.js service restart while the cluster is dead', async (t) => {
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    syncer.child.kill('SIGTERM')
    await Promise.all([syncer.ended, ...stops.map((stop) => stop())])
    rmSync(join(folder, 'conf.d'), { recursive: true })
    launchService('acme/production', ports.production)
    matches(t, await changewell(...sync, '--once'), { code: 0, stderr: containing('using the copy') })
    t.ok(existsSync(join(folder, 'conf.d/site.conf')))
    launch(nginx)
    await Promise.all([serves(ports.nginx, 'two'), serves(ports.production, '500')])
  })
})
