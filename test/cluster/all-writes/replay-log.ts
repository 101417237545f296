import { join } from 'node:path'
import { decodeCommand } from '../../../model/command.ts'
import { entryTypes } from '../../../plugins/raft/core/index.ts'
import { WriteAheadLog } from '../../../plugins/raft/log/index.ts'
import { Database } from '../../../storage/database/database.ts'
import type { Store } from '../../../storage/rows/store.ts'
import { kindsOf, kindsOfRecord } from './kinds.ts'

/**
 * Applies the whole Raft log of a stopped node to an empty store, up to a committed index.
 *
 * @returns the kinds of the commands that the state machine has accepted
 */
export async function replayLog (dataDir: string, lastIndex: number, store: Store): Promise<Set<string>> {
  const log = await WriteAheadLog.open({ directory: join(dataDir, 'log'), segmentBytes: 65_536 })
  const entries = await log.entries(1, lastIndex + 1, Infinity).finally(() => log.close())
  const database = await Database.open(store)
  const kinds = new Set<string>()
  for (const { index, term, type, data } of entries) {
    const command = type === entryTypes.command && data.length > 0 ? decodeCommand(data) : null
    const [outcome] = await database.apply([{ index, term, command }])
    if (command === null || outcome?.ok !== true) continue
    const accepted = command.kind === 'writes' ? command.writes.filter((_, at) => outcome.parts![at]!.ok) : [command]
    const records = [...database.proposals.byId.values()]
    for (const kind of [...accepted.flatMap(kindsOf), ...records.flatMap(kindsOfRecord)]) kinds.add(kind)
  }
  await database.close()
  return kinds
}
