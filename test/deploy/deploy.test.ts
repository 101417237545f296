import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { test } from 'tap'
import { parse } from 'yaml'
import { bearer, tokenOf } from '../auth/files.ts'
import { environmentOf as tlsEnvironment } from '../tls/environment.ts'
import { dockerfile, imageEnvironment, textOf } from './dockerfile.ts'
import {
  chartDir, environmentOf, kustomize, kustomized, manifests, manifestsDir, objectsIn, ofKind, rendered, renderedNotes,
  template, variants, type KubernetesObject,
} from './objects.ts'
import { runTool } from './tools.ts'
import { loadConfig } from '../../app/config-loader.ts'
import { loadCallSettings } from '../../app/config.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { program } from '../support/build.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { startNode } from '../support/node.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const skip = without('helm', 'kubectl')
const name = 'app.kubernetes.io/name'
const instance = 'app.kubernetes.io/instance'

for (const [source, read] of [
  ['manifests', manifests], ['manifests with components', () => kustomized('everything')],
  ['chart', () => rendered('default')], ['chart with all features', () => rendered('everything')],
  ['chart with edge cases', () => rendered('awkward')],
] as [string, () => KubernetesObject[]][]) {
  test(`${source}: configures storage, probes and pod security`, { skip }, async (t) => {
    const objects = read()
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    t.equal(set.spec.podManagementPolicy, 'Parallel')
    const { spec } = set.spec.template
    t.equal(spec.enableServiceLinks, false)
    matches(t, spec.securityContext, { runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, seccompProfile: { type: 'RuntimeDefault' } })
    const [container] = spec.containers
    matches(t, container.securityContext, { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } })
    const [claim] = set.spec.volumeClaimTemplates
    const mount = container.volumeMounts.find(({ mountPath }: { mountPath: string }) => mountPath === '/data')
    t.equal(mount.name, claim.metadata.name)
    t.equal(environmentOf(container).CHANGEWELL_DATA_DIR, mount.mountPath)
    t.ok(spec.terminationGracePeriodSeconds > loadConfig({}).shutdownSeconds, 'the grace period exceeds the shutdown timeout')
    const ports = container.ports.map((port: { name: string }) => port.name)
    for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe']) t.ok(ports.includes(container[probe].httpGet.port), probe)
    // With HTTPS, `member lead` would need a CA certificate. The hook therefore omits this command, and SIGTERM
    // transfers leadership.
    const isHttps = environmentOf(container).CHANGEWELL_TLS_CERT !== undefined
    const preStop = isHttps ? /^sleep 5$/ : /main\.js member lead --if-leader .*; sleep 5$/
    matches(t, container.lifecycle.preStop.exec.command[2], preStop)
    const { podAntiAffinity } = spec.affinity
    t.match(Object.keys(podAntiAffinity)[0], /^(required|preferred)DuringSchedulingIgnoredDuringExecution$/)
  })

  test(`${source}: has valid settings that match the other objects`, { skip }, async (t) => {
    const objects = read()
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    const [container] = set.spec.template.spec.containers
    const config = loadConfig(environmentOf(container))
    t.equal(config.discovery, 'kubernetes')
    t.equal(config.kubernetesPod, 'pod-0')
    t.equal(portOf(container, 'api'), config.port)
    t.equal(portOf(container, config.kubernetesPortName), config.peerPort)
    const labels = set.spec.template.metadata.labels
    t.equal(config.kubernetesSelector, `${name}=${labels[name]},${instance}=${labels[instance]}`, 'the selector matches the pods')
    const services = ofKind(objects, 'Service')
    const peers = services.find(({ metadata }) => metadata.name === set.spec.serviceName)!
    matches(t, peers.spec, { clusterIP: 'None', publishNotReadyAddresses: true })
    t.equal(config.advertise, `,pod-0.${peers.metadata.name}.space.svc:${config.port}`, 'advertises the DNS name from the headless Service')
    t.equal(services.length, 2)
    for (const object of [...services, ...ofKind(objects, 'PodDisruptionBudget'), ...ofKind(objects, 'NetworkPolicy')]) {
      const selector = object.spec.podSelector?.matchLabels ?? object.spec.selector?.matchLabels ?? object.spec.selector
      t.strictSame(selector, { [name]: labels[name], [instance]: labels[instance] }, `${object.kind} selects the pods`)
    }
    t.equal(ofKind(objects, 'PodDisruptionBudget')[0]!.spec.maxUnavailable, 1)
  })

  test(`${source}: grants only the permissions that discovery needs`, { skip }, async (t) => {
    const objects = read()
    const [role] = ofKind(objects, 'Role') as [KubernetesObject]
    t.strictSame(role.rules, [
      { apiGroups: [''], resources: ['pods'], verbs: ['get', 'list', 'watch', 'patch'] },
      { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['get', 'create', 'update'] },
    ])
    const [account] = ofKind(objects, 'ServiceAccount') as [KubernetesObject]
    const [binding] = ofKind(objects, 'RoleBinding') as [KubernetesObject]
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    t.equal(binding.roleRef.name, role.metadata.name)
    t.equal(binding.subjects[0].name, account.metadata.name)
    t.equal(set.spec.template.spec.serviceAccountName, account.metadata.name)
    t.strictSame(objects.filter(({ kind }) => kind.startsWith('Cluster')), [], 'creates no cluster-scoped objects')
  })
}

