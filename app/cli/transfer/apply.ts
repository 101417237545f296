import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Import } from '../../../model/api/responses.ts'
import { validateMessage } from '../../../model/names.ts'
import { ExplainedError } from '../../../model/explained-error.ts'
import { messageOption } from '../options/arguments.ts'
import { addNodeOptions } from '../options/node-options.ts'
import { confirm } from '../terminal/confirm.ts'
import { collectChanges, isDenied, NotAtomicError, OldNodeError, writeAtomically } from './atomic-write.ts'
import type { Change } from '../api/change.ts'
import { listUpdates, writeUpdates } from './collection-updates.ts'
import { compareWithCluster } from './compare-with-cluster.ts'
import type { KeyListener } from './comparison.ts'
import { describeChanges, listDifferences } from './describe.ts'
import type { Source } from '../api/item.ts'
import { describeReach, readReach } from '../api/reach.ts'
import { writeInParts } from './write-in-parts.ts'

export interface ApplyOptions {
  url: string
  dryRun?: true
  delete?: true
  yes?: true
  message?: string
  /** Only `import` has this option. For other commands, it is undefined, and large data is always written in parts. */
  inParts?: boolean
  /** Gets each key that is not in the atomic write, because it is unchanged or written in parts. */
  onKey?: KeyListener
}

/** Adds the options of `apply` to a command. */
export function addApplyOptions (command: Command): Command {
  return addNodeOptions(command)
    .option('--dry-run', 'Print the differences, and check that the cluster would accept them: + added, ~ changed, - deleted')
    .option('--delete', 'Delete keys that are only in the cluster. Affects only collections of the source.')
    .option('--yes', 'Do not ask for confirmation before keys are deleted')
    .addOption(messageOption())
}

/**
 * Writes the data of a source to a cluster, except keys that already have the same data there. The changes are one
 * atomic write if they fit into one. Keys that other clients change in the meantime are not overwritten.
 *
 * @returns the revisions before and after the write, or null if there was no atomic write
 * @throws ExplainedError, before anything is written if the source is invalid
 */
export async function apply (source: Source, options: ApplyOptions): Promise<Import | null> {
  const { url, dryRun, yes, message, inParts, onKey } = options
  const fault = message === undefined ? null : validateMessage(message)
  if (fault !== null) throw new ExplainedError(`--message ${fault}`, 2)
  const isImport = inParts !== undefined
  const showsValues = dryRun === true && (stdout.isTTY || isImport)
  const { comparison, before } = await compareWithCluster(source, url, { deletes: options.delete, showsValues, onKey })
  const { added, changed, deleted, unchanged } = comparison.counts()
  const count = added + changed + deleted
  function allowParts (error: unknown): null {
    // Scripts must continue to work during an upgrade.
    if (error instanceof OldNodeError) stderr.write('changewell: this node cannot check or write all keys at once. Upgrade it.\n')
    else if (!(error instanceof NotAtomicError) || inParts === false) throw error
    return null
  }
  const changes = await collectChanges(comparison, source, count).catch(allowParts)
  const updates = comparison.missingUpdates()
  const summary = `${added} to add, ${changed} to change, ${deleted} to delete, ${unchanged} unchanged`
  if (dryRun === true) {
    const values = showsValues && changes !== null ? describeChanges(changes, before) : null
    // Programs read the list of names, so values go to standard output only on a terminal.
    if (values !== null && !stdout.isTTY) stderr.write(values)
    stdout.write(`${(stdout.isTTY ? values : null) ?? listDifferences(comparison)}${listUpdates(updates)}${summary}\n`)
    const reach = describeReach(await readReach(url, [...comparison.differences(), ...comparison.removals]))
    if (reach !== '') (stdout.isTTY ? stdout : stderr).write(reach)
    return check(changes, options).then(() => null, allowParts)
  }
  if (deleted > 0 && yes !== true) await confirm(`${summary}. Continue?`, 'the deletion of keys')
  const written = changes === null ? null : await writeAtomically(url, changes, options).catch(allowParts)
  if (written === null && changes?.length !== 0) await writeInParts(comparison, source, { url, message, count, onKey })
  await writeUpdates(url, updates, message)
  stdout.write(`${listUpdates(updates)}${added} added, ${changed} changed, ${deleted} deleted, ${unchanged} unchanged\n`)
  return written
}

/** Asks the cluster whether it would accept the changes. Only `import` fails without the permission to write. */
async function check (changes: Change[] | null, options: ApplyOptions): Promise<void> {
  if (changes === null) {
    if (stderr.isTTY || options.inParts) stderr.write('changewell: the cluster has not checked these changes, because they are too large for one write\n')
    return
  }
  await writeAtomically(options.url, changes, options).catch((error: Error) => {
    if (options.inParts !== undefined || !isDenied(error)) throw error
    stderr.write(`changewell: the cluster has not checked these changes. ${error.message}\n`)
  })
}
