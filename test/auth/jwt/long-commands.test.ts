import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { test, type Test } from 'tap'
import { openStreamCall } from '../../../cli/api/call.ts'
import type { Change } from '../../../cli/api/change.ts'
import { connectWith } from '../../../cli/api/connection.ts'
import { streamWrites } from '../../../cli/transfer/stream-writes.ts'
import { run, start } from '../../app/command.ts'
import { inSeconds, startIssuer } from '../../support/issuer.ts'
import { matches } from '../../support/matches.ts'
import { keysPath } from '../../support/node.ts'
import { SlowReader } from '../../feeds/slow-reader.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { admin, startJwtNode, withToken } from './node.ts'

const [{ node, setIssuer, setRule }, issuer] = await Promise.all([startJwtNode(t), startIssuer(t)])
await setIssuer('ci', issuer.settings)
await setRule('user:ci:ann', { read: ['acme'], write: ['acme'], admin: true })
await waitFor(() => node.app.database.clusterVersion >= 4, 'cluster version 4')
const settings = { CHANGEWELL_URL: node.url }

/** Writes a token to a file. `expire` moves the clock of the node past its end, and `renew` writes a longer one. */
async function shortToken (t: Test) {
  const path = join(tempDir(t), 'token')
  const token = await issuer.sign({ exp: inSeconds(600) })
  writeFileSync(path, token)
  const { access } = node.app
  return {
    token,
    path,
    expire (): void {
      t.intercept(access.permissions.trust, 'now', { value: Date.now() + 700_000 })
      access.recheckReaders()
    },
    async renew (): Promise<void> {
      writeFileSync(`${path}.new`, await issuer.sign())
      renameSync(`${path}.new`, path)
    },
  }
}

test('--wait ends with an unknown result when a fixed token expires', async (t) => {
  const { token, expire } = await shortToken(t)
  const wait = ['--wait', '1h', '--min-consumers', '1', '--revert-on-failure']
  const put = start(t, ['put', 'acme/settings', 'a', '2', ...wait, '--token', token], settings)
  await put.waitForOutput(/revision/)
  expire()
  const result = await put.ended
  matches(t, result, { code: 5, stderr: /result for revision \d+ is unknown: The token expired at / })
  t.match(result.stderr, /set --token-command\.\nThe write remains\. To undo it, run/)
})

test('rollouts wait survives a late token file, but not the end of a fixed token', async (t) => {
  const { token, path, expire, renew } = await shortToken(t)
  await node.post('/imports', { changes: [{ type: 'tenant-create', tenant: 'acme/canary', ring: true }] }, admin)
  const { lastRevision } = (await node.get('/changes?since=now', admin)).body
  const report = { name: 'web', inherit: true, intervalSeconds: 3600, revision: lastRevision }
  await node.post('/tenants/acme%2Fcanary/consumers', report, admin)
  const changes = [{ tenant: 'acme', collection: 'settings', key: 'a', data: 3 }]
  const { id } = (await node.post('/imports', { changes, stages: [{ ring: 'canary', seconds: 3600 }] }, withToken(token))).body
  const fixed = start(t, ['rollouts', 'wait', `${id}`, '--token', token], settings)
  const late = start(t, ['rollouts', 'wait', `${id}`, '--token-file', path], settings)
  await waitFor(() => [fixed, late].every(({ output }) => output.stderr.includes('stage-started')), 'the progress')
  expire()
  matches(t, await fixed.ended, { code: 5, stderr: /is unknown: The token expired at .* set --token-command\.\n/ })
  await waitFor(() => /expired.* Retrying/.test(late.output.stderr), 'the warning about the late file')
  await renew()
  matches(t, await node.post(`/rollouts/${id}/abort`, {}, admin), { status: 200 }, 'the rollout outlasts the token of its author')
  matches(t, await late.ended, { code: 4, stderr: /was aborted/ })
})

test('a long upload continues with a new token', async (t) => {
  const { path, expire, renew } = await shortToken(t)
  connectWith({ tokenFile: path })
  const change = (key: string): Change => (
    { type: 'put', tenant: 'acme', collection: 'settings', key, data: Buffer.from(JSON.stringify('x'.repeat(70_000))) })
  const now = performance.now.bind(performance)
  let skippedMs = 0
  t.intercept(performance, 'now', { value: () => now() + skippedMs })
  const written: string[] = []
  async function * changes (): AsyncGenerator<Change> {
    yield change('first')
    await renew()
    skippedMs += 11_000
    yield change('second')
    await waitFor(() => written.length === 2, 'the first writes')
    expire()
    // The last request is then empty.
    skippedMs += 11_000
    yield change('third')
  }
  const onKey = (key: string): void => { written.push(key) }
  await streamWrites(await openStreamCall(node.url), changes(), { message: undefined, onKey }, () => {})
  t.strictSame(written, ['first', 'second', 'third'])
})

test('a download outlasts its JWT, but not its issuer', async (t) => {
  for (let key = 0; key < 60; key++) await node.put(`${keysPath}/${key}`, { data: 'x'.repeat(200_000) }, admin)
  await setIssuer('other', { ...issuer.settings, audience: 'other' })
  await setRule('user:other:ann', { read: ['acme'] })
  const { token, expire } = await shortToken(t)
  const readers = [token, await issuer.sign({ aud: 'other', exp: inSeconds(600) })].map((each) => {
    const reader = new SlowReader(t, node.url, '/snapshot', `*/*\r\nconnection: close\r\nauthorization: Bearer ${each}`)
    reader.socket.once('data', () => reader.socket.pause())
    reader.read()
    return reader
  })
  await waitFor(() => readers.every(({ text }) => text !== ''), 'the start of the snapshots')
  expire()
  await node.delete('/issuers/other', admin)
  for (const reader of readers) reader.read()
  await Promise.all(readers.map(({ closed }) => closed))
  t.strictSame(readers.map(({ text }) => text.includes('{"end":')), [true, false])
})

test('--token-command replaces other credentials, and --withhold-credentials hides it', async (t) => {
  const { path } = await shortToken(t)
  const log = join(tempDir(t), 'runs')
  const withCommand = { ...settings, CHANGEWELL_TOKEN_COMMAND: `echo "[$CHANGEWELL_TOKEN_COMMAND]" >> ${log}; cat ${path}` }
  const program = ['--', 'sh', '-c', 'echo "[$CHANGEWELL_TOKEN_COMMAND]"']
  const [locked, replaced, combined] = await Promise.all([
    run(t, ['lock', 'acme/settings', 'job', '--withhold-credentials', ...program], withCommand),
    run(t, ['whoami', '--token-command', `cat ${path}`], { ...settings, CHANGEWELL_TOKEN: 'wrong' }),
    run(t, ['whoami'], { ...withCommand, CHANGEWELL_TOKEN: 'wrong' }),
  ])
  matches(t, locked, { code: 0, stdout: '[]\n' })
  t.equal(readFileSync(log, 'utf8'), '[]\n')
  matches(t, replaced, { code: 0, stdout: /^identity\tci:ann\n/ })
  matches(t, combined, { code: 2, stderr: /--token-command .* cannot be combined/ })
})
