import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import type { Config } from '../../app/config.ts'
import type { Risk } from '../../model/risk.ts'
import { startRisks } from '../../plugins/api/cluster/risks/start.ts'
import { lastAdminRisks } from '../../plugins/api/cluster/risks/last-admin.ts'
import { expiryRisks } from '../../plugins/tls/expiry.ts'
import { Tls } from '../../plugins/tls/index.ts'
import { run } from '../app/command.ts'
import { files } from '../auth/files.ts'
import { authority, days, joined, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'

const ending = { notBefore: days(-300), notAfter: days(5) }
const problemsOf = (risks: Risk[]): string[] => risks.map(({ problem }) => problem)

test('names files that would stop a start, and keeps the rows and the exit code', async (t) => {
  const ca = authority()
  const peers = new PemFolder(t).peers(leaf(ca), [ca])
  const access = files(t, { tokens: ['ops'], policy: { anonymous: { admin: true } } })
  const { app, url } = await startNode(t, { ...peers, ...access.config })
  t.strictSame(await startRisks(app), [])
  rmSync(peers.peerTlsKey)
  access.write('tokens', 'hunter2 ops\n')
  const { code, stdout, stderr } = await run(t, ['status', '--url', url])
  matches(t, { code, stdout }, { code: 0, stdout: /^.*\tleader\t.*\n$/ })
  t.match(stderr, /A restart would fail: .*CHANGEWELL_PEER_TLS_KEY: cannot read/)
  t.match(stderr, /A restart would fail: .*tokens:1: the token has 7 characters/)
  t.notMatch(stderr, /hunter2/)
})

test('names lost data, and settings that no longer fit', async (t) => {
  const { app } = await startNode(t)
  for (const name of ['.', 'db', 'log', 'node-id']) {
    const path = join(app.config.dataDir, name)
    renameSync(path, `${path}-away`)
    const risks = await startRisks(app)
    renameSync(`${path}-away`, path)
    matches(t, risks, [{ problem: new RegExp(`${path} (is missing|does not contain)`), solution: /backup/ }])
  }
  for (const [settings, problem] of [
    [{ clusterVersionMax: 1 }, /cannot be lowered to 1/],
    [{ discovery: './gone.mjs' }, /gone\.mjs/],
    [{ authServiceAccounts: true, kubernetesServiceAccountDir: app.config.dataDir }, /token cannot be read/],
  ] as const) {
    const changed = Object.create(app, { config: { value: { ...app.config, ...settings } } })
    matches(t, problemsOf(await startRisks(changed)), [problem])
  }
})

test('names the certificates whose end matters', async (t) => {
  const { app } = await startNode(t)
  const folder = new PemFolder(t)
  const [ca, old] = [authority('New'), authority('Old', ending)]
  const [middle, expired] = [authority('Middle', ending, ca), authority('Gone', { ...ending, notAfter: days(-2) })]
  const own = leaf(middle)
  async function check (settings: Partial<Config>, ...expected: RegExp[]): Promise<void> {
    const tls = await Tls.open({ ...app.config, ...settings }, app.log)
    await tls.close()
    matches(t, problemsOf(tls.credentials.flatMap(expiryRisks)), expected)
  }
  await check(folder.server(leaf(ca, ending)), /certificate CN=node for clients expires on/)
  await check(folder.server(leaf(ca, { notBefore: days(-0.1), notAfter: days(0.5) })))
  await check({ ...folder.server(leaf(ca)), ...folder.clients([ca, old, expired], 'required') }, /CA CN=Old for clients/)
  await check(folder.peers(leaf(old), [old, ca]), /CA CN=Old for peers/)
  await check(folder.peers(leaf(ca), [old, ca]))
  await check(folder.peers({ ...own, certificate: joined([own, middle]) }, [ca]), /intermediate CA CN=Middle/)
})

test('names the end of the last admin token, unless there is another administrator', async (t) => {
  for (const admin of [false, true]) {
    const access = files(t, { tokens: ['ops'], policy: { anonymous: { admin: true, read: ['*'], write: ['*'], metrics: true } } })
    const node = await startNode(t, access.config)
    const headers = { authorization: `Bearer ${(await node.post('/auth/enable', {})).body.secret}` }
    access.write('policy', JSON.stringify({ identities: { ops: { admin, metrics: true } } }))
    await node.app.access.reload()
    t.strictSame(lastAdminRisks(node.app), [])
    const { body } = await node.post('/tokens/admin/rotate', { expiresSeconds: 3600 }, headers)
    matches(t, lastAdminRisks(node.app), admin ? [] : [{ problem: /the token admin, ends on/, date: body.expiresAt }])
  }
})