test('mounts certificates from Secrets at the configured paths', { skip }, async (t) => {
  for (const objects of [manifests(), rendered('default'), rendered('everything')]) {
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    const { containers: [container], volumes } = set.spec.template.spec
    const files = Object.entries(environmentOf(container)).filter(([variable]) => /_TLS_(CERT|KEY|CA)$/.test(variable))
    t.ok(files.length >= 3)
    for (const [variable, path] of files) {
      const mount = container.volumeMounts.find(({ mountPath }: { mountPath: string }) => path.startsWith(`${mountPath}/`))
      t.ok(mount.readOnly, variable)
      const volume = volumes.find(({ name }: { name: string }) => name === mount.name)
      t.match(volume.secret.secretName, /-tls$/)
      t.match(path, /\/(tls\.crt|tls\.key|ca\.crt)$/)
    }
  }
})

test('mounts the Secret that cert-manager writes certificates to', { skip }, async (t) => {
  for (const [set, certificates] of [
    [ofKind(manifests(), 'StatefulSet')[0]!, objectsIn(join(manifestsDir, 'components/cert-manager/certificates.yaml'))],
    [ofKind(rendered('everything'), 'StatefulSet')[0]!, rendered('everything')],
  ] as [KubernetesObject, KubernetesObject[]][]) {
    const issuers = ofKind(certificates, 'Issuer')
    const requested = ofKind(certificates, 'Certificate')
    const mounted = set.spec.template.spec.volumes.find(({ name }: { name: string }) => name === 'peer-tls').secret.secretName
    const [leaf] = requested.filter(({ spec }) => spec.secretName === mounted) as [KubernetesObject]
    matches(t, leaf.spec.usages, ['digital signature', 'server auth', 'client auth'])
    const issuer = issuers.find(({ metadata }) => metadata.name === leaf.spec.issuerRef.name)!
    const authority = requested.find(({ spec }) => spec.secretName === issuer.spec.ca.secretName)!
    t.ok(authority.spec.isCA)
    const root = issuers.find(({ metadata }) => metadata.name === authority.spec.issuerRef.name)!
    t.strictSame(root.spec, { selfSigned: {} })
  }
})

test('requests no certificates when TLS between nodes is disabled', { skip }, async (t) => {
  const objects = rendered('awkward')
  const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
  matches(t, loadConfig(environmentOf(set.spec.template.spec.containers[0])), { insecurePeers: true, peerTlsCert: '' })
  t.strictSame([...ofKind(objects, 'Certificate'), ...ofKind(objects, 'Issuer')], [])
})

