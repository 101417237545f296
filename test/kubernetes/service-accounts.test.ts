import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { spawnNode, startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { expectCall, KubeApiserver, withoutKubeApiserver } from './kube-apiserver.ts'
import { Namespace } from './namespace.ts'

await t.test('pods log in with one setting and a real kube-apiserver', { skip: withoutKubeApiserver }, async (t) => {
  const server = await KubeApiserver.open(t)
  const namespace = await Namespace.create(t, server)
  const tokenFor = async (...audiences: string[]): Promise<string> => (
    await expectCall(server, 'POST', `${namespace.path('serviceaccounts', 'changewell')}/token`, { spec: { audiences } })).status.token
  const [token, defaultToken] = [await tokenFor('changewell'), await tokenFor()]
  const identity = `kubernetes:system:serviceaccount:${namespace.name}:changewell`
  const inPod = {
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: String(server.port),
    CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR: await namespace.serviceAccountDir('changewell-0'),
    CHANGEWELL_AUTH_SERVICE_ACCOUNTS: 'true',
  }
  const whoami = async ({ url }: { url: string }, bearer = token): Promise<any> => (
    await fetch(`${url}/whoami`, { headers: { authorization: `Bearer ${bearer}` } })).json()
  const peerPort = await freePort()
  const plain = await startNodeProcess(t, { CHANGEWELL_PEER_PORT: String(peerPort) })
  const node = await startNodeProcess(t, { ...inPod, CHANGEWELL_JOIN: `127.0.0.1:${peerPort}` })
  await waitFor(async () => (await fetch(`${node.url}/readyz`)).ok, 'the second node')
  const admin = (await run(t, ['auth', 'enable'], { CHANGEWELL_URL: plain.url })).stdout.trim()
  const command = ({ url }: { url: string }, ...args: string[]) => (
    run(t, args, { CHANGEWELL_URL: url, CHANGEWELL_TOKEN: admin }))

  await t.test('takes rules on every node, and accepts pods on the nodes with the setting', async (t) => {
    matches(t, await command(plain, 'rules', 'set', `user:${identity}`, '--read', 'acme/web'), { code: 0 })
    matches(t, await command(node, 'rules', 'set', `claim:kubernetes:kubernetes.io/namespace=${namespace.name}`, '--read', 'acme/common'),
      { code: 0, stderr: '' })
    matches(t, await whoami(node), { identity, read: ['acme/common', 'acme/web'] })
    matches(t, await whoami(node, defaultToken), { status: 401, detail: /Mount a projected serviceAccountToken/ })
    matches(t, await whoami(plain), { status: 401, detail: /its issuer .* is unknown/ })
  })

  await t.test('lists the issuer, and explains why it cannot be deleted', async (t) => {
    matches(t, await command(node, 'issuers'), { stdout: 'kubernetes\thttps://kubernetes.default.svc\tchangewell\tno\t1\n' })
    matches(t, await command(node, 'issuers', 'delete', 'kubernetes'), { code: 1, stderr: /comes from the setting CHANGEWELL_AUTH_SERVICE_ACCOUNTS/ })
  })

  await t.test('loads the keys with a renewed token', async (t) => {
    await namespace.revokeToken('changewell-0')
    await namespace.renewToken('changewell-0')
    matches(t, await command(node, 'issuers', 'refresh', 'kubernetes'), { code: 0 })
  })

  await t.test('starts from a backup while the API server is down, and accepts pods when it is back', async (t) => {
    const [backup, dataDir] = [join(tempDir(t), 'backup'), tempDir(t)]
    matches(t, await command(node, 'backup', backup), { code: 0 })
    matches(t, await run(t, ['restore', backup, '--data-dir', dataDir]), { code: 0 })
    await server.kill()
    const restored = await startNodeProcess(t, { ...inPod, CHANGEWELL_DATA_DIR: dataDir })
    matches(t, await whoami(restored), { code: 'ISSUER_UNAVAILABLE', reason: /ECONNREFUSED/ })
    matches(t, await command(node, 'issuers', 'refresh', 'kubernetes'), { code: 1, stdout: /\t1 \(.*ECONNREFUSED/ })
    matches(t, await whoami(node), { identity })
    await server.start()
    await waitFor(async () => (await whoami(restored)).code !== 'ISSUER_UNAVAILABLE', 'the keys')
    matches(t, await whoami(restored), { identity, read: ['acme/common', 'acme/web'] })
  })

  await t.test('does not start outside of a pod', async (t) => {
    const { ended, lines } = spawnNode(t, { ...inPod, KUBERNETES_SERVICE_HOST: '' })
    t.equal((await ended).code, 1)
    matches(t, lines, [/^changewell: CHANGEWELL_AUTH_SERVICE_ACCOUNTS is true, but this process does not run in a pod/])
  })
})
