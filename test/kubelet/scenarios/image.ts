/* Runs the image with its own defaults. Kubernetes ignores its health check, so a test runs it. */
import { test } from 'tap'
import { images } from '../harness/layout.ts'
import { until } from '../support/commands.ts'
import { Namespace, restartsOf } from '../support/namespace.ts'
import { send } from '../support/send.ts'
import { dockerfile, textOf } from '../../deploy/dockerfile.ts'
import { matches } from '../../support/matches.ts'

const namespace = await Namespace.create('image')
await namespace.apply({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'node' },
  spec: {
    containers: [{
      name: 'node',
      image: images.node,
      env: [{ name: 'CHANGEWELL_INSECURE_PEERS', value: 'true' }, { name: 'CHANGEWELL_ADVERTISE', value: 'node' }],
      // Without a request, a pod gets almost no CPU time on a busy machine.
      resources: { requests: { cpu: '100m' } },
      securityContext: { runAsNonRoot: true, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    }],
    volumes: [{ name: 'data', emptyDir: {} }],
  },
})

const exec = (...command: string[]) => namespace.kubectl('exec', 'node', '--', ...command)
const healthCheck: string[] = JSON.parse(/CMD (\[.*\])$/.exec(textOf(dockerfile().at(-1)!, 'HEALTHCHECK'))![1]!)
const untilHealthy = () => until(() => exec(...healthCheck).then(() => true, () => false), 'the health check to pass')

test('has a health check that passes only if the node responds', async (t) => {
  await untilHealthy()
  await t.rejects(exec('env', 'CHANGEWELL_PORT=9999', ...healthCheck), /exit code 1/)
})

test('runs as user 10001, and contains only runtime files', async (t) => {
  t.match(await exec('cat', '/proc/1/status'), /^Uid:(\t10001){4}$/m)
  t.strictSame((await exec('ls', '/changewell')).split('\n'), ['LICENSE', 'dist', 'node_modules', 'package.json'])
  const packages = (await exec('ls', '/changewell/node_modules')).split('\n')
  t.strictSame(packages.filter((name) => ['tap', 'typescript', 'tsx', 'eslint'].includes(name)), [])
  t.equal(await exec('ls', '/changewell/node_modules/rocksdb-native/prebuilds'), `linux-${process.arch}`)
})

test('exits with 0 after SIGTERM, and keeps its data', async (t) => {
  const pod = () => namespace.get('pod', 'node')
  const changes = `http://${(await pod()).status.podIP}:9000/changes`
  await send(changes, { method: 'POST', body: { data: 1 } })
  await exec('sh', '-c', 'kill 1')
  await until(async () => restartsOf(await pod()) === 1, 'the container to restart')
  t.equal((await pod()).status.containerStatuses[0].lastState.terminated.exitCode, 0)
  await untilHealthy()
  matches(t, JSON.parse(await send(changes)), { changes: [{ data: 1 }] })
})