test('mounts whole Secrets for credentials, policy and client CA', { skip }, async (t) => {
  for (const objects of [kustomized('everything'), rendered('everything')]) {
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    const { containers: [container], volumes } = set.spec.template.spec
    const { authTokens, authPolicy, clientCa, clientAuth } = loadConfig(environmentOf(container))
    t.match(clientAuth, /^(required|optional)$/)
    for (const path of [authTokens, authPolicy, clientCa]) {
      const mount = container.volumeMounts.find(({ mountPath }: { mountPath: string }) => dirname(path) === mountPath)
      t.ok(mount.readOnly, path)
      t.equal(mount.subPath, undefined, 'mounts the Secret without subPath, so that the files are updated')
      t.ok(volumes.find(({ name }: { name: string }) => name === mount.name).secret.secretName)
    }
  }
  const [set] = ofKind(rendered('everything'), 'StatefulSet') as [KubernetesObject]
  const { containers: [container], volumes } = set.spec.template.spec
  t.equal(loadConfig(environmentOf(container)).authHtpasswd, '/auth/users', 'uses the key of the Secret as the file name')
  const extra = container.volumeMounts.find(({ name }: { name: string }) => name === 'hooks-ca')
  t.equal(extra.mountPath, dirname(environmentOf(container).NODE_EXTRA_CA_CERTS!))
  t.ok(volumes.some(({ name }: { name: string }) => name === 'hooks-ca'))
})

test('reloads credentials and policy when Kubernetes updates their Secret', { skip }, async (t) => {
  // Updates the files in the same way as the kubelet. Each file is a link into `..data`. An update changes `..data`,
  // which is a link to the current directory.
  const directory = tempDir(t)
  const update = (version: string, files: Record<string, string>): void => {
    mkdirSync(join(directory, version))
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, version, name), text)
    symlinkSync(version, join(directory, '..data_tmp'))
    renameSync(join(directory, '..data_tmp'), join(directory, '..data'))
  }
  const [set] = ofKind(kustomized('everything'), 'StatefulSet') as [KubernetesObject]
  const { authTokens, authPolicy } = loadConfig(environmentOf(set.spec.template.spec.containers[0]))
  const files = (names: string[]): Record<string, string> => ({
    [basename(authTokens)]: names.map((name) => `${tokenOf(name)} ${name}\n`).join(''),
    [basename(authPolicy)]: JSON.stringify({ identities: Object.fromEntries(names.map((name) => [name, { read: ['*'] }])) }),
  })
  update('..1', files(['ann']))
  const paths = [authTokens, authPolicy].map((path) => join(directory, basename(path))) as [string, string]
  for (const path of paths) symlinkSync(join('..data', basename(path)), path)
  const { app } = await startNode(t, { authTokens: paths[0], authPolicy: paths[1], authFailuresMax: 1_000_000 })
  const status = async (name: string): Promise<number> => (await app.inject({ url: '/changes', headers: bearer(name) })).statusCode
  t.strictSame([await status('ann'), await status('bob')], [200, 401])
  update('..2', files(['bob']))
  await waitFor(async () => await status('bob') === 200, 'the new token and policy', 120)
  t.equal(await status('ann'), 401)
})

test('Prometheus scrapes the headless Service, which includes nodes that are not ready', { skip }, async (t) => {
  for (const [objects, monitors] of [
    [manifests(), objectsIn(join(manifestsDir, 'components/service-monitor/service-monitor.yaml'))],
    [rendered('everything'), ofKind(rendered('everything'), 'ServiceMonitor')],
  ] as [KubernetesObject[], KubernetesObject[]][]) {
    const [monitor] = monitors as [KubernetesObject]
    const selected = ofKind(objects, 'Service').filter(({ metadata }) => (
      Object.entries(monitor.spec.selector.matchLabels).every(([label, value]) => metadata.labels?.[label] === value)))
    t.equal(selected.length, 1)
    t.equal(selected[0]!.spec.clusterIP, 'None')
    t.ok(selected[0]!.spec.ports.some((port: { name: string }) => port.name === monitor.spec.endpoints[0].port))
  }
})

