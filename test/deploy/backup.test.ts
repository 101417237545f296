import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { kustomized, ofKind, rendered, template, type KubernetesObject } from './objects.ts'
import { run, type CommandResult } from '../app/command.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { freePort } from '../support/free-port.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { environmentOf } from '../tls/environment.ts'

type Secrets = Record<'api' | 'client' | 'credentials', Record<string, string>>

const skip = without('helm', 'kubectl')

for (const { source, read, isSecure } of [
  { source: 'manifests', read: () => kustomized('insecure-peers'), isSecure: false },
  { source: 'manifests with components', read: () => kustomized('everything'), isSecure: true },
  { source: 'chart with edge cases', read: () => rendered('awkward'), isSecure: false },
  { source: 'chart with all features', read: () => rendered('everything'), isSecure: true },
]) {
  test(`${source}: backs up a node twice, and the result can be restored`, { skip }, async (t) => {
    const objects = read()
    const port = await freePort()
    const httpPort = isSecure ? await freePort() : port
    const ca = authority()
    const secure = (): Record<string, string> => {
      const pem = new PemFolder(t)
      return environmentOf({
        ...pem.server(leaf(ca)), ...pem.clients([ca], 'required'), ...files(t, { tokens: ['ops'] }).config, httpPort,
      })
    }
    const { kill } = await startNodeProcess(t, { CHANGEWELL_PORT: String(port), ...isSecure ? secure() : {} })
    const send = async (method: string, path: string, body?: object): Promise<unknown> => {
      const headers = { 'content-type': 'application/json', ...isSecure ? bearer('ops') : {} }
      const response = await fetch(`http://127.0.0.1:${httpPort}${path}`, { method, headers, body: JSON.stringify(body) })
      const text = await response.text()
      if (!response.ok) throw new Error(text)
      return JSON.parse(text)
    }
    const client = leaf(ca)
    const secrets: Secrets = {
      api: { 'ca.crt': ca.certificate },
      client: { 'tls.crt': client.certificate, 'tls.key': client.key },
      credentials: isSecure ? { CHANGEWELL_TOKEN: tokenOf('ops') } : {},
    }
    const backups = tempDir(t)
    await send('POST', '/tenants', { name: 'acme' })
    matches(t, await runBackup(t, objects, port, backups, secrets), { code: 0, stderr: '', stdout: /^Saved 1 changes/ })
    await send('POST', '/tenants', { name: 'globex' })
    matches(t, await runBackup(t, objects, port, backups, secrets), { code: 0, stderr: '', stdout: /^Added 1 changes/ })
    await kill('SIGKILL')

    const dataDir = join(tempDir(t), 'data')
    const names = readdirSync(backups)
    t.equal(names.length, 1)
    matches(t, await run(t, ['restore', join(backups, names[0]!), '--data-dir', dataDir]), { code: 0 })
    const copy = await startNodeProcess(t, { CHANGEWELL_DATA_DIR: dataDir })
    const tenants = await (await fetch(`${copy.url}/tenants`)).text()
    for (const name of ['acme', 'globex']) t.match(tenants, `"name":"${name}"`)
  })

  test(`${source}: runs backups in a separate pod that can reach the nodes`, { skip }, async (t) => {
    const objects = read()
    const [job] = ofKind(objects, 'CronJob') as [KubernetesObject]
    const [set] = ofKind(objects, 'StatefulSet') as [KubernetesObject]
    t.ok(job.metadata.name.length <= 52, 'the name is short enough for a CronJob')
    matches(t, job.spec, { concurrencyPolicy: 'Forbid', jobTemplate: { spec: { activeDeadlineSeconds: Number } } })
    const { metadata, spec } = job.spec.jobTemplate.spec.template
    const selector = Object.entries(set.spec.selector.matchLabels as Record<string, string>)
    t.notOk(selector.every(([name, value]) => metadata.labels[name] === value), 'the selector of the nodes does not match')
    const [policy] = ofKind(objects, 'NetworkPolicy') as [KubernetesObject]
    t.strictSame(policy.spec.ingress.filter(({ from }: { from?: unknown }) => from === undefined), [{ ports: [{ port: 'api' }] }])

    const nodes = set.spec.template.spec
    for (const name of ['securityContext', 'enableServiceLinks', 'imagePullSecrets', 'nodeSelector', 'tolerations']) {
      t.strictSame(spec[name], nodes[name], name)
    }
    for (const name of ['securityContext', 'image', 'imagePullPolicy']) {
      t.strictSame(spec.containers[0][name], nodes.containers[0][name], name)
    }
    const { claimName } = spec.volumes.find(({ name }: { name: string }) => name === 'backups').persistentVolumeClaim
    const claims = ofKind(objects, 'PersistentVolumeClaim').map(({ metadata }) => metadata.name)
    t.strictSame(claims, claimName === '1234' ? [] : [claimName], 'creates a claim unless the values name an existing claim')
  })
}

