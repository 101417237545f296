import { mkdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { stderr, stdout } from 'node:process'
import { numberText } from '../../../lib/amounts.ts'
import { salvage } from '../../../plugins/raft/recovery/salvage.ts'
import { followLinks, newDraft } from '../../../lib/disk/draft.ts'
import { openRocksStore } from '../../../storage/engine/rocksdb.ts'
import { createDump } from '../../../storage/snapshots/dump.ts'
import { ExplainedError, incompleteExitCode } from '../../../lib/explained-error.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { withProgress } from '../../terminal/progress.ts'
import { readDumpLines } from '../../api/read-dump.ts'
import { isStandardOutput, saveOrPrint } from '../../files/standard-output.ts'

/**
 * Writes the readable data of a damaged data directory to a file, in the format of `GET /snapshot`.
 *
 * @throws ExplainedError if a part of the data is unreadable or the file cannot be written; any error of the data
 * directory
 */
export async function saveReadableData (dataDir: string, path: string): Promise<void> {
  try {
    await copyReadableData(dataDir, path)
  } catch (error) {
    const { path: failed = '' } = error as NodeJS.ErrnoException
    throw failed.startsWith(resolve(dataDir)) ? error : explainPathFailure(error, path)
  }
}

async function copyReadableData (dataDir: string, path: string): Promise<void> {
  const isPrinted = isStandardOutput(path)
  // The temporary copy needs as much disk space as the readable data.
  const copy = await newDraft(isPrinted ? join(tmpdir(), 'changewell-salvage') : `${await followLinks(path)}.copy`)
  await mkdir(copy, { mode: 0o700 })
  const store = await openRocksStore(copy)
  try {
    let records = 0
    const { database, damage } = await withProgress({ label: 'reading', unit: 'records', total: null }, (update) => (
      salvage(dataDir, store, (read) => update(records += read))))
    const { revision, chunks } = await createDump(await database.store.view(), { damage })
    const damagedParts = damage.map((part) => `\n- ${part}`).join('')
    const keys = await withProgress({ label: 'saving', unit: 'keys', total: null }, (update) => (
      saveOrPrint(path, chunks, async (written) => {
        const counts = { dump: 0, tenant: 0, collection: 0, entry: 0 }
        for await (const { kind } of readDumpLines(written, path)) {
          counts[kind]++
          update(counts.entry)
        }
        if (counts.tenant > 0) return counts.entry
        throw new ExplainedError(`${resolve(dataDir)} contains no readable data, so nothing was saved. Restore a backup.${damagedParts}`)
      })))
    const report = isPrinted ? stderr : stdout
    report.write(`Saved ${numberText(keys)} keys up to revision ${revision} in ${path}.\n`)
    if (database.access.isEnabled) {
      report.write('The file contains no tokens, rules or issuers. Before you load it into a new cluster, run: changewell auth enable\n')
    }
    if (damage.length === 0) return
    throw new ExplainedError(`the saved data can be incomplete, because parts of the directory are damaged:${damagedParts}`, incompleteExitCode)
  } finally {
    await store.close()
    await rm(copy, { recursive: true, force: true })
  }
}
