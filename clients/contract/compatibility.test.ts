import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { version } from '../../app/version.ts'
import { matches } from '../../test/support/matches.ts'
import { project } from '../../test/support/project.ts'
import { firstRollingRelease, withoutHistory as skip } from '../../test/support/release.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Client } from '../node/src/index.ts'
import { Adapter } from './adapter.ts'
import { languages } from './languages.ts'

/** A server from before the libraries. `test/upgrade` combines the libraries and servers of later releases. */
const commit = '4b30b9ccfac0f986fa6d3555f23fcbf5d524dc24'

const upgrades = readFileSync(join(project, 'docs/operating/upgrades.md'), 'utf8')

/** Runs the source code of the early server with the installed packages, and resolves to its URL. */
async function startEarlyServer (t: Test): Promise<string> {
  const cwd = tempDir(t)
  execFileSync('git', ['archive', '--output', join(cwd, 'source.tar'), commit], { cwd: project })
  execFileSync('tar', ['-xf', 'source.tar'], { cwd })
  symlinkSync(join(project, 'node_modules'), join(cwd, 'node_modules'))
  const env = { CHANGEWELL_PORT: '0', CHANGEWELL_STREAM_HEARTBEAT_SECONDS: '1' }
  const child = spawn(process.execPath, ['--import=tsx', 'app/main.ts', 'serve'], { cwd, env })
  const ended = once(child, 'close')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await ended
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => { output += chunk })
  const address = /http:\/\/127\.0\.0\.1:\d+/
  await waitFor(() => address.test(output) || child.exitCode !== null, 'the server to start', 120)
  if (child.exitCode !== null) throw new Error(`the server did not start:\n${output}`)
  return address.exec(output)![0]
}

t.test('names exactly the tested libraries and servers in the manual', async (t) => {
  const [release, date] = upgrades.split('\n').find((line) => line.includes(firstRollingRelease))!.match(/[\d.-]+/g)!
  const [, newest, oldest] = /^The libraries 0\.1 to (\S+) work with servers of (.+?) and later\./m.exec(upgrades) ?? []
  t.strictSame([newest, oldest], [version.replace(/\.\d+$/, ''), `${release} of ${date}`])
})

t.test('reports errors with a server from before the libraries', { skip }, async (t) => {
  const url = await startEarlyServer(t)
  for (const [path, name] of [['/tenants', 'acme'], ['/tenants/acme/collections', 'settings']]) {
    const headers = { 'content-type': 'application/json' }
    matches(t, await fetch(url + path, { method: 'POST', headers, body: JSON.stringify({ name }) }), { status: 201 })
  }
  await t.rejects(new Client({ url, tenant: 'acme' }).put('settings', 'key', 1), { code: 'UNSUPPORTED_MEDIA_TYPE' })
  for (const language of languages) {
    // The feeds of this server do not mark the end of the backlog, so the first copy is never complete.
    await t.test(`${language.name}: does not open a replica`, { skip: language.missing }, async (t) => {
      const opened = Adapter.start(t, language).open(t, { urls: [url], tenant: 'acme', timeoutMs: 3000 })
      await t.rejects(opened, { code: /^(UNREACHABLE|INVALID_RESPONSE)$/ })
    })
  }
})
