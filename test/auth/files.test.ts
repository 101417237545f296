import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hashSync } from '@node-rs/bcrypt'
import { test } from 'tap'
import { clientNetwork, FailureLimiter } from '../../plugins/auth/credentials/failure-limiter.ts'
import { parseHtpasswd } from '../../plugins/auth/files/password-file.ts'
import { parsePolicy } from '../../plugins/auth/files/policy-file.ts'
import { parseTokens } from '../../plugins/auth/files/token-file.ts'
import { run } from '../app/command.ts'
import { passwordLine, tokenOf } from './files.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'

const hash = hashSync('x', 4)

test('reports every error in an htpasswd file, with the line and the solution', async (t) => {
  const lines: [string, RegExp | null][] = [
    [`ann:${hash}`, null],
    ['# a comment', null],
    ['', null],
    [`zoë:${hash.replace('$2b$', '$2y$')}\r`, null],
    ['bob', /missing colon/],
    [`ann:${hash}`, /duplicate user "ann"; remove one/],
    ['eve:$apr1$salt$hash', /not a bcrypt hash.*htpasswd -B/],
    ['eve:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=', /not a bcrypt hash/],
    ['eve:plain', /not a bcrypt hash/],
    [`eve:${hash.slice(0, -1)}`, /not a bcrypt hash/],
    [`eve:${hash.replace('$04$', '$31$')}`, /bcrypt cost is 31, but the maximum is 14/],
    [`eve:${hash.replace('$04$', '$99$')}`, /not a bcrypt hash/],
    [`:${hash}`, /name is empty/],
  ]
  const { value, faults } = parseHtpasswd(lines.map(([line]) => line).join('\n'))
  t.strictSame([...value.keys()], ['ann', 'zoë'])
  t.strictSame(faults.map(({ line }) => line), lines.flatMap(([, fault], at) => fault === null ? [] : [at + 1]))
  for (const { line, reason } of faults) matches(t, reason, lines[line - 1]![1]!)
  matches(t, parseHtpasswd('\n# no users\n').faults, [{ line: 0, reason: /contains no users/ }])
})

test('reads a comment after a token, and files with a byte order mark', async (t) => {
  const { value, faults } = parseTokens(`\ufeff${tokenOf('ann')} ann  # laptop\r\n${tokenOf('bob')} team #1\t#old\n${tokenOf('eve')} # eve`)
  t.strictSame([...value.identities()], ['ann', 'team #1'])
  t.strictSame(faults, [{ line: 3, reason: 'missing name after the token' }])
  t.strictSame(parsePolicy('\ufeff{"identities":{"ann":{"read":["acme"]}}}').faults, [])
})

test('reports every error in a token file without revealing tokens', async (t) => {
  const digest = 'ab'.repeat(32)
  const lines: [string, RegExp | null][] = [
    [`${tokenOf('ann')} ann`, null],
    [`  sha256:${digest}   a name with spaces  `, null],
    [tokenOf('bob'), /missing name after the token/],
    ['short ann', /5 characters, but at least 20 are required.*openssl rand/],
    [`${'x'.repeat(20)}! ann`, /contains invalid characters/],
    [`sha256:${digest}00 ann`, /64 hex digits/],
    [`sha256:${digest.toUpperCase()} bob`, /duplicate token/],
    [`${tokenOf('ann')} bob`, /duplicate token/],
  ]
  const { value, faults } = parseTokens(lines.map(([line]) => line).join('\n'))
  t.strictSame([...value.identities()], ['ann', 'a name with spaces'])
  t.strictSame(faults.map(({ line }) => line), lines.flatMap(([, fault], at) => fault === null ? [] : [at + 1]))
  for (const { line, reason } of faults) {
    matches(t, reason, lines[line - 1]![1]!)
    t.notOk(reason.includes('xxx') || reason.includes('short') || reason.includes(tokenOf('ann')))
  }
  matches(t, parseTokens('').faults, [{ line: 0, reason: /contains no tokens/ }])
})

