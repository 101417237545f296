/* Installs the chart of the controller on a real API server. `test/kubelet` also runs its pod. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import { call, expectCall, KubeApiserver, withoutKubeApiserver } from '../kubernetes/kube-apiserver.ts'
import { Namespace } from '../kubernetes/namespace.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { controllerChartDir, environmentOf, ofKind, template } from './objects.ts'
import { runTool } from './tools.ts'

const name = 'changewell-controller'
const url = 'url=http://changewell.config.svc:9000'
const allSecrets = 'auth.tokenSecretName=a,tls.caSecretName=b,tls.clientCertificateSecretName=c,secrets.keySecret=d'
const skip = without('helm')

function podOf (values: string): any {
  return ofKind(template([name, '--set', `${url},${values}`], controllerChartDir), 'Deployment')[0]!.spec.template.spec
}

await t.test('reports missing, unknown and invalid values by name', { skip }, async (t) => {
  t.throws(() => template([name], controllerChartDir), /Set url to the address/)
  t.throws(() => podOf('url=changewell:9000'), /url.* not match pattern/i)
  t.throws(() => podOf('secrets.key=a'), /dditional propert\w+ '?key'? (is )?not allowed/)
})

await t.test('mounts exactly the files that its settings name', { skip }, async (t) => {
  for (const [values, expected] of [
    ['replicas=2', ['token']],
    [allSecrets, ['token', 'ca.crt', 'tls.crt', 'tls.key', 'private.key']],
    ['auth.serviceAccountToken=false,tls.clientCertificateSecretName=c', ['tls.crt', 'tls.key']],
    ['auth.serviceAccountToken=false', []],
  ] as const) {
    const { containers: [container], volumes } = podOf(values)
    const sources = volumes?.[0].projected.sources ?? []
    const files = sources.flatMap((source: any) => source.secret?.items ?? source.serviceAccountToken)
    t.strictSame(files.map(({ path }: { path: string }) => path), expected, values)
    const named = [...Object.values(environmentOf(container)), ...container.args].join(' ').match(/(?<=^|[ =])\/\S+/g)
    t.strictSame(named ?? [], expected.map((file) => `${container.volumeMounts[0].mountPath}/${file}`), values)
  }
})

await t.test('with a real kube-apiserver', { skip: skip || withoutKubeApiserver }, async (t) => {
  const server = await KubeApiserver.open(t)
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  await expectCall(server, 'POST', '/api/v1/namespaces', { metadata: { name: 'shop', labels } })
  const helm = (command: string, ...options: string[]): string => runTool('helm', [
    command, name, controllerChartDir, '--namespace', 'shop', '--kube-apiserver', `https://127.0.0.1:${server.port}`,
    '--kube-token', server.adminToken, '--kube-ca-file', server.certificate.certPath, ...options,
  ])
  const notes = helm('install', '--set', url)

  const readTemplate = async (): Promise<any> => (
    await expectCall(server, 'GET', `/apis/apps/v1/namespaces/shop/deployments/${name}`)).spec.template
  const dryRunPod = async (pod: object): Promise<number> => (
    await call(server, 'POST', '/api/v1/namespaces/shop/pods?dryRun=All', { ...pod, metadata: { name } })).status
  async function isAllowed (verb: string, resource: string, more = {}): Promise<boolean> {
    const spec = {
      user: `system:serviceaccount:shop:${name}`, resourceAttributes: { namespace: 'shop', verb, resource, ...more },
    }
    return (await expectCall(server, 'POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec })).status.allowed
  }

  await t.test('meets the restricted Pod Security level', async (t) => {
    const { spec } = await readTemplate()
    t.equal(await dryRunPod({ spec }), 201)
    t.equal(await dryRunPod({ spec: { ...spec, securityContext: {} } }), 403, 'the namespace enforces the level')
    t.equal(spec.enableServiceLinks, false)
  })

  await t.test('grants nothing for Secrets, other Leases or other namespaces', async (t) => {
    await waitFor(() => isAllowed('patch', 'configmaps'), 'the Role')
    t.ok(await isAllowed('update', 'leases', { group: 'coordination.k8s.io', name }))
    t.notOk(await isAllowed('update', 'leases', { group: 'coordination.k8s.io', name: 'changewell' }))
    t.notOk(await isAllowed('list', 'configmaps', { namespace: 'default' }))
    for (const verb of ['get', 'list', 'watch', 'create', 'patch', 'delete']) t.notOk(await isAllowed(verb, 'secrets'), verb)
  })

  await t.test('reads without authentication, and then with the rule from the notes', async (t) => {
    const { audience } = (await readTemplate()).spec.volumes[0].projected.sources[0].serviceAccountToken
    const { status } = await expectCall(server, 'POST', `/api/v1/namespaces/shop/serviceaccounts/${name}/token`, {
      spec: { audiences: [audience] },
    })
    const tokenFile = join(tempDir(t), 'token')
    writeFileSync(tokenFile, status.token)
    const inPod = {
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(server.port),
      CHANGEWELL_KUBERNETES_SERVICE_ACCOUNT_DIR: await (await Namespace.create(t, server)).serviceAccountDir('changewell-0'),
      CHANGEWELL_AUTH_SERVICE_ACCOUNTS: 'true',
    }
    const unknownIssuer = { code: 1, stderr: /issuer .* is unknown/ }
    for (const [settings, expected] of [[inPod, { code: 0 }], [{}, unknownIssuer]] as const) {
      const node = { CHANGEWELL_URL: (await startNodeProcess(t, settings)).url }
      const read = () => run(t, ['ls', 'acme/env'], { ...node, CHANGEWELL_TOKEN_FILE: tokenFile })
      await run(t, ['collections', 'create', 'acme/env', '--parents'], node)
      matches(t, await read(), { code: 0 })
      const admin = { ...node, CHANGEWELL_TOKEN: (await run(t, ['auth', 'enable'], node)).stdout.trim() }
      matches(t, await read(), { code: 1 })
      await run(t, /changewell (rules set .*)/.exec(notes)![1]!.replace('TENANT', 'acme').split(' '), admin)
      matches(t, await read(), expected)
    }
  })

  await t.test('grants Secrets together with a key', async (t) => {
    helm('upgrade', '--reuse-values', '--set', allSecrets)
    await waitFor(() => isAllowed('patch', 'secrets'), 'the new Role')
    const { spec } = await readTemplate()
    t.strictSame(spec.containers[0].args.slice(-2), ['--secrets', '--unseal=/credentials/private.key'])
    t.equal(await dryRunPod({ spec }), 201)
  })
})
