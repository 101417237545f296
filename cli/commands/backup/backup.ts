import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { stderr, stdout } from 'node:process'
import type { Readable } from 'node:stream'
import { Option, type Command } from 'commander'
import { count } from '../../../lib/amounts.ts'
import { deleteInterruptedBackups, deleteOldBackups, findBackupOfDay, newBackupPath } from '../../../formats/backup/directory.ts'
import { extendBackupFile, verifyParts, writeBackupFile, type VerifiedPart } from '../../../formats/backup/file.ts'
import { clusterVersionOf } from '../../../formats/backup/header.ts'
import { BackupError } from '../../../formats/backup/members.ts'
import { verifyBackup, type BackupSummary } from '../../../formats/backup/read.ts'
import { makeDirectory, nullIfMissing } from '../../../lib/disk/directory.ts'
import { counted, describeBackup, readWithProgress } from '../../transfer/backup-input.ts'
import { isStandardOutput, printed } from '../../files/standard-output.ts'
import { openStreamCall, RejectedError, type StreamCall } from '../../api/call.ts'
import { mayInherit, warnOfOmittedInheritance } from '../../api/omitted-inheritance.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { integerOption } from '../../options/arguments.ts'
import { explainPathFailure, throwPathFailure } from '../../failures/path-failure.ts'
import { withProgress } from '../../terminal/progress.ts'

interface Options {
  url: string
  since?: string
  dir?: string
  keepDays?: number
  tenant?: string
  local?: true
}

