import { test } from 'tap'
import { environmentOf, ofKind, template } from './objects.ts'
import { previousBuild, version1Build, version2Build, version3Build } from '../prepare/releases.ts'
import { freePort } from '../support/free-port.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { programIn } from '../support/release.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const skip = without('helm')
const builds = { '0.1.0': version1Build, '0.2.0': version2Build, '0.3.0': version3Build, '0.4.0': previousBuild }

function containerWith (tag: string): any {
  const [set] = ofKind(template(['changewell', '--set', `tls.peers.enabled=false,image.tag=${tag}`]), 'StatefulSet')
  return set!.spec.template.spec.containers[0]
}

test('the readiness probe asks for the fallback only if the tag names a release that has it', { skip }, async (t) => {
  const pathWith = (tag: string): string => containerWith(tag).readinessProbe.httpGet.path
  for (const tag of ['', '0.5.0', 'v0.5.0-arm64']) t.equal(pathWith(tag), '/readyz?fallback=true', tag)
  for (const tag of ['0.4.0', 'latest', '20240101', '2024.01.01', '77.8.9']) t.equal(pathWith(tag), '/readyz', tag)
})

for (const [tag, { folder, missing }] of Object.entries(builds)) {
  test(`release ${tag} accepts the variables and the readiness probe of the chart`, { skip: skip || missing }, async (t) => {
    const container = containerWith(tag)
    const [port, healthPort] = [await freePort(), await freePort()]
    await startNodeProcess(t, {
      ...environmentOf(container),
      CHANGEWELL_DISCOVERY: 'raw',
      CHANGEWELL_DATA_DIR: tempDir(t),
      CHANGEWELL_HOST: '127.0.0.1',
      CHANGEWELL_PORT: String(port),
      CHANGEWELL_HEALTH_PORT: String(healthPort),
      CHANGEWELL_PEER_HOST: '127.0.0.1',
      CHANGEWELL_PEER_PORT: '0',
    }, { program: programIn(folder) })
    const statusOf = async (port: number, path: string): Promise<number> => (await fetch(`http://127.0.0.1:${port}${path}`)).status
    await waitFor(async () => await statusOf(port, '/readyz') === 200, 'the node')
    const { path } = container.readinessProbe.httpGet
    t.strictSame([await statusOf(port, path), await statusOf(healthPort, path)], [200, 200])
  })
}
