import { decodeCommand } from '../../../model/command.ts'
import type { Command } from '../../../model/types.ts'
import type { Database } from '../../../storage/database/database.ts'
import { entryTypes } from '../core/index.ts'
import type { LogReader } from '../log/reader.ts'

export interface ApplyOptions {
  /** Converts a command before it is applied. Returns null to skip the command. */
  convert?: (command: Command) => Command | null
  /** Called after each batch, with the number of entries in the batch. */
  onApplied?: (entries: number) => void
}

/** Applies entries of another log to a database. Raft configuration entries have no effect. */
export async function applyLog (
  database: Database, log: LogReader, first: number, last: number,
  { convert = (command) => command, onApplied = () => {} }: ApplyOptions = {}
): Promise<void> {
  for await (const entries of log.entries(first, last)) {
    const { index, term } = database.applied
    await database.apply(entries.map(({ type, data, term: ownTerm }, at) => ({
      index: index + 1 + at,
      term,
      command: type === entryTypes.command && data.length > 0
        ? convert(inTerm(decodeCommand(data), ownTerm, term))
        : null,
    })))
    onApplied(entries.length)
  }
}

/** Moves a command to an entry with another term. An expiry command has an effect only if it had one before. */
function inTerm (command: Command, from: number, to: number): Command {
  return command.kind === 'expiry' ? { ...command, term: command.term === from ? to : to + 1 } : command
}
