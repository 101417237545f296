import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { createDataDirectory } from '../../plugins/raft/new-cluster.ts'
import { writeMembers } from '../../formats/backup/members.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { streamed } from '../support/database/filled-database.ts'
import { keysPath, startNode, startNodeWithCollection, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const gonePath = '/tenants/gone/collections/c/keys'

t.test('a cluster that is restored from a trimmed history answers like the original', async (t) => {
  const original = await startNodeWithCollection(t)
  await original.post('/tenants', { name: 'gone' })
  await original.post('/tenants/gone/collections', { name: 'c' })
  await original.put(`${gonePath}/k`, { data: 'old' })
  for (const key of ['a', 'kept', 'a', 'a', 'a']) await original.put(`${keysPath}/${key}`, { data: await original.revision() })
  t.ok((await original.delete('/tenants/gone?recursive=true')).status < 300)
  const limits = { historyChanges: 5, tenants: [{ tenant: 'acme', historyChanges: 2 }] }
  t.equal((await original.put('/cluster/settings', limits)).status, 200)
  const { database } = original.app
  await waitFor(() => database.firstRevision === 7 && database.usage.total(1).historyChanges === 2, 'the trimmed history')

  const usageOf = async (node: TestNode): Promise<unknown> => (await node.get('/usage')).body.tenants
  const answersOf = async (node: TestNode): Promise<unknown[]> => {
    const revert = await node.post('/tenants/gone/revert', { revision: 10, dryRun: true })
    const answers: unknown[] = [revert.status, revert.body.changes, await usageOf(node)]
    for (const path of [`${gonePath}/k?revision=6`, `${gonePath}/k/history`, `${keysPath}?revision=8`, `${keysPath}/a/history`]) {
      const { status, text } = await node.get(path)
      answers.push(status, text)
    }
    return answers
  }
  const restore = async (backup: AsyncIterable<Buffer>): Promise<TestNode> => {
    const dataDir = join(tempDir(t), 'data')
    await createDataDirectory(dataDir, (store) => restoreBackup(store, readBackup(backup)))
    return startNode(t, { dataDir })
  }
  const backup = Buffer.from(await (await fetch(`${original.url}/backup`)).arrayBuffer())
  const expected = await answersOf(original)
  t.strictSame(expected.filter((answer) => typeof answer === 'number'), [200, 200, 200, 200, 200])
  t.type(await usageOf(original), Array)
  t.strictSame(await answersOf(await restore(streamed([backup]))), expected)

  const lines = gunzipSync(backup).toString().split(/(?<=\n)/)
  const kinds = new Set(lines.map((line) => Object.keys(JSON.parse(line)).filter((name) => name !== 'current').join()))
  t.ok(kinds.has('trimmed') && kinds.has('undo'), 'the lines have one field, which a reader can ignore')

  const without = lines.filter((line) => !/^\{"(trimmed|undo)"/.test(line))
    .map((line) => Buffer.from(line.replace(/"statesSince":\d+,/, '')))
  const copy = await restore(writeMembers(streamed(without)))
  t.equal((await copy.get(`${gonePath}/k?revision=6`)).body.code, 'REVISION_TRIMMED', 'a backup without these lines has no earlier states')
  t.strictSame(await usageOf(copy), await usageOf(original))
})
