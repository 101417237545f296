import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { hasLostCredentials } from '../../cli/api/lost-credentials.ts'
import { TokenCommand } from '../../cli/api/token-command.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const startedAt = 1_800_000_000

function jwt (claims: object): string {
  return [{ alg: 'ES256' }, claims, 'signature'].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
}

/** Returns a command that prints a file, and a clock that only the test moves. */
function issuer (t: Test, first: string) {
  const [path, log] = [join(tempDir(t), 'token'), join(tempDir(t), 'runs')]
  writeFileSync(path, `${first}\n`)
  const clock = { seconds: 0 }
  t.capture(Date, 'now', () => (startedAt + clock.seconds) * 1000)
  const command = new TokenCommand(`echo >> ${log}; cat ${path}`)
  return { path, clock, token: (isUpload?: boolean) => command.token(isUpload), runs: () => readFileSync(log).length }
}

test('runs the command once, and again after half of the lifetime', async (t) => {
  const [old, next] = [jwt({ exp: startedAt + 300 }), jwt({ exp: startedAt + 450 })]
  const { path, clock, token, runs } = issuer(t, old)
  t.strictSame(await Promise.all([token(), token()]), [old, old])
  writeFileSync(path, next)
  clock.seconds = 149
  t.equal(await token(), old)
  clock.seconds = 150
  t.equal(await token(), old, 'the request does not wait for the renewal')
  await waitFor(async () => await token() === next, 'the new token')
  t.equal(runs(), 2)
})

test('starts an upload only after a due renewal', async (t) => {
  const { path, clock, token } = issuer(t, jwt({ exp: startedAt + 300 }))
  await token()
  writeFileSync(path, 'next')
  clock.seconds = 150
  t.equal(await token(true), 'next')
})

test('keeps a valid token during an outage, and recovers after its expiry', async (t) => {
  const [old, next] = [jwt({ exp: startedAt + 300 }), jwt({ exp: startedAt + 600 })]
  const { path, clock, token, runs } = issuer(t, old)
  await token()
  rmSync(path)
  clock.seconds = 299
  t.strictSame([await token(), await token()], [old, old])
  t.equal(runs(), 2, 'a pause follows a failure')
  clock.seconds = 300
  await t.rejects(token(), /the token command ended with exit code 1 \(cat: .*\)\. Check --token-command/)
  writeFileSync(path, next)
  clock.seconds = 301
  t.equal(await token(), next)
})

test('ends a wait if the command still fails a minute after the expiry', async (t) => {
  const { path, clock, token } = issuer(t, jwt({ exp: startedAt + 300 }))
  await token()
  rmSync(path)
  for (const [seconds, isLost] of [[359, false], [361, true]] as const) {
    clock.seconds = seconds
    t.equal(await token().catch((error) => hasLostCredentials(error, 'http://localhost')), isLost)
  }
})

test('renews in time if the clock of this machine is behind', async (t) => {
  const { path, clock, token } = issuer(t, jwt({ iat: startedAt + 1000, exp: startedAt + 1300 }))
  await token()
  writeFileSync(path, 'next')
  clock.seconds = 300
  t.equal(await token(), 'next')
})

test('replaces a token without an expiry each minute', async (t) => {
  const { path, clock, token } = issuer(t, 'cw_old')
  t.equal(await token(), 'cw_old')
  writeFileSync(path, 'cw_next')
  clock.seconds = 60
  await waitFor(async () => await token() === 'cw_next', 'the new token')
})

test('reads the responses of OAuth servers and GitHub', async (t) => {
  t.equal(await new TokenCommand('echo \'{"access_token":"a.b","expires_in":300}\'').token(), 'a.b')
  t.equal(await new TokenCommand('echo \'{"count":3,"value":"c.d"}\'').token(), 'c.d')
})

test('explains a failure without the token or the command', async (t) => {
  const secret = jwt({ exp: startedAt })
  const messageOf = (command: string): Promise<string> => (
    new TokenCommand(command).token().catch(({ message }) => message))
  for (const output of ['', `Bearer ${secret}`, `{"id_token":"${secret}"}`]) {
    t.equal(await messageOf(`echo '${output}'`),
      'the token command printed neither a token nor JSON with "access_token" or "value". ' +
      'Check --token-command (CHANGEWELL_TOKEN_COMMAND).')
  }
  // A user can write "$(COMMAND)" by mistake.
  t.match(await messageOf(secret), /exit code 127 \(.* \[hidden\]: .*not found\)/)
})