test('reports every error in a policy, with the line and the solution', async (t) => {
  const { faults } = parsePolicy(`{
  "anonymus": {},
  "anonymous": [],
  "identities": {
    "ann": { "read": "acme", "write": ["acme/*", "", "a//b", 5, "*x", "42", "_system"] },
    "bob": { "admin": ["*"], "god": true },
    "ann": {},
    "": {},
    "eve": "all"
  }
}`)
  const expected: [number, RegExp][] = [
    [2, /unknown member "anonymus"; expected \{"anonymous"/],
    [3, /rights must be an object/],
    [5, /read must be an array/], [5, /tenant name "": it must not be empty/],
    [5, /invalid tenant name "acme\/\*": it must not end with "\/\*".*; use "acme"/],
    [5, /"a\/\/b"/], [5, /write must contain only strings/],
    [5, /only "\*" alone/], [5, /must not consist of digits only/], [5, /reserved/],
    [6, /admin must be true or false/],
    [6, /unknown role "god"/], [7, /duplicate member "ann"/], [8, /name is empty/], [9, /rights must be an object/],
  ]
  t.strictSame(faults.map(({ line }) => line).sort((a, b) => a - b), expected.map(([line]) => line))
  for (const [line, words] of expected) {
    t.ok(faults.some((fault) => fault.line === line && words.test(fault.reason)), `${line} ${words.source}`)
  }
  for (const { reason } of faults) t.notMatch(reason, /\.$/)
})

test('reports the line of a JSON syntax error in a policy', async (t) => {
  const texts: [string, number][] = [
    ['{\n"identities": {}\n,}', 3], ['{\n  "anonymous": {\n', 2], ['', 1], ['{} {}', 1], ['nothing', 1], ["{'a': 1}", 1],
  ]
  for (const [text, line] of texts) {
    const { faults } = parsePolicy(text)
    t.equal(faults.length, 1, text)
    matches(t, faults[0], { line, reason: /^invalid JSON \(.*\); expected/ }, text)
  }
  matches(t, parsePolicy('[]').faults, [{ line: 1, reason: /the policy must be an object/ }])
})

test('applies rights on a tenant to its child tenants, but to no other tenants', async (t) => {
  const { value, faults } = parsePolicy(JSON.stringify({
    anonymous: { read: ['public'] },
    identities: { ann: { read: ['acme', 'initech/eu'], write: ['acme/deployments'] }, all: { write: ['*'] } },
  }))
  t.strictSame(faults, [])
  const ann = value.rightsOf('ann')
  for (const name of ['acme', 'acme/a', 'acme/a/b', 'initech/eu', 'initech/eu/west', 'public/x']) t.ok(ann.covers('read', name), name)
  for (const name of ['acmes', 'ac', 'initech', 'initech/europe', 'initech/us', '', 'x/acme', 'Acme']) t.notOk(ann.covers('read', name), name)
  t.ok(ann.covers('write', 'acme/deployments'))
  t.notOk(ann.covers('write', 'acme'))
  t.notOk(ann.coversAll('read'))
  t.ok(value.rightsOf('all').coversAll('write'))
  t.ok(value.rightsOf('all').covers('write', 'any/other/tenant'))
  t.notOk(value.rightsOf('all').covers('read', 'acme'), 'the write role does not include the read role')
  for (const identity of [null, 'unknown', '__proto__', 'constructor']) {
    const rights = value.rightsOf(identity)
    t.ok(rights.covers('read', 'public'))
    t.notOk(rights.has('write') || rights.has('admin') || rights.has('metrics') || rights.covers('read', 'acme'), String(identity))
  }
})

test('forgets authentication failures at a constant rate, and limits memory use', async (t) => {
  let now = 0
  const attempts = new FailureLimiter(6, () => now)
  for (let failure = 0; failure < 6; failure++) {
    t.equal(attempts.waitSeconds('a'), 0)
    attempts.add('a')
  }
  t.equal(attempts.waitSeconds('a'), 10, 'forgets one failure every ten seconds')
  t.equal(attempts.waitSeconds('b'), 0)
  now = 9_000
  t.equal(attempts.waitSeconds('a'), 1)
  now = 10_000
  t.equal(attempts.waitSeconds('a'), 0)
  attempts.add('a')
  t.equal(attempts.waitSeconds('a'), 10)
  attempts.undo('a')
  t.equal(attempts.waitSeconds('a'), 0)
  now = 1e9
  for (let failure = 0; failure < 6; failure++) attempts.add('a')
  t.ok(attempts.waitSeconds('a') > 0, 'keeps the same failure limit after a long pause')
  for (let client = 0; client < 20_000; client++) attempts.add(`client ${client}`)
  t.equal(attempts.size, 10_000)
})

test('reduces an IPv6 address to its /64 network', async (t) => {
  t.equal(clientNetwork('192.0.2.1'), '192.0.2.1')
  t.equal(clientNetwork('::ffff:192.0.2.1'), '192.0.2.1')
  t.equal(clientNetwork('2001:db8::1'), clientNetwork('2001:db8:0:0:ffff::2'))
  t.not(clientNetwork('2001:db8::1'), clientNetwork('2001:db8:0:1::1'))
  t.equal(clientNetwork('2001:0db8:0001:0002:3:4:5:6'), '2001:db8:1:2')
  t.equal(clientNetwork('::1'), '0:0:0:0')
})

test('refuses to start with invalid files and reports all faults', async (t) => {
  const directory = tempDir(t)
  const path = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text)
    return join(directory, name)
  }
  const { code, stderr } = await run(t, ['serve'], {
    CHANGEWELL_DATA_DIR: join(directory, 'data'),
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
    CHANGEWELL_AUTH_HTPASSWD: path('passwords', `${passwordLine('ann', 'x')}bob:plain\n`),
    CHANGEWELL_AUTH_TOKENS: join(directory, 'missing'),
    CHANGEWELL_AUTH_POLICY: path('policy', '{\n "identities": {\n "ann": { "reed": [] } } }'),
  })
  t.equal(code, 1)
  t.match(stderr, `${directory}/passwords:2: the hash is not a bcrypt hash; recreate the entry of "bob" with htpasswd -B.`)
  t.match(stderr, `${directory}/missing: cannot read the file (ENOENT); check CHANGEWELL_AUTH_TOKENS`)
  t.match(stderr, `${directory}/policy:3: unknown role "reed"`)
  t.notMatch(stderr, /\n {4}at /, 'prints no stack trace')
})

test('refuses to start if a policy has identities but authentication is not set up', async (t) => {
  const directory = tempDir(t)
  const policy = join(directory, 'policy')
  writeFileSync(policy, '{"identities":{"ann":{"read":["*"]}}}')
  const settings = {
    CHANGEWELL_DATA_DIR: join(directory, 'data'),
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
    CHANGEWELL_AUTH_POLICY: policy,
  }
  const { code, stderr } = await run(t, ['serve'], settings)
  t.equal(code, 1)
  t.match(stderr, /has rights for "ann", but authentication is not configured; set CHANGEWELL_AUTH_HTPASSWD/)

  writeFileSync(policy, '{"anonymous":{"read":["*"]}}')
  const client = await startNode(t, { authPolicy: policy })
  t.equal((await client.get('/changes')).status, 200)
  const refused = await client.post('/changes', {})
  matches(t, refused, { status: 403, body: { code: 'FORBIDDEN', identity: null, role: 'write' } })
})
