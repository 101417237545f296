import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { test } from 'tap'
import type { CommandResult } from '../app/command.ts'
import { objectsIn, ofKind } from '../deploy/objects.ts'
import { blocksOf } from '../docs/code.ts'
import { program } from '../support/build.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { startVarnish } from '../support/proxies.ts'
import { skipOutsideCi, without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { portOf } from '../tls/https.ts'
import { production, Site } from './setup.ts'

const execute = promisify(execFile)
const config = 'acme/production/config'

test('the script with curl applies and confirms changes', { skip: without('curl') }, async (t) => {
  const site = await Site.start(t)
  await site.write({ shared: 'default' }, 'acme')
  const script = (await blocksOf('docs/operating/run.md', 'sh')).at(-1)!.replace('http://localhost:9000', site.node.url)
  const child = spawn('sh', ['-c', script], { cwd: site.folder, detached: true, stdio: 'ignore' })
  t.teardown(() => process.kill(-child.pid!, 'SIGKILL'))
  await waitFor(async () => (await site.consumers()).length === 1, 'the consumer', 60)
  for (const { instance, collections } of await site.consumers()) {
    t.match(instance, /:[0-9a-f]{8}$/, 'does not rely on the process id')
    t.strictSame(collections, ['config'])
  }
  const result = await site.run(['put', 'acme/production/config', 'own', '{"lastRevision":1}', '--wait', '60s'])
  matches(t, result, { code: 0, stderr: containing('1 of 1 consumer') })
  const { keys } = JSON.parse(readFileSync(join(site.folder, 'config.json'), 'utf8'))
  matches(t, keys, [{ key: 'own', data: { lastRevision: 1 } }, { key: 'shared', data: 'default' }])
  const since = await site.node.revision()
  await site.node.post(`${production}/collections`, { name: 'other' })
  await site.node.put(`${production}/collections/other/keys/k`, { data: 1 })
  t.strictSame(await site.consumers(`&since=${since}`), [], 'confirms no write to another collection')
})

test('the commands for systemd write the files and reload nginx', async (t) => {
  const site = await Site.start(t)
  const { folder } = site
  await site.node.post(`${production}/collections`, { name: 'nginx' })
  await site.node.put(`${production}/collections/nginx/keys/site.conf`, { data: 'text' })
  // Stand-ins that record their calls.
  for (const [name, script] of Object.entries({
    changewell: `exec ${process.execPath} ${program()} "$@"`,
    nginx: `echo "nginx $*" >> ${folder}/calls`,
    systemctl: `echo "systemctl $*" >> ${folder}/calls`,
  })) {
    writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`)
    chmodSync(join(folder, name), 0o700)
  }
  let probes = 0
  const web = createServer((_, response) => response.end(String(probes++)))
  await once(web.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { web.close() })
  const withPort = (text: string): string => text.replace(/127\.0\.0\.1:\d+/, `127.0.0.1:${portOf(web)}`)
  const env = { PATH: `${folder}:${process.env.PATH}`, CHANGEWELL_URL: site.node.url, CACHE_DIRECTORY: `${folder}/cache` }
  const unit = readFileSync(join(project, 'deploy/delivery/nginx-config.service'), 'utf8')
  for (const [, command] of unit.matchAll(/^ExecStart(?:Pre)?=-?(.*)$/gm)) {
    await execute('sh', ['-c', `${withPort(command!).replace('/etc/nginx', folder)} --once`], { env })
  }
  t.equal(readFileSync(join(folder, 'calls'), 'utf8'), 'nginx -t\nnginx -t\nsystemctl try-reload-or-restart nginx\n')
  t.equal(readFileSync(join(folder, 'conf.d/site.conf'), 'utf8'), 'text')
  t.ok(probes >= 1, 'probes nginx')
})

test('the sidecar for Kubernetes reloads nginx, and rejects a file that nginx refuses', { skip: without('nginx') }, async (t) => {
  const site = await Site.start(t)
  const { folder } = site
  const port = await freePort()
  const answer = (text: string): string => `server { listen 127.0.0.1:${port}; return 200 ${text}; }`
  const write = (data: string): Promise<unknown> => site.node.put(`${production}/collections/nginx/keys/default.conf`, { data })
  const [deployment] = ofKind(objectsIn(join(project, 'deploy/delivery/sync-deployment.yaml')), 'Deployment')
  const { initContainers: [first], containers: [, sidecar] } = deployment!.spec.template.spec
  const local = (args: string[]): string[] => args.map((word) => (
    word.replace(':8080', `:${port}`).replace(/^\/etc\/nginx|^\/cache|\/tmp(?=\/nginx\.pid)/, folder)))
  await site.node.post(`${production}/collections`, { name: 'nginx' })
  await write(answer('first'))
  matches(t, await site.run(local(first.args)), { code: 0 })

  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')
  writeFileSync(join(folder, 'nginx.conf'), `daemon off; pid nginx.pid; events {} http { access_log off; ${paths} include conf.d/*.conf; }`)
  const nginx = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'ignore' })
  t.teardown(() => nginx.kill())
  const served = (): Promise<string> => fetch(`http://127.0.0.1:${port}/`).then((response) => response.text(), () => '')
  await waitFor(async () => await served() === 'first', 'nginx')

  await write(answer('second'))
  matches(t, await site.run([...local(sidecar.args), '--once']), { code: 0 })
  t.equal(await served(), 'second')
  await write('nonsense')
  matches(t, await site.run([...local(sidecar.args), '--once']), { code: 1, stderr: containing('--exec failed') })
  t.equal(await served(), 'second', 'the probe alone would pass')
})

/** Returns the exit code and the messages of the rollout. */
async function rollOut (site: Site, key: string, value: string, stages: string): Promise<CommandResult> {
  const { stdout } = await site.run(['put', config, key, JSON.stringify(value), '--stages', stages])
  return await site.run(['rollouts', 'wait', stdout.trim(), '--timeout', '120s'])
}

async function allReady (site: Site, count: number): Promise<void> {
  await waitFor(async () => {
    const ready = (await site.consumers()).filter(({ state, readiness, trials }) => state === 'current' && readiness?.state === 'ready' && !trials)
    return ready.length === count
  }, `${count} ready instances`, 60)
}

const python = process.env.HOSTS_PYTHON ?? ''
const skip = skipOutsideCi(python === '' && 'requires HOSTS_PYTHON: a Python with gunicorn') || without('varnishd')

test('a rollout to gunicorn fails no request behind a balancer, and stops if the workers crash', { skip }, async (t) => {
  const site = await Site.start(t)
  await site.write({ MODE: 'old' })
  writeFileSync(join(site.folder, 'web.py'), `import os, sys, time
MODE = os.environ['MODE']
if MODE == 'slow':
    time.sleep(3)
def application(environ, respond):
    if MODE == 'bad':
        print('ValueError: the mode is bad', file=sys.stderr, flush=True)
        os._exit(1)
    respond('200 OK', [])
    return [MODE.encode()]
`)
  const ports = [await freePort(), await freePort(), await freePort()]
  const commands = ports.map((port) => site.start([
    'run', config, '--ready', `http://127.0.0.1:${port}/`, '--ready-timeout', '15s', '--report-output', '--cache', join(site.folder, String(port)),
    '--', join(dirname(python), 'gunicorn'), `--bind=127.0.0.1:${port}`, `--chdir=${site.folder}`, '--no-control-socket', 'web',
  ]))
  await allReady(site, 3)
  const probe = '.probe = { .interval = 0.2s; .timeout = 5s; .window = 1; .threshold = 1; .initial = 1; }'
  const url = await startVarnish(t, `http://127.0.0.1:${ports[0]}`, `import directors;
    ${ports.map((port) => `backend web${port} { .host = "127.0.0.1"; .port = "${port}"; ${probe} }`).join('\n')}
    sub vcl_init { new web = directors.round_robin(); ${ports.map((port) => `web.add_backend(web${port});`).join(' ')} }
    sub vcl_recv { return (pass); }
    sub vcl_backend_fetch { set bereq.backend = web.backend(); }
    sub vcl_backend_error { return (retry); }`)
  const responses = new Set<string>()
  const done = new AbortController()
  t.teardown(() => done.abort())
  const requests = (async () => {
    for (; !done.signal.aborted; await sleep(20)) {
      responses.add(await fetch(url).then(async (response) => `${response.status} ${await response.text()}`).catch(String))
    }
  })()

  matches(t, await rollOut(site, 'MODE', 'slow', '5%:2s'), { code: 0 })
  await allReady(site, 3)
  matches(t, await rollOut(site, 'MODE', 'bad', '5%:2s'), { stderr: /aborted.*ValueError: the mode is bad/s })
  await allReady(site, 3)
  done.abort()
  await requests
  t.strictSame([...responses].sort(), ['200 old', '200 slow'])
  t.equal(commands.filter(({ output }) => output.stderr.includes('the mode is bad')).length, 1)
})

test('a rollout to nginx stops if valid files serve only errors', { skip: without('nginx', 'curl') }, async (t) => {
  const site = await Site.start(t)
  const { folder } = site
  const port = await freePort()
  const serving = (response: string): string => `server { listen 127.0.0.1:${port}; return ${response}; }`
  await site.write({ 'site.conf': serving('200 old') })
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder}/${name};`)
  writeFileSync(join(folder, 'nginx.conf'),
    `daemon off; pid ${folder}/nginx.pid; events {} http { ${paths.join(' ')} access_log off; include ${folder}/conf.d/*.conf; }`)
  const options = ['-p', folder, '-e', 'stderr', '-c', join(folder, 'nginx.conf')]
  const sync = ['sync', config, join(folder, 'conf.d')]
  await site.run([...sync, '--once'])
  const server = spawn('nginx', options, { stdio: 'ignore' })
  t.teardown(() => server.kill('SIGTERM'))
  const body = (): Promise<string> => fetch(`http://127.0.0.1:${port}`).then((response) => response.text(), String)
  await waitFor(async () => await body() === 'old', 'nginx')
  const nginx = `nginx ${options.join(' ')}`
  site.start([...sync, '--check', `${nginx} -t`, '--exec', `${nginx} -s reload`, '--ready-exec', `curl -fsS 127.0.0.1:${port}`, '--ready-timeout', '5s'])
  await allReady(site, 1)

  matches(t, await rollOut(site, 'site.conf', serving('500'), '5%:15s'), { stderr: /aborted.*returned error: 500/s })
  await allReady(site, 1)
  t.equal(await body(), 'old')
  matches(t, await rollOut(site, 'site.conf', serving('200 new'), '5%:2s'), { code: 0 })
  t.equal(await body(), 'new')
})
