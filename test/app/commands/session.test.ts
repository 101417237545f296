import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { test } from 'tap'
import { saveProfile } from '../../../cli/api/profile.ts'
import { Session, sessionOf } from '../../../cli/api/session.ts'
import type { Granted } from '../../../presentation/responses.ts'
import { startJwtNode } from '../../auth/jwt/node.ts'
import { matches } from '../../support/matches.ts'
import { MockProvider } from '../../support/mock-provider.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { run } from '../command.ts'

const { node, setIssuer, setRule } = await startJwtNode(t)
const home = { XDG_CONFIG_HOME: tempDir(t) }
Object.assign(process.env, home)
const url = 'http://127.0.0.1:1'

/** Returns a session whose renewals wait for the test. */
async function sessionWith (name: string, seconds: number, changes = {}) {
  const profile = { url, ...sessionOf('corp', { token: 'old', identity: 'corp:ann', expiresInSeconds: seconds, refreshToken: 'r' }), ...changes }
  await saveProfile(name, profile)
  const renewals: Array<{ resolve: (granted: Granted) => void, reject: (error: Error) => void }> = []
  const session = new Session(name, profile)
  const post = (): Promise<Granted> => new Promise((resolve, reject) => { renewals.push({ resolve, reject }) })
  return { renewals, token: (isUpload?: boolean) => session.token(post, isUpload) }
}

test('uses a valid token while its renewal gets no response', async (t) => {
  const { renewals, token } = await sessionWith('silent', 3600, { renewAt: new Date(0).toISOString() })
  t.strictSame([await token(), await token(), await token()], ['old', 'old', 'old'])
  await waitFor(() => renewals.length > 0, 'the renewal')
  t.equal(renewals.length, 1)
  renewals[0]!.resolve({ token: 'new', identity: 'corp:ann', expiresInSeconds: 3600 })
  await waitFor(async () => await token() === 'new', 'the new token')
})

test('starts an upload only after a due renewal', async (t) => {
  const { renewals, token } = await sessionWith('upload', 3600, { renewAt: new Date(0).toISOString() })
  t.equal(await token(), 'old')
  const forUpload = token(true)
  await waitFor(() => renewals.length > 0, 'the renewal')
  renewals[0]!.resolve({ token: 'new', identity: 'corp:ann', expiresInSeconds: 3600 })
  t.equal(await forUpload, 'new')
})

test('waits for the renewal of an expired token, and reports its failure', async (t) => {
  const { renewals, token } = await sessionWith('expired', 0)
  const failed = t.rejects(token(), /outage/)
  await waitFor(() => renewals.length === 1, 'the renewal')
  renewals[0]!.reject(new Error('outage'))
  await failed
  const tokens = Promise.all([token(), token()])
  await waitFor(() => renewals.length === 2, 'the second renewal')
  renewals[1]!.resolve({ token: 'new', identity: 'corp:ann', expiresInSeconds: 3600 })
  t.strictSame(await tokens, ['new', 'new'])
})

test('does not renew a fresh token that lasts only a minute', async (t) => {
  const { renewals, token } = await sessionWith('short', 60)
  t.equal(await token(), 'old')
  t.equal(renewals.length, 0)
})

test('logout warns if it has revoked nothing', async (t) => {
  const provider = await MockProvider.start(t, { needsDevicePkce: true, metadata: { revocation_endpoint: undefined } })
  await setIssuer('corp', provider.settings)
  await setRule('group:corp:payments', { read: ['acme'] })
  matches(t, await run(t, ['login', node.url, '--sso'], home), { code: 0, stdout: /as corp:ann@example.com/ })
  const path = join(home.XDG_CONFIG_HOME, 'changewell/default.json')
  const profile = JSON.parse(readFileSync(path, 'utf8'))
  const cases: Array<[object, RegExp]> = [
    [profile, /nothing was revoked, because the issuer corp does not support this/],
    [{ ...profile, refreshToken: undefined }, /nothing was revoked\. .* valid until 2\S+Z\.\n$/],
    [{ url: node.url, token: 'cwl_YW5u..c2ln' }, /nothing was revoked\. .* valid until your password changes/],
  ]
  for (const [stored, stderr] of cases) {
    writeFileSync(path, JSON.stringify(stored), { mode: 0o600 })
    matches(t, await run(t, ['logout'], home), { code: 0, stdout: 'deleted the profile default\n', stderr })
  }
})
