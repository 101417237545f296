import { existsSync, readdirSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { findLastPart } from '../../formats/backup/file.ts'
import { run, start } from '../app/command.ts'
import { smallDisk } from '../support/disks/small-disk.ts'
import { containing, matches } from '../support/matches.ts'
import { spawnNode } from '../support/node-process.ts'
import { startNode, startNodeWithCollection, type TestNode } from '../support/node.ts'
import { Random } from '../support/random.ts'
import { seed } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const random = new Random(seed)
const place = { tenant: 'acme', collection: 'settings' }

/** Writes random values, which are hard to compress. */
async function fill (node: TestNode, keys: number, bytes: number): Promise<void> {
  for (let at = 0; at < keys; at += 100) {
    const changes = Array.from({ length: Math.min(100, keys - at) }, (_, n) => {
      const data = Buffer.from(Array.from({ length: bytes }, () => random.below(256))).toString('base64')
      return { ...place, key: `k${at + n}`, data }
    })
    await node.post('/changes', { changes })
  }
}

async function startFilledNode (t: Test, keys: number, bytes: number): Promise<TestNode> {
  const node = await startNodeWithCollection(t)
  await fill(node, keys, bytes)
  return node
}

t.test('keeps a usable backup when the command is killed', async (t) => {
  const node = await startFilledNode(t, 2000, 500)
  const directory = tempDir(t)
  const file = join(directory, 'file.backup')
  const args = ['backup', '--url', node.url, '--since', file]
  matches(t, await run(t, args), { code: 0 })
  let last = node.app.database.revision
  for (let round = 0; round < 8; round++) {
    // The command writes the new changes to a temporary file, then adds them to the backup.
    await fill(node, 500, 500)
    const before = sizeOf(directory)
    const limit = random.below(2_000_000)
    const { child, ended } = start(t, args)
    await Promise.race([waitFor(() => sizeOf(directory) > before + limit, 'the command to write', 60), ended])
    child.kill('SIGKILL')
    await ended
    const { end, offset, fileBytes } = await findLastPart(file)
    t.ok(end.revision >= last, `revision ${end.revision}, with ${fileBytes - offset} bytes of an incomplete part`)
    last = end.revision
  }
  matches(t, await run(t, args), { code: 0 })
  matches(t, await run(t, ['backup', 'verify', file]), { code: 0, stdout: containing(`up to revision ${node.app.database.revision} `) })
  t.strictSame(readdirSync(directory), ['file.backup'])
})

/** Returns the size of all files in a directory. Files can be renamed or removed in the meantime. */
function sizeOf (directory: string): number {
  if (!existsSync(directory)) return 0
  return readdirSync(directory).reduce((sum, name) => (
    sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)), 0)
}

t.test('after a restore was killed, no node starts until the same command has completed the restore', async (t) => {
  const node = await startFilledNode(t, 4000, 500)
  const file = join(tempDir(t), 'file.backup')
  const dataDir = join(tempDir(t), 'data')
  matches(t, await run(t, ['backup', '--url', node.url, file]), { code: 0 })
  const args = ['restore', file, '--data-dir', dataDir]
  let interrupted = 0
  for (let round = 0; round < 6; round++) {
    const { child, ended } = start(t, args)
    const limit = random.below(8_000_000)
    const isWritten = (): boolean => sizeOf(join(dataDir, 'db.restoring')) > limit
    await Promise.race([waitFor(isWritten, 'the command to write', 60), ended])
    child.kill('SIGKILL')
    const { code } = await ended
    if (code === 0) break
    interrupted++
    const process = spawnNode(t, { CHANGEWELL_DATA_DIR: dataDir })
    matches(t, await process.ended, { code: 1 })
    t.match(process.lines.join('\n'), /the restore into .* is not complete\. Run the same `changewell restore` command again/)
  }
  t.ok(interrupted > 0)
  if (!existsSync(join(dataDir, 'db'))) matches(t, await run(t, args), { code: 0 })
  const restored = await startNode(t, { dataDir })
  const [found, expected] = await Promise.all([restored, node].map(async (each) => (await each.get('/snapshot')).text))
  t.strictSame(found!.split('\n').slice(1, -2), expected!.split('\n').slice(1, -2))
})

t.test('explains a full disk and leaves no files', async (t) => {
  const node = await startFilledNode(t, 4000, 1000)
  const file = join(tempDir(t), 'file.backup')
  matches(t, await run(t, ['backup', '--url', node.url, file]), { code: 0 })
  const disk = await smallDisk(t)
  if (!disk.isReal) return void t.pass('skipped', { skip: 'requires permission to mount a tmpfs' })
  const reason = (path: string): object => ({ code: 1, stdout: '', stderr: containing(`no disk space left for ${path}. Free some space`) })
  disk.fill()
  const [copy, dataDir] = [join(disk.path, 'copy.backup'), join(disk.path, 'data')]
  for (const freeBytes of [0, 3_000_000]) {
    const ballast = join(disk.path, 'ballast')
    truncateSync(ballast, statSync(ballast).size - freeBytes)
    matches(t, await run(t, ['backup', '--url', node.url, copy]), reason(copy))
    matches(t, await run(t, ['restore', file, '--data-dir', dataDir]), reason(dataDir))
    t.strictSame(readdirSync(disk.path).sort(), ['ballast', 'data'])
    t.strictSame(readdirSync(dataDir), [])
  }
  disk.free()
  matches(t, await run(t, ['backup', '--url', node.url, copy]), { code: 0 })
  matches(t, await run(t, ['restore', copy, '--data-dir', dataDir]), { code: 0 })
})