test('lets Prometheus verify HTTPS nodes by their CA and a name in their certificate', { skip }, async (t) => {
  for (const [objects, namespace] of [[kustomized('everything'), 'kustomized'], [rendered('everything'), 'space']] as const) {
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    const { containers: [container], volumes } = set.spec.template.spec
    const { secret } = volumes.find(({ name }: { name: string }) => name === 'api-tls')
    const [endpoint] = ofKind(objects, 'ServiceMonitor')[0]!.spec.endpoints
    matches(t, endpoint, { scheme: 'https', tlsConfig: { ca: { secret: { name: secret.secretName, key: 'ca.crt' } } } })
    const { serverName } = endpoint.tlsConfig
    if (serverName !== undefined) {
      t.equal(serverName, `${set.metadata.name}.${namespace}.svc`)
      continue
    }
    const [{ sourceLabels, regex, targetLabel, replacement }] = endpoint.relabelings
    const labels: Record<string, string> = {
      __meta_kubernetes_pod_name: 'pod-0', __meta_kubernetes_service_name: set.spec.serviceName, __meta_kubernetes_namespace: 'space',
    }
    const joined = sourceLabels.map((label: string) => labels[label]).join(';')
    t.equal(targetLabel, '__address__')
    t.equal(`,${joined.replace(new RegExp(`^${regex}$`), replacement)}`, environmentOf(container).CHANGEWELL_ADVERTISE, 'scrapes the address that clients use')
  }
})

test('configures credentials and a client certificate for Prometheus', { skip }, async (t) => {
  for (const objects of [kustomized('everything'), rendered('everything')]) {
    const [endpoint] = ofKind(objects, 'ServiceMonitor')[0]!.spec.endpoints
    t.strictSame(endpoint.authorization, { credentials: { name: 'prometheus', key: 'token' } })
    const { cert, keySecret } = endpoint.tlsConfig
    t.strictSame([cert, keySecret], [{ secret: { name: 'prometheus', key: 'tls.crt' } }, { name: 'prometheus', key: 'tls.key' }])
  }
})

test('the commands in the chart notes and in the docs have the right URL and CA', { skip }, async (t) => {
  const page = readFileSync(join(project, 'docs/operating/kubernetes.md'), 'utf8')
  const [defaultNotes, fullNotes] = [renderedNotes(t, variants.default), renderedNotes(t, variants.everything)]
  const secure = ` exec changewell-0 -- node /changewell/dist/app/main.js member list ${/With HTTPS, add `(.*?)`/.exec(page)![1]}`
  for (const [text, objects, namespace] of [
    [defaultNotes, rendered('default'), 'space'], [fullNotes, rendered('everything'), 'space'],
    [secure, kustomized('everything'), 'config'],
  ] as [string, KubernetesObject[], string][]) {
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    const [, pod, url = ''] = / exec (\S+) -- node \/changewell\/dist\/app\/main\.js member list --url (\S+)$/m.exec(text) ?? []
    t.equal(pod, `${set.metadata.name}-0`)
    const environment = environmentOf(set.spec.template.spec.containers[0])
    const { port, tlsCert } = loadConfig(environment)
    const name = `${pod}.${set.spec.serviceName}.${namespace}.svc`
    t.equal(url, tlsCert === '' ? `http://127.0.0.1:${port}` : `https://${name}:${port}`)
    if (tlsCert !== '') t.equal(loadCallSettings(environment).ca, join(dirname(tlsCert), 'ca.crt'))
  }
  t.match(defaultNotes, / at http:\/\/changewell\.space\.svc:9000\n/)
  t.match(fullNotes, / at https:\/\/green-changewell\.space\.svc:8000\n/)
})

test('kustomize sets the configured image and namespace', { skip }, async (t) => {
  const objects = kustomized('everything')
  const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
  t.equal(set.spec.template.spec.containers[0].image, 'registry.example.org/changewell:1.2.3')
  for (const { kind, metadata } of objects) t.equal(metadata.namespace, 'kustomized', `${kind} ${metadata.name}`)
  t.equal(ofKind(objects, 'RoleBinding')[0]!.subjects[0].namespace, 'kustomized')
  for (const kind of ['Certificate', 'Issuer', 'ServiceMonitor']) t.ok(ofKind(objects, kind).length > 0, kind)
  const [insecure] = ofKind(kustomized('insecure-peers'), 'StatefulSet') as [KubernetesObject]
  const { containers: [container], volumes } = insecure.spec.template.spec
  matches(t, loadConfig(environmentOf(container)), { insecurePeers: true, peerTlsCert: '', peerTlsKey: '', peerTlsCa: '' })
  t.strictSame([volumes ?? [], container.volumeMounts.map(({ name }: { name: string }) => name)], [[], ['data']], 'mounts no Secret')
})

