import { execFile } from 'node:child_process'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { exportSPKI, importJWK, type CryptoKey } from 'jose'
import t, { test } from 'tap'
import { parse } from 'yaml'
import { run, start, type CommandResult } from '../app/command.ts'
import { tokenOf } from '../auth/files.ts'
import { admin, startJwtNode } from '../auth/jwt/node.ts'
import { program } from '../support/build.ts'
import { inSeconds, serveActionsTokens, startIssuer } from '../support/issuer.ts'
import { containing, matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { startPodIssuer } from '../auth/jwt/pod.ts'
import { blocksOf } from './code.ts'

const ownPods = await startPodIssuer(t)
const { node, whoami, setIssuer, setRule } = await startJwtNode(t, ownPods.config)
const [corp, github, gitlab, pods] = await Promise.all([startIssuer(t), startIssuer(t), startIssuer(t), startIssuer(t)])
const directory = tempDir(t)
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf('root') }

test('the commands of the page give rights to people, CI jobs and pods', async (t) => {
  writeFileSync(join(directory, 'client-secret'), 'secret\n')
  // The other blocks need a mock of their provider. identity-providers.test.ts runs most of them.
  const commands = (await blocksOf('docs/operating/single-sign-on.md', 'sh'))
    .filter((block) => !block.includes('client_id')).join('')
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
    [ownPods.sign(), { identity: 'kubernetes:system:serviceaccount:shop:web', read: ['acme/common', 'acme/web'] }],
    [pods.sign({ aud: 'changewell-prod', sub: 'system:serviceaccount:shop:checkout', 'kubernetes.io': { namespace: 'shop' } }), { read: ['acme/common', 'acme/shop'] }],
  ]
  for (const [token, wanted] of callers) matches(t, (await whoami(await token)).body, wanted)
})

test('a job logs in with the client credentials of Keycloak, beside the issuer for people', async (t) => {
  const keycloak = await startIssuer(t)
  const form = { grant_type: 'client_credentials', client_id: 'deploy', client_secret: 'a+b&c' }
  keycloak.respond = async (request, response) => {
    const isValid = request.url === '/protocol/openid-connect/token' && await text(request) === `${new URLSearchParams(form)}`
    const token = await keycloak.sign({ aud: ['changewell-jobs', 'account'], sub: '4f0c', azp: 'deploy', client_id: 'deploy' })
    response.writeHead(isValid ? 200 : 401).end(JSON.stringify(isValid ? { access_token: token, expires_in: 300 } : {}))
  }
  await setIssuer('a-people', { ...keycloak.settings, clientId: 'changewell' })
  const blocks = await blocksOf('docs/operating/single-sign-on.md', 'sh')
  const follow = (word: string, variables: Record<string, string>): Promise<CommandResult> => {
    const recipe = blocks.find((block) => block.includes(word))!.replace('https://keycloak.example.com/realms/acme', keycloak.url)
    if (recipe.includes('https:')) throw new Error('the page has an issuer that this test does not replace')
    const script = `changewell () { "${process.execPath}" "${program()}" "$@"; }\n${recipe}`
    return start(t, [script], { CHANGEWELL_URL: node.url, ...variables }, { program: ['sh', '-ec'], cwd: directory }).ended
  }
  matches(t, await follow('issuers set jobs', settings), { code: 0, stderr: '' })
  matches(t, await follow('KEYCLOAK_SECRET', { KEYCLOAK_SECRET: form.client_secret }), {
    code: 0, stdout: /^identity\tjobs:deploy\nread\tacme\nwrite\tacme\/staging\n/,
  })
  matches(t, await follow('KEYCLOAK_SECRET', { KEYCLOAK_SECRET: 'wrong' }), { code: 1, stderr: /token command ended .*curl: .* 401/ })
  for (const name of ['a-people', 'jobs']) await node.delete(`/issuers/${name}`, admin)
})

test('a job of GitHub Actions gets its token with the command of the page', async (t) => {
  const [example] = await blocksOf('docs/operating/single-sign-on.md', 'yaml')
  const variables = { ...parse(example!).env, ...serveActionsTokens(github, () => ({ repository_id: '42' })) }
  matches(t, await run(t, ['whoami'], { CHANGEWELL_URL: node.url, ...variables }), { code: 0, stdout: /^identity\tgithub:ann\n/ })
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
  matches(t, await issuers(),
    { stdout: /^corp\t.*\ndown\t.*\t0 \(.* 503\)\ngithub\t.*\ngitlab-ci\t.*\nkubernetes\t.*\nprod\t.*\n$/ })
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
