import { execFile, spawn } from 'node:child_process'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { test } from 'tap'
import { objectsIn } from '../deploy/objects.ts'
import { blocksOf } from '../docs/code.ts'
import { program } from '../support/build.ts'
import { containing, matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const execute = promisify(execFile)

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

test('the commands for systemd and Kubernetes write the files and reload nginx', async (t) => {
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
  const env = { PATH: `${folder}:${process.env.PATH}`, CHANGEWELL_URL: site.node.url, CACHE_DIRECTORY: `${folder}/cache` }
  const unit = readFileSync(join(project, 'deploy/delivery/nginx-config.service'), 'utf8')
  for (const [, command] of unit.matchAll(/^ExecStart(?:Pre)?=-?(.*)$/gm)) {
    await execute('sh', ['-c', `${command!.replace('/etc/nginx', folder)} --once`], { env })
  }
  t.equal(readFileSync(join(folder, 'calls'), 'utf8'), 'nginx -t\nnginx -t\nsystemctl try-reload-or-restart nginx\n')
  t.equal(readFileSync(join(folder, 'conf.d/site.conf'), 'utf8'), 'text')

  const server = spawn('sleep', ['1000'])
  t.teardown(() => server.kill('SIGKILL'))
  writeFileSync(join(folder, 'nginx.pid'), `${server.pid}\n`)
  const { initContainers, containers, enableServiceLinks } = objectsIn(join(project, 'deploy/delivery/nginx-pod.yaml'))[0]!.spec
  t.equal(enableServiceLinks, false)
  for (const { args } of [initContainers[0], containers[1]]) {
    const local = args.map((word: string) => word.replace(/\/etc\/nginx|^\/cache/, `${folder}/pod`).replace('/tmp/nginx.pid', `${folder}/nginx.pid`))
    t.equal((await site.run([...local, '--once'])).code, 0)
  }
  t.equal(readFileSync(join(folder, 'pod/conf.d/site.conf'), 'utf8'), 'text')
  await waitFor(() => server.signalCode === 'SIGHUP', 'the signal')
})
