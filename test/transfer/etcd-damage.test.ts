import { readFileSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { openEtcdSnapshot } from '../../cli/transfer/other-systems/etcd-snapshot.ts'
import { tempDir } from '../support/temp-dir.ts'

/** Without its hash, the snapshot is like the database file of an etcd member. */
const sample = gunzipSync(readFileSync(new URL('samples/etcd-snapshot.db.gz', import.meta.url))).subarray(0, -32)
const pageBytes = 4096

/** Changes each page of one type: 1 for branches, 2 for leaves. */
function changePages (type: number, change: (page: Buffer, id: number) => void): Buffer {
  const file = Buffer.from(sample)
  for (let id = 2; id < file.length / pageBytes; id++) {
    const page = file.subarray(id * pageBytes)
    if (page.readUInt32LE(0) === id && page.readUInt16LE(8) === type) change(page, id)
  }
  return file
}

const damages: Record<string, Buffer> = {
  'a wrong page length': changePages(2, (page) => page.writeUInt32LE(120_000, 12)),
  'a wrong value length': changePages(2, (page) => page.writeUInt32LE(500_000_000, 28)),
  'a page that is its own child': changePages(1, (page, id) => page.writeUInt32LE(id, 24)),
  'missing pages': sample.subarray(0, 4 * pageBytes),
}

for (const [name, content] of Object.entries(damages)) {
  t.test(`rejects an etcd database with ${name}`, async (t) => {
    const path = join(tempDir(t), 'db')
    writeFileSync(path, content)
    const file = await open(path)
    t.teardown(() => file.close())
    await t.rejects(openEtcdSnapshot(file, path), { message: /is damaged or incomplete/ })
  })
}
