import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { Problem } from '../../../model/problem.ts'
import { basic, bearer, files, passwordLine, tokenOf } from '../../auth/files.ts'
import { containing, matches } from '../../support/matches.ts'
import { startNode, startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { run, runWithInput, type CommandResult } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

/** Settings that isolate the profiles of a test. */
function profilesIn (t: Test): { settings: { XDG_CONFIG_HOME: string }, pathOf: (name: string) => string } {
  const directory = tempDir(t)
  return { settings: { XDG_CONFIG_HOME: directory }, pathOf: (name) => join(directory, 'changewell', `${name}.json`) }
}

/** Runs `changewell` with a text on standard input. */
function runWithText (t: Test, text: string, args: string[], settings: Record<string, string>): Promise<CommandResult> {
  const path = join(tempDir(t), 'input')
  writeFileSync(path, text)
  return runWithInput(t, path, args, settings)
}

/** Starts a server in place of a node. Records the Authorization header of each request. */
async function recordCredentials (
  t: Test, cluster: () => object = () => ({})
): Promise<{ host: string, url: string, received: unknown[] }> {
  const health = { nodes: [], reasons: [], version: '1', databaseBytes: 0, diskFreeBytes: 0 }
  const caller = { identity: 'ann', read: [], write: [], admin: false, metrics: false, token: tokenOf('ann') }
  const received: unknown[] = []
  const server = createServer(({ url, headers }, response) => {
    received.push(headers.authorization)
    response.writeHead(url === '/consumers' ? 404 : 200, { 'content-type': 'application/json' }).end(JSON.stringify(url === '/cluster' ? cluster() : { ...health, ...caller }))
  }).listen(0, '127.0.0.1')
  t.teardown(() => { server.close() })
  await once(server, 'listening')
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { host, url: `http://${host}`, received }
}

test('login stores a token from a pipe for later commands, and logout deletes it', async (t) => {
  const { url } = await startNode(t, files(t, { tokens: ['ann', 'bob'] }).config)
  const { settings, pathOf } = profilesIn(t)
  const login = (token: string) => runWithText(t, `${token}\n`, ['login', url], settings)
  matches(t, await login(tokenOf('ann')), { code: 0, stdout: `logged in to ${url} as ann\n`, stderr: '' })
  t.equal(statSync(pathOf('default')).mode & 0o777, 0o600)
  matches(t, await run(t, ['whoami'], settings), { code: 0, stdout: /^identity\tann\n/ })
  matches(t, await login('wrong'), { code: 1, stderr: /the token is invalid/ })
  t.match((await run(t, ['whoami'], settings)).stdout, /ann/, 'keeps the previous profile after a failed login')
  t.equal((await login(tokenOf('bob'))).code, 0)
  t.match((await run(t, ['whoami'], settings)).stdout, /bob/)
  t.strictSame(readdirSync(join(pathOf('default'), '..')), ['default.json'], 'leaves no temporary file')
  matches(t, await run(t, ['logout'], settings), { code: 0, stdout: 'deleted the profile default\n' })
  matches(t, await run(t, ['whoami', '--url', url], settings), { code: 1, stderr: /or run changewell login/ })
  matches(t, await run(t, ['logout'], settings), { code: 1, stderr: /the profile default does not exist/ })
})

test('login asks for the URL, the user and the password, and hides the password', async (t) => {
  const { url } = await startNode(t, files(t, { users: ['ann'], tokens: ['bob'] }).config)
  const { settings, pathOf } = profilesIn(t)
  const address: [string, string] = ['[http://127.0.0.1:9000]: ', `${url}\r`]
  const asUser = await runInTerminal(t, ['login'], [address, ['User name', 'ann\r'], ['Password: ', 'ann\r']], settings)
  matches(t, asUser, { code: 0, output: /Password: \r\n/ })
  t.match(asUser.output, `logged in to ${url} as ann\r\n`)
  const profile = JSON.parse(readFileSync(pathOf('default'), 'utf8'))
  t.strictSame(Object.keys(profile), ['url', 'token', 'expiresAt'])
  writeFileSync(pathOf('default'), JSON.stringify({ ...profile, expiresAt: new Date(0) }))
  matches(t, await run(t, ['whoami'], settings), { code: 1, stderr: `changewell: your login has expired. To log in again, run: changewell login ${url}\n` })
  const again: [string, string] = [`[${url}]: `, '\r']
  const asToken = await runInTerminal(t, ['login'], [again, ['User name', '\r'], ['Token: ', `${tokenOf('bob')}\r`]], settings)
  matches(t, asToken, { code: 0, output: / as bob\r\n$/ })
  t.notMatch(asToken.output, containing(tokenOf('bob')))
  matches(t, await runInTerminal(t, ['login', url, '--user', 'ann'], [['Password: ', '\x03']], settings), { code: 1, output: /canceled/ })
  t.match((await run(t, ['whoami'], settings)).stdout, /bob/)
  matches(t, await run(t, ['login'], settings), { code: 2, stderr: /missing URL/ })
})

test('login stores a token instead of the password, and a profile with a password still works', async (t) => {
  const { config, write } = files(t, { users: ['ann'] })
  const { url, app } = await startNode(t, config)
  const { settings, pathOf } = profilesIn(t)
  matches(t, await runWithText(t, 'ann\n', ['login', url, '--user', 'ann'], settings), { code: 0, stderr: '' })
  t.strictSame(Object.keys(JSON.parse(readFileSync(pathOf('default'), 'utf8'))), ['url', 'token'])
  matches(t, await run(t, ['whoami'], settings), { code: 0, stdout: /^identity\tann\n/ })
  write('passwords', passwordLine('ann', 'new'))
  await app.access.reload()
  matches(t, await run(t, ['whoami'], settings), { code: 1, stderr: /the password has changed.* run changewell login/ })
  writeFileSync(pathOf('default'), JSON.stringify({ url, user: 'ann:new' }))
  matches(t, await run(t, ['whoami'], settings), { code: 0, stdout: /^identity\tann\n/ })
})

test('login stores the password for a cluster that cannot create a token', async (t) => {
  const { url, app } = await startNode(t, files(t, { users: ['ann'] }).config)
  t.capture(app.raft, 'propose', () => { throw new Problem('CLUSTER_VERSION_TOO_LOW', { required: 2, clusterVersion: 1 }) })
  const { settings } = profilesIn(t)
  matches(t, await run(t, ['login', url, '--user', 'ann:ann'], settings), { code: 0, stderr: /the profile stores your password/ })
  matches(t, await run(t, ['whoami'], settings), { code: 0, stdout: /^identity\tann\n/ })
  matches(t, await run(t, ['login', url, '--sso'], settings), { code: 1, stderr: /this cluster has no single sign-on/ })
})

test('login needs no credentials if the node does not use authentication', async (t) => {
  const { url } = await startNodeWithCollection(t)
  const { settings } = profilesIn(t)
  matches(t, await run(t, ['login', url], settings), { code: 0, stdout: `logged in to ${url} as anonymous\n` })
  matches(t, await run(t, ['tenants'], settings), { code: 0, stdout: 'acme\n' })
})

test('options replace environment variables, which replace the profile', async (t) => {
  const { url } = await startNode(t, files(t, { tokens: ['ann', 'bob'], users: ['cid', 'dan'] }).config)
  const { settings } = profilesIn(t)
  t.equal((await run(t, ['login', url, '--token', tokenOf('ann')], settings)).code, 0)
  const identity = async (args: string[], environment: Record<string, string>) => (
    /^identity\t(.*)$/m.exec((await run(t, ['whoami', ...args], { ...settings, ...environment })).stdout)?.[1])
  t.equal(await identity([], {}), 'ann')
  t.equal(await identity([], { CHANGEWELL_USER: 'cid:cid' }), 'cid')
  t.equal(await identity(['--token', tokenOf('bob')], { CHANGEWELL_USER: 'cid:cid' }), 'bob')
  t.equal(await identity(['--user', 'dan:dan'], { CHANGEWELL_TOKEN: tokenOf('bob') }), 'dan')
  matches(t, await run(t, ['whoami', '--user', 'dan:dan', '--token', 'x'], settings), { code: 2, stderr: /set only one of them/ })
  const loud = await run(t, ['login', url, '--token', tokenOf('ann')], { ...settings, CHANGEWELL_TOKEN: tokenOf('bob') })
  matches(t, loud, { code: 0, stdout: /as ann/, stderr: /CHANGEWELL_TOKEN in your environment replaces this profile/ })
})

test('--profile replaces the environment variables', async (t) => {
  const [staging, production] = [await startNode(t), await startNodeWithCollection(t)]
  const { settings } = profilesIn(t)
  for (const [name, { url }] of Object.entries({ staging, production })) {
    t.equal((await run(t, ['login', url, '--profile', name], settings)).code, 0)
  }
  const environment = { ...settings, CHANGEWELL_URL: staging.url }
  matches(t, await run(t, ['tenants'], environment), { code: 0, stdout: '' })
  matches(t, await run(t, ['tenants', '--profile', 'production'], environment), { code: 0, stdout: 'acme\n' })
  matches(t, await run(t, ['tenants', '--profile', 'production', '--url', staging.url], settings), { code: 2, stderr: /is only for .*Remove --url or --profile/ })
  matches(t, await run(t, ['tenants', '--profile', 'test'], settings), { code: 2, stderr: /run: changewell login --profile test\n/ })
  matches(t, await run(t, ['tenants', '--profile', '../x'], settings), { code: 2, stderr: /Use letters/ })
})

test('sends stored credentials only to the URLs for which they were stored', async (t) => {
  const other = await recordCredentials(t, () => ({ id: 'b' }))
  const member = (id: string, apiAddress: string) => ({ id, role: 'voter', state: 'voter', apiAddress })
  const own = await recordCredentials(t, () => ({ id: 'a', leader: 'a', members: [member('a', own.host), member('b', other.host)] }))
  const { settings } = profilesIn(t)
  t.equal((await run(t, ['login', own.url, '--user', 'ann:ann'], settings)).code, 0)
  matches(t, await run(t, ['status'], settings), { code: 0, stdout: containing(other.url) })
  t.equal((await run(t, ['whoami', '--url', other.url], settings)).code, 0)
  t.equal((await run(t, ['whoami'], { ...settings, CHANGEWELL_URL: other.url })).code, 0)
  t.strictSame(other.received, [undefined, undefined, undefined, undefined])
  t.equal((await run(t, ['whoami', '--url', `${own.url}/`], settings)).code, 0)
  const sent = [basic, basic, bearer, bearer, bearer, bearer, bearer, bearer]
  t.strictSame(own.received, sent.map((header) => header('ann').authorization))
  // The address of a member does not get the credentials in the environment either.
  t.equal((await run(t, ['status'], { ...settings, CHANGEWELL_TOKEN: tokenOf('bob') })).code, 0)
  t.equal(own.received.at(-1), bearer('bob').authorization)
  t.strictSame(other.received.slice(4), [undefined, undefined])
})

test('explains a profile that is readable for others, damaged or unreadable', async (t) => {
  const { url } = await startNode(t)
  const { settings, pathOf } = profilesIn(t)
  const login = () => run(t, ['login', url], settings)
  t.equal((await login()).code, 0)
  const path = pathOf('default')
  chmodSync(path, 0o644)
  matches(t, await run(t, ['tenants'], settings), { code: 1, stderr: `changewell: other users can access the credentials in ${path}. Run: chmod 600 ${path}\n` })
  t.equal((await login()).code, 0, 'a new login corrects the permissions')
  t.equal((await run(t, ['tenants'], settings)).code, 0)
  for (const damaged of [readFileSync(path, 'utf8').slice(0, -5), '{"token":"x"}']) {
    writeFileSync(path, damaged)
    matches(t, await run(t, ['tenants'], settings), { code: 1, stderr: `changewell: the profile ${path} is damaged. To replace it, run: changewell login --profile default\n` })
  }
  t.equal((await login()).code, 0, 'a new login replaces the damaged file')
  rmSync(path)
  mkdirSync(path)
  matches(t, await run(t, ['tenants'], settings), { code: 1, stderr: containing(`changewell: cannot read the profile ${path} (EISDIR)`) })
})