test('quotes strings that YAML would parse as other types', { skip }, async (t) => {
  const objects = rendered('awkward')
  const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
  const { metadata, spec } = set.spec.template
  t.equal(spec.containers[0].image, 'changewell:20240101')
  t.strictSame(spec.priorityClassName, 'yes')
  t.strictSame(set.spec.volumeClaimTemplates[0].spec.storageClassName, 'on')
  t.strictSame(spec.nodeSelector, { 'example.org/fast': 'true' })
  t.strictSame(metadata.annotations, { 'example.org/build': '20240101' })
  matches(t, metadata.labels, { [instance]: '123', 'example.org/canary': 'true' })
  const nonStrings = (map: Record<string, unknown> = {}): unknown[] => Object.values(map).filter((value) => typeof value !== 'string')
  for (const { kind, metadata, spec } of [...objects, set.spec.template, ...set.spec.volumeClaimTemplates]) {
    const selector = spec?.podSelector?.matchLabels ?? spec?.selector?.matchLabels ?? spec?.selector
    for (const map of [metadata.labels, metadata.annotations, selector]) t.strictSame(nonStrings(map), [], kind)
  }
})

test('does not let chart values replace the selector labels', { skip }, async (t) => {
  const objects = rendered('awkward')
  const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
  const own = { [name]: 'changewell', [instance]: '123' }
  t.strictSame(set.spec.template.metadata.labels, { ...own, 'example.org/canary': 'true' })
  matches(t, ofKind(objects, 'ServiceMonitor')[0]!.metadata.labels, { ...own, prometheus: '1' })
})

test('the notes of an installation with default values explain how to get certificates', { skip }, async (t) => {
  const message = renderedNotes(t, ['changewell'])
  t.match(message, 'create secret generic changewell-peer-tls ')
  for (const option of ['tls.certManager.enabled=true', 'tls.peers.secretName=NAME', 'tls.peers.enabled=false']) {
    t.match(message, `--set ${option}`)
  }
  const directory = tempDir(t)
  const commands = /^ +(changewell certs .*)$/m.exec(message)![1]!.replaceAll('changewell', `'${process.execPath}' '${program()}'`)
  matches(t, spawnSync('sh', ['-c', commands], { cwd: directory }), { status: 0 })
  const files = [...message.matchAll(/--from-file=(\S+)=(\S+)/g)].map(([, key = '', path = '']) => [key, join(directory, path)])
  const { 'tls.crt': peerTlsCert, 'tls.key': peerTlsKey, 'ca.crt': peerTlsCa } = Object.fromEntries(files) as Record<string, string>
  await startNode(t, { peerTlsCert: peerTlsCert!, peerTlsKey: peerTlsKey!, peerTlsCa: peerTlsCa! })
})

test('lists the Secrets that must exist, and warns about an even number of nodes', { skip }, async (t) => {
  t.match(renderedNotes(t, variants.default), 'wait until these Secrets exist: changewell-peer-tls.')
  t.match(renderedNotes(t, variants.everything), 'wait until these Secrets exist: green-changewell-api-tls, clients, access.')
  t.notMatch(renderedNotes(t, variants.default), 'WARNING')
  t.match(renderedNotes(t, [...variants.default, '--set', 'replicas=2']), 'WARNING: A cluster of two nodes rejects writes if one of them fails. Use an odd number: --set replicas=3\n')
  t.match(renderedNotes(t, [...variants.default, '--set', 'replicas=4']), 'WARNING: 4 nodes tolerate no more failures than 3 nodes. Use an odd number: --set replicas=5\n')
})

test('the notes of a stopped cluster have no warning and no command', { skip }, async (t) => {
  t.match(renderedNotes(t, [...variants.default, '--set', 'replicas=0']), /^Changewell is stopping all nodes\.[^\n]+\n$/)
})

test('lets pods log in with their ServiceAccounts only on request', { skip }, async (t) => {
  const directory = tempDir(t)
  cpSync(manifestsDir, join(directory, 'base'), { recursive: true })
  writeFileSync(join(directory, 'kustomization.yaml'), 'resources: [base]\ncomponents: [base/components/service-accounts]\n')
  const chart = template([...variants.default, '--set', 'auth.serviceAccounts.enabled=true'])
  const settings = [manifests(), rendered('default'), kustomize(directory), chart].map((objects) => (
    environmentOf(ofKind(objects, 'StatefulSet')[0]!.spec.template.spec.containers[0]).CHANGEWELL_AUTH_SERVICE_ACCOUNTS))
  t.strictSame(settings, [undefined, undefined, 'true', 'true'])
})

