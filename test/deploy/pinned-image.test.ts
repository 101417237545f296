import { test } from 'tap'
import { environmentOf, ofKind, template } from './objects.ts'
import { previousBuild, version1Build, version2Build, version3Build, version4Build } from '../prepare/releases.ts'
import { freePort } from '../support/free-port.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { programIn } from '../support/release.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const skip = without('helm')
const builds = {
  '0.1.0': version1Build, '0.2.0': version2Build, '0.3.0': version3Build, '0.4.0': version4Build, '0.5.0': previousBuild,
}

function containerWith (tag: string): any {
  const [set] = ofKind(template(['changewell', '--set', `tls.peers.enabled=false,image.tag=${tag}`]), 'StatefulSet')
  return set!.spec.template.spec.containers[0]
}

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
    const { path, httpHeaders: [{ name, value }] } = container.readinessProbe.httpGet
    const probe = async (port: number) => (await fetch(`http://127.0.0.1:${port}${path}`, { headers: { [name]: value } })).status
    await waitFor(async () => await probe(port) === 200, 'the node')
    t.equal(await probe(healthPort), 200)
  })
}
