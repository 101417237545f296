import { execFile } from 'node:child_process'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { exportSPKI, importJWK, type CryptoKey } from 'jose'
import t, { test } from 'tap'
import { run, start } from '../app/command.ts'
import { tokenOf } from '../auth/files.ts'
import { admin, startJwtNode } from '../auth/jwt/node.ts'
import { program } from '../support/build.ts'
import { inSeconds, startIssuer } from '../support/issuer.ts'
import { containing, matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { blocksOf } from './code.ts'

const { node, whoami, setIssuer, setRule } = await startJwtNode(t)
const [corp, github, gitlab, pods] = await Promise.all([startIssuer(t), startIssuer(t), startIssuer(t), startIssuer(t)])
const directory = tempDir(t)
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf('root') }

test('the commands of the page give rights to people, CI jobs and pods', async (t) => {
  writeFileSync(join(directory, 'client-secret'), 'secret\n')
  // identity-providers.test.ts runs the other blocks, which need a mock of their provider.
  const commands = (await blocksOf('docs/operating/single-sign-on.md', 'sh'))
    .filter((block) => !block.includes('$client_id')).join('')
    .replace('https://login.example.com', corp.url)
    .replace('https://token.actions.githubusercontent.com', github.url)
    .replace('https://gitlab.example.com', gitlab.url)
    .replace('https://kubernetes.default.svc', pods.url)
  if (commands.includes('https:')) throw new Error('the page has an issuer that this test does not replace')
  const script = `set -e
    changewell () { "${process.execPath}" "${program()}" "$@"; }
    kubectl () { echo '${JSON.stringify({ keys: [pods.keys[0]!.jwk] })}'; }
    ${commands}`
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script], { cwd: directory, env: { PATH: process.env.PATH, ...settings } })
  t.equal(stderr, '')
  t.match(stdout, containing(`corp\t${corp.url}\tchangewell\tyes\t1\n`))
  const callers: Array<[Promise<string>, object]> = [
    [corp.sign({ email: 'ann@example.com', email_verified: true, groups: ['payments'] }), { identity: 'corp:ann@example.com', write: ['acme/staging'], admin: true }],
    [github.sign({ sub: 'repo:acme@17/shop@42:ref:refs/heads/main' }), { write: ['acme/staging'] }],
    [github.sign({ sub: 'repo:acme@17/shop@42:pull_request' }), { code: 'FORBIDDEN' }],
    [gitlab.sign({ project_id: '42' }), { read: ['acme'] }],
    [pods.sign({ sub: 'system:serviceaccount:shop:checkout', 'kubernetes.io': { namespace: 'shop' } }), { read: ['acme/common', 'acme/shop'] }],
  ]
  for (const [token, wanted] of callers) matches(t, (await whoami(await token)).body, wanted)
})

test('issuers reads keys as PEM, explains an issuer that is down, and deletes an issuer', async (t) => {
  const path = join(directory, 'keys.pem')
  writeFileSync(path, `\ufeff${await exportSPKI(await importJWK(pods.keys[0]!.jwk) as CryptoKey)}`.replaceAll('\n', '\r\n'))
  const issuers = (...args: string[]) => run(t, ['issuers', ...args], settings)
  matches(t, await issuers('set', 'pem', 'pem', '--audience', 'changewell', '--keys', path), { code: 0, stderr: '' })
  matches(t, (await whoami(await pods.sign({ iss: 'pem' }))).body, { identity: 'pem:ann' })
  matches(t, await issuers('set', 'pem', 'pem', '--audience', 'a', '--keys', join(directory, 'client-secret')), { code: 2, stderr: /contains no keys/ })
  gitlab.isDown = true
  matches(t, await issuers('set', 'down', gitlab.url, '--audience', 'a'), { code: 0, stderr: /is saved, but the node cannot load its keys: .* 503/ })
  matches(t, await issuers('delete', 'pem'), { code: 0, stdout: 'deleted the issuer pem\n' })
  matches(t, await issuers(), { stdout: /^corp\t.*\ndown\t.*\t0 \(.* 503\)\ngithub\t.*\ngitlab-ci\t.*\nprod\t.*\n$/ })
})

test('watch continues through the expiry of the token in its file, and ends with a fixed token', async (t) => {
  await setIssuer('file', { url: 'file', audience: 'changewell', keys: [pods.keys[0]!.jwk] })
  await setRule('user:file:ann', { read: ['acme'] })
  const path = join(directory, 'token')
  const token = await pods.sign({ iss: 'file', exp: inSeconds(600) })
  writeFileSync(path, `${token}\n`)
  const watch = start(t, ['watch', 'acme'], { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN_FILE: path })
  const fixed = start(t, ['watch', 'acme', '--token', token], { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN_FILE: path })
  await waitFor(() => [watch, fixed].every(({ output }) => output.stderr.includes('Watching')), 'the streams')
  const { access } = node.app
  t.intercept(access.permissions.trust, 'now', { value: Date.now() + 700_000 })
  access.recheckReaders()
  matches(t, await fixed.ended, { code: 1, stderr: /The token expired at .* Use a new token/ })
  await waitFor(() => /expired.* Reconnecting/.test(watch.output.stderr), 'the warning about the late file')
  await node.put(`${keysPath}/a`, { data: 'not missed' }, admin)
  writeFileSync(`${path}.new`, await pods.sign({ iss: 'file' }))
  renameSync(`${path}.new`, path)
  await watch.waitForOutput(/not missed/)
  matches(t, await run(t, ['whoami', '--token-file', path], settings), { code: 0, stdout: /^identity\tfile:ann\n/ })
  matches(t, await run(t, ['whoami', '--token-file', `${path}.new`], settings), { code: 1, stderr: /token\.new cannot be read/ })
  matches(t, await run(t, ['whoami'], { ...settings, CHANGEWELL_TOKEN_FILE: path }), { code: 2, stderr: /cannot be combined with a token/ })
})