test('gives the client Service both IP families on request', { skip }, async (t) => {
  const services = ofKind(template([...variants.default, '--set', 'service.ipFamilyPolicy=PreferDualStack']), 'Service')
  t.strictSame(services.map(({ metadata, spec }) => [metadata.name, spec.ipFamilyPolicy]),
    [['changewell-peers', undefined], ['changewell', 'PreferDualStack']])
})

test('the chart passes helm lint', { skip }, async (t) => {
  t.match(runTool('helm', ['lint', '--strict', chartDir, ...variants.everything.slice(1)]), '0 chart(s) failed')
})

test('Docker: compose.yaml has valid settings and a volume for each node', async (t) => {
  const { services, volumes } = parse(readFileSync(join(project, 'deploy/docker/compose.yaml'), 'utf8'), { merge: true }) as {
    services: Record<string, ComposeService>
    volumes: Record<string, unknown>
  }
  const image = imageEnvironment(dockerfile().at(-1)!)
  t.equal(Object.keys(services).length, 3)
  for (const [key, { environment, volumes: [volume], read_only: readOnly, hostname }] of Object.entries(services)) {
    const config = loadConfig({ ...image, ...environment })
    t.equal(config.advertise, `${hostname}:${config.peerPort},${hostname}:${config.port}`)
    t.equal(hostname, key)
    t.ok(readOnly)
    t.equal(config.peers, Object.keys(services).map((name) => `${name}:${config.peerPort}`).join(','))
    t.equal(config.join, '')
    const [source, target] = volume!.split(':')
    t.ok(source! in volumes)
    t.equal(target, config.dataDir)
  }
})

test('Docker: the image has a non-root user, a health check and all source directories', async (t) => {
  const text = readFileSync(join(project, 'deploy/docker/Dockerfile'), 'utf8')
  t.match(text, /^USER 10001:10001$/m)
  t.match(text, /^HEALTHCHECK /m)
  t.match(text, /libatomic1/)
  t.equal(text.match(/^FROM /gm)?.length, 2, 'has two stages')
  loadConfig(imageEnvironment(dockerfile().at(-1)!))
  const { folders, files } = JSON.parse(readFileSync(join(project, 'tools/build-inputs.json'), 'utf8'))
  const ignored = readFileSync(join(project, 'deploy/docker/Dockerfile.dockerignore'), 'utf8')
  for (const path of [...folders, ...files, 'console']) t.match(ignored, new RegExp(`^!${path}$`, 'm'))
})

test('Docker: checks health at the configured port and protocol', async (t) => {
  const [program, ...args] = JSON.parse(/CMD (\[.*\])$/.exec(textOf(dockerfile().at(-1)!, 'HEALTHCHECK'))![1]!) as [string, ...string[]]
  t.equal(program, 'node')
  const pem = new PemFolder(t)
  const secure = tlsEnvironment(pem.server(leaf(authority(), { names: ['changewell-1'] })))
  const strict = tlsEnvironment(pem.clients([authority()], 'required'))
  for (const [scenario, extra] of [
    ['with another port', {}], ['with HTTPS', secure],
    ['with a health port and client certificates', { ...secure, ...strict, CHANGEWELL_HEALTH_PORT: String(await freePort()) }],
  ] as [string, Record<string, string>][]) {
    const settings = { CHANGEWELL_PORT: String(await freePort()), ...extra }
    const env = { PATH: process.env.PATH, ...settings }
    const status = (): number | null => spawnSync(process.execPath, args, { env }).status
    const node = await startNodeProcess(t, settings)
    await waitFor(() => status() === 0, `the health check to pass ${scenario}`)
    await node.kill('SIGTERM')
    t.equal(status(), 1, `the health check fails ${scenario} after the node stopped`)
  }
})

interface ComposeService {
  environment: Record<string, string>
  volumes: string[]
  read_only: boolean
  hostname: string
}

function portOf (container: { ports: { name: string, containerPort: number }[] }, name: string): number | undefined {
  return container.ports.find((port) => port.name === name)?.containerPort
}