export default function backup (command: Command): void {
  addNodeOptions(command)
    .usage('[options] <file>')
    .description('Backs up a running node or cluster through any node. The file contains all data with its history.')
    .argument('[file]', 'Backup file, or - for standard output')
    .option('--since <file>', 'Add the changes since the last backup to this file. Creates the file if it does not exist.')
    .addOption(new Option('--dir <directory>', 'Back up to this directory, for scheduled backups. Creates a new file each day (UTC). ' +
      'Later backups of the day add their changes to this file.').conflicts(['since', 'tenant']))
    .addOption(integerOption('--keep-days <number>', 1, 100_000, 'With --dir: keep the files of this many days, and delete older files'))
    .option('--tenant <tenant>', 'Back up only this tenant and its child tenants, without inherited values and schemas')
    .option('--local', 'Back up the copy on this node, which may be stale. This works without a leader.')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell backup monday.backup
  changewell backup --since monday.backup
  changewell backup --dir backups --keep-days 7
  changewell backup - | ssh backup-host 'cat > monday.backup'
  changewell backup verify monday.backup`)

  command.command('verify').description('Checks that a backup is complete and undamaged.')
    .argument('<file>', 'Backup file, or - for standard input')
    .action(verify)
}

async function run (file: string | undefined, options: Options, command: Command): Promise<void> {
  const { since, dir, keepDays, tenant } = options
  if (file === undefined && since === undefined && dir === undefined) command.error('missing file')
  if (file !== undefined && since !== undefined) command.error('--since FILE adds to that file. Remove the second file name.')
  if (file !== undefined && dir !== undefined) command.error('--dir chooses the file name automatically. Remove the other file name.')
  if (since !== undefined && tenant !== undefined) command.error('--since cannot be combined with --tenant')
  if (keepDays !== undefined && dir === undefined) command.error('--keep-days requires --dir')
  const path = file ?? since ?? dir!
  if (stdout.isTTY && isStandardOutput(path)) command.error('a backup is binary data. Redirect standard output, or choose a file.')
  try {
    const hasFile = since !== undefined && !isStandardOutput(since) && await stat(since).catch(nullIfMissing) !== null
    if (dir !== undefined) await saveInDirectory(dir, options)
    else if (hasFile) await extend(since, options)
    else await save(path, null, options)
  } catch (error) {
    throw explainPathFailure(error, path)
  }
}

/**
 * Adds the new changes to today's backup file. Creates a new file if there is no file for today yet, or if changes
 * cannot be added to this file.
 */
async function saveInDirectory (directory: string, options: Options): Promise<void> {
  const now = new Date()
  await makeDirectory(directory)
  await deleteInterruptedBackups(directory)
  const current = await findBackupOfDay(directory, now)
  const extended = current === null ? null : await tryToExtend(current, options)
  const { header: { clusterId } } = extended ?? await save(newBackupPath(directory, now), null, options)
  if (options.keepDays === undefined) return
  for (const path of await deleteOldBackups(directory, now, options.keepDays, clusterId)) stdout.write(`Deleted ${path}.\n`)
}

/**
 * Returns null if the file is damaged, belongs to another cluster or has an earlier cluster version, or if the node no
 * longer has all changes since the last backup.
 */
async function tryToExtend (path: string, options: Options): Promise<BackupSummary | null> {
  try {
    return await extend(path, options)
  } catch (error) {
    const code = error instanceof BackupError || error instanceof RejectedError ? error.code : undefined
    if (code === undefined || !/^(BACKUP_|REVISION_AHEAD$)/.test(code)) throw error
    stderr.write(`changewell: cannot add changes to ${path} (${code}). Creating a new file.\n`)
    return null
  }
}

async function extend (path: string, options: Options): Promise<BackupSummary> {
  return save(path, await verifyParts(path), options)
}

/** @param last the end of the existing file, or null to create the file */
async function save (path: string, last: VerifiedPart | null, options: Options): Promise<BackupSummary> {
  const send = await openStreamCall(options.url)
  const chunks = await download(send, options, last)
  const summary = await withProgress({ label: 'backing up', unit: 'bytes', total: null }, (update) => {
    const received = counted(chunks, update)
    if (isStandardOutput(path)) return verifyBackup(printed(received))
    if (last === null) return writeBackupFile(path, received)
    return extendBackupFile(path, last, received, () => keepForPreviousRelease(path, last, options))
  }).finally(() => chunks.destroy())
  if (!isStandardOutput(path)) stdout.write(`${last === null ? 'Saved' : 'Added'} ${describeBackup(summary)} ${last === null ? 'in' : 'to'} ${path}.\n`)
  const { tenant } = summary.header
  if (tenant !== undefined && await mayInherit(send, tenant.name)) warnOfOmittedInheritance('the backup', tenant.name)
  return summary
}

/** The backup from before an upgrade is the only way back. With `--since`, later parts must keep the file name. */
async function keepForPreviousRelease (
  path: string, { header, offset }: VerifiedPart, { dir }: Options
): Promise<void> {
  if (dir !== undefined) throw new BackupError('BACKUP_BEFORE_UPGRADE', 'the backup has an earlier cluster version.')
  const copy = `${path}.version-${clusterVersionOf(header)}`
  await writeBackupFile(copy, createReadStream(path, { end: offset - 1 }))
  stderr.write(`changewell: the cluster version has risen. Saved the backup from before the upgrade in ${copy}.\n`)
}

async function download (send: StreamCall, { tenant, local }: Options, last: VerifiedPart | null): Promise<Readable> {
  const query = new URLSearchParams({ consistency: local === true ? 'local' : 'linearizable' })
  if (tenant !== undefined) query.set('tenant', tenant)
  if (last !== null) {
    query.set('since', String(last.end.revision))
    query.set('cluster', last.end.clusterId ?? '')
  }
  const { body } = await send('GET', `/backup?${query.toString()}`)
  // Without a listener, an error before the first read would end the process. The listener does nothing, because the
  // first read reports the error.
  body.on('error', () => {})
  return body
}

async function verify (path: string): Promise<void> {
  const summary = await readWithProgress('verifying', path, null, verifyBackup).catch(throwPathFailure(path))
  const { parts, header: { tenant, clusterId } } = summary
  stdout.write(`The backup is complete: ${describeBackup(summary)} of cluster ${clusterId}, ` +
    `in ${count(parts, 'part')}.\n` +
    `${tenant === undefined ? '' : `It contains only tenant ${tenant.name} and its child tenants.\n`}`)
  if (tenant !== undefined) warnOfOmittedInheritance('the backup', tenant.name)
}