test('chart: a Job mounts a new claim, and gets another name when its pod changes', { skip }, async (t) => {
  const render = (values: string): KubernetesObject[] => template(['changewell', '--set', `backup.enabled=true,${values}`])
  const nameWith = (values: string): string => ofKind(render(values), 'Job')[0]!.metadata.name
  const objects = rendered('everything')
  const { metadata, spec } = ofKind(objects, 'Job')[0]!.spec.template
  const backup = ofKind(objects, 'CronJob')[0]!.spec.jobTemplate.spec.template
  t.strictSame(metadata, backup.metadata)
  t.strictSame({ ...spec, containers: [], volumes: [] }, { ...backup.spec, containers: [], volumes: [] }, 'runs where backups run')
  t.strictSame(spec.volumes, backup.spec.volumes.slice(0, 1))

  const changes = ['replicas=3', 'image.tag=1.2.3', 'runAs.user=2000', 'nodeSelector.disk=slow', 'backup.resources.limits.memory=2Gi']
  t.equal(new Set(changes.map(nameWith)).size, changes.length)
  t.equal(nameWith('replicas=5,backup.keepDays=1'), nameWith('replicas=3'))
  t.ok(nameWith(`fullnameOverride=${'a'.repeat(63)}`).length <= 63, 'the name fits into a label')
  t.strictSame(ofKind(render('backup.storage.existingClaim=own'), 'Job'), [])
})

/**
 * Runs the command of the CronJob on this machine. Local directories replace the volumes, and the node at `port`
 * replaces the Service.
 */
async function runBackup (
  t: Test, objects: KubernetesObject[], port: number, backups: string, { api, client, credentials }: Secrets
): Promise<CommandResult> {
  const [job] = ofKind(objects, 'CronJob') as [KubernetesObject]
  const { containers: [container], volumes } = job.spec.jobTemplate.spec.template.spec
  const namespace = job.metadata.namespace ?? 'space'
  const directories = new Map<string, string>()
  for (const { name, mountPath } of container.volumeMounts) {
    const { secret } = volumes.find((volume: { name: string }) => volume.name === name)
    const files = secret?.secretName.endsWith('-api-tls') ? api : client
    directories.set(mountPath, secret === undefined ? backups : directoryWith(t, files))
  }
  const mapped = (text: string): string => {
    for (const [mountPath, directory] of directories) text = text.replace(mountPath, directory)
    return text
  }
  const environment: Record<string, string> = container.envFrom === undefined ? {} : { ...credentials }
  // The only variable without a value is the namespace of the pod.
  for (const { name, value = namespace } of container.env ?? []) environment[name] = mapped(value)
  const args = container.args.map((arg: string) => (
    mapped(arg.replace(/\$\((\w+)\)/g, (_, name: string) => environment[name]!))))
  const service = ofKind(objects, 'Service').find(({ metadata }) => metadata.labels!['app.kubernetes.io/component'] === 'api')!
  const host = `${service.metadata.name}.${namespace}.svc:${service.spec.ports[0].port}`
  t.ok(args.some((arg: string) => arg.endsWith(`//${host}`)), 'calls the Service')
  return run(t, args.map((arg: string) => arg.replace(host, `127.0.0.1:${port}`)), environment)
}

function directoryWith (t: Test, contents: Record<string, string>): string {
  const directory = tempDir(t)
  for (const [name, text] of Object.entries(contents)) writeFileSync(join(directory, name), text)
  return directory
}
