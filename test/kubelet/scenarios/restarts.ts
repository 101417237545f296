import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { test } from 'tap'
import { until } from '../support/commands.ts'
import { Installation } from '../support/installation.ts'
import { leaderOf, membersOf, voters } from '../support/members.ts'
import { restartsOf } from '../support/namespace.ts'
import { assertAvailable, withWrites } from '../support/traffic.ts'
import { matches } from '../../support/matches.ts'

const store = await Installation.install('restarts')
const members = await membersOf(store)

test('forms one cluster from three pods', async (t) => {
  matches(t, members, voters(3))
})

test('keeps its leader when the pod of a follower is deleted', async (t) => {
  const leader = await leaderOf(store)
  const follower = members.find(({ name }) => name !== leader)!
  await assertAvailable(t, store, () => store.kubectl('delete', 'pod', follower.name))
  t.equal(await leaderOf(store), leader)
})

test('stays available when the pod of the leader is deleted', async (t) => {
  const leader = await leaderOf(store)
  await assertAvailable(t, store, () => store.kubectl('delete', 'pod', leader))
  t.not(await leaderOf(store), leader)
})

test('stays available while an upgrade replaces all pods', async (t) => {
  await assertAvailable(t, store, () => store.upgrade({ 'podLabels.upgraded': 'yes' }))
  t.equal((await store.pods('upgraded=yes')).length, 3)
})

test('loads a new peer certificate from the Secret without a restart', async (t) => {
  const containers = async () => (await store.nodes()).map((pod) => [pod.metadata.uid, restartsOf(pod)])
  const before = await containers()
  const oldSerial = await servedSerial('changewell-0')
  await assertAvailable(t, store, async () => {
    await store.issuePeerCertificate()
    const { serialNumber } = new X509Certificate(certificateFile('peer.pem'))
    t.not(serialNumber, oldSerial)
    for (const { name } of members) await until(async () => await servedSerial(name) === serialNumber, `${name} to load the certificate`)
    t.strictSame(await containers(), before, 'has restarted no container')
    // The new pod must connect with the new certificate.
    await store.kubectl('delete', 'pod', 'changewell-2')
  })
})

test('returns with all writes after all pods are deleted at once', async (t) => {
  const { lost } = await withWrites(store, async () => {
    await store.kubectl('delete', 'pod', ...members.map(({ name }) => name))
    await store.ready()
  })
  t.strictSame(lost, [])
  t.strictSame(await membersOf(store), members, 'has the same members as before all restarts')
})

function certificateFile (name: string): Buffer {
  return readFileSync(join(store.folder, 'certs', name))
}

async function servedSerial (pod: string): Promise<string> {
  const socket = connect({
    host: `${pod}.changewell-peers.${store.name}.svc`,
    port: 9001,
    cert: certificateFile('peer.pem'),
    key: certificateFile('peer.key'),
    ca: certificateFile('cluster-ca.pem'),
    // All nodes share one certificate, which names no host.
    checkServerIdentity: () => undefined,
  })
  await once(socket, 'secureConnect')
  const { serialNumber } = socket.getPeerCertificate()
  socket.destroy()
  return serialNumber
}
