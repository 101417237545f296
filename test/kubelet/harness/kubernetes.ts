/* Starts the parts of Kubernetes, and ends when the node is ready. init.sh runs this file in the state folder. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, openSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../support/wait-for.ts'
import { assertOnNode } from '../support/on-node.ts'
import { configurationFiles, kubeconfig, volumePlugins } from './configuration.ts'
import { apiServiceAddress, logs, nodeAddress, nodeName, serviceRange, state } from './layout.ts'

/** A volume serves only one claim, so this number must suffice for all scenarios. */
const volumeCount = 100

assertOnNode()
createKeys()
mkdirSync('cni')
for (const [name, text] of Object.entries(configurationFiles(randomUUID()))) writeFileSync(name, text, { mode: 0o600 })

daemon('etcd', { 'data-dir': 'etcd', 'unsafe-no-fsync': true, 'log-level': 'warn' })
daemon('containerd', { config: 'containerd.toml' })
daemon('kube-apiserver', {
  'etcd-servers': 'http://127.0.0.1:2379',
  'advertise-address': nodeAddress,
  'service-cluster-ip-range': serviceRange,
  'tls-cert-file': 'api.crt',
  'tls-private-key-file': 'api.key',
  'token-auth-file': 'tokens.csv',
  'authorization-mode': 'RBAC',
  'service-account-issuer': 'https://kubernetes.default.svc.cluster.local',
  'service-account-key-file': 'accounts.key',
  'service-account-signing-key-file': 'accounts.key',
  'kubelet-preferred-address-types': 'InternalIP',
  'watch-cache': false,
})
await untilSuccess('ctr', 'version')
for (const file of readdirSync('images')) execFileSync('ctr', ['--namespace', 'k8s.io', 'images', 'import', join('images', file)])
await untilSuccess('kubectl', 'get', '--raw', '/readyz')

const controller = { kubeconfig, 'leader-elect': false, 'secure-port': 0 }
daemon('kube-controller-manager', {
  ...controller,
  'root-ca-file': 'api.crt',
  'service-account-private-key-file': 'accounts.key',
  'flex-volume-plugin-dir': volumePlugins,
})
daemon('kube-scheduler', controller)
daemon('kubelet', { kubeconfig, config: 'kubelet.json', 'node-ip': nodeAddress })
daemon('kube-proxy', { config: 'kube-proxy.json' })
daemon('coredns', { conf: 'Corefile' })
createVolumes()
await untilSuccess('kubectl', 'wait', `node/${nodeName}`, '--for=condition=Ready')
await untilSuccess('kubectl', 'get', 'serviceaccount', 'default')

function createKeys (): void {
  const names = `subjectAltName=IP:${nodeAddress},IP:${apiServiceAddress},DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local`
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', 'api.key']
  execFileSync('openssl', ['req', '-x509', ...key, '-subj', '/CN=kubernetes', '-addext', names, '-out', 'api.crt'], { stdio: 'pipe' })
  execFileSync('openssl', ['genrsa', '-out', 'accounts.key', '2048'])
}

/** Like the disks of a cloud, these volumes wait for their first pod, get its `fsGroup`, and contain `lost+found`. */
function createVolumes (): void {
  const items: object[] = [{
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  }]
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }] } }
  for (let number = 0; number < volumeCount; number++) {
    const path = join(state, 'volumes', String(number))
    mkdirSync(join(path, 'lost+found'), { recursive: true })
    items.push({
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `volume-${number}` },
      spec: { storageClassName: 'local', capacity: { storage: '100Gi' }, accessModes: ['ReadWriteOnce'], local: { path }, nodeAffinity },
    })
  }
  execFileSync('kubectl', ['create', '--validate=false', '--filename=-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) })
}

function daemon (program: string, flags: Record<string, string | number | boolean>): void {
  const log = openSync(join(logs, `${program}.log`), 'w')
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
  spawn(program, args, { stdio: ['ignore', log, log] }).on('exit', () => { throw new Error(`${program} has ended`) }).unref()
}

function untilSuccess (program: string, ...args: string[]): Promise<void> {
  return waitFor(() => spawnSync(program, args).status === 0 || sleep(1000, false), `"${program} ${args.join(' ')}" to succeed`, 200)
}
