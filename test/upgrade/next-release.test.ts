import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { supportedClusterVersion as version } from '../../model/cluster-version.ts'
import { program, programWith } from '../support/build.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { project } from '../support/project.ts'
import { waitFor } from '../support/wait-for.ts'
import { compactLog, makeLeader, restartWith, smallLog, waitForLine, waitForVersion } from './steps.ts'

/** Returns a copy of this program that supports one more cluster version. Its new feature is the key `feature`. */
function nextRelease (): string {
  const file = 'model/cluster-version.ts'
  const usesFeature = "draft.kind === 'write' && draft.then.some(({ key }) => key === 'feature')"
  const edits = new Map([
    [`supportedClusterVersion = ${version}`, `supportedClusterVersion = ${version + 1}`],
    ['= versionFor(draft)', `= ${usesFeature} ? ${version + 1} : versionFor(draft)`],
  ])
  let text = readFileSync(join(project, file), 'utf8')
  for (const [find, replacement] of edits) {
    assert(text.includes(find), `${file} does not contain: ${find}`)
    text = text.replace(find, replacement)
  }
  return programWith(file, text)
}

const next = nextRelease()
const path = '/tenants/t/collections/c/keys/feature'

/** Uses the new feature in each way to write, and returns the status and the error code of each response. */
async function useFeature (node: ClusterNode): Promise<unknown[]> {
  const change = { type: 'put', tenant: 't', collection: 'c', key: 'feature', data: 1 }
  const responses = [
    await node.call('POST', '/changes', { changes: [change] }),
    await node.call('PUT', path, { data: 2 }),
    await node.call('PUT', `${path}?ack=queue`, { data: 3 }),
  ]
  return responses.map(({ status, body }) => body.code ?? status)
}

t.test('offers a new feature only after all members have the next release', async (t) => {
  const cluster = await Cluster.start(t, 3, smallLog)
  const [a, b, c] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode]
  await createCollection(a)
  t.equal((await a.view()).clusterVersion, version, 'a new cluster starts with the highest version')
  const refused = Array(3).fill('CLUSTER_VERSION_TOO_LOW')

  await restartWith(a, next)
  await restartWith(b, next)
  await makeLeader(c)
  t.strictSame(await useFeature(a), refused, 'a new follower forwards nothing to an old leader')
  await makeLeader(a)
  t.strictSame(await useFeature(a), refused, 'a new leader proposes nothing')
  t.strictSame(await useFeature(b), refused)
  t.match((await b.call('PUT', path, { data: 1 })).body.detail, `needs cluster version ${version + 1}, but the cluster has version ${version}`)
  t.equal((await c.get(path)).body.code, 'KEY_NOT_FOUND')

  await c.kill('SIGTERM')
  c.program = next
  cluster.isolate(c)
  await c.start()
  await compactLog(a)
  t.equal((await a.view()).clusterVersion, version, 'a silent member counts as old')
  cluster.healAll()
  await waitForVersion(cluster, version + 1)
  t.strictSame(await useFeature(b), [201, 200, 202])
  await waitFor(async () => (await c.get(path)).body.data === 3, 'the queued write')

  const late = await cluster.add({ CHANGEWELL_JOIN: a.proxy.address })
  await waitForLine(late, new RegExp(`The cluster has version ${version + 1}, but node ${late.id} supports only version ${version}`))
  await restartWith(late, next)
  await waitForLine(late, /snapshot installed/)
  t.equal((await late.view()).clusterVersion, version + 1, 'the snapshot contains the version')
  await cluster.checksum()

  await t.rejects(restartWith(c, program()), new RegExp(`has cluster version ${version + 1}, but this release supports only version ${version}`))
})
