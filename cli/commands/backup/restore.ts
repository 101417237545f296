import { stat } from 'node:fs/promises'
import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { createDataDirectory } from '../../../plugins/raft/new-cluster.ts'
import { findLastPart } from '../../../formats/backup/file.ts'
import { BackupError } from '../../../formats/backup/members.ts'
import { readBackup } from '../../../formats/backup/read.ts'
import { restoreBackup } from '../../../storage/backup/restore.ts'
import { warnOfOmittedInheritance } from '../../api/omitted-inheritance.ts'
import { addEmergencyOption } from '../../options/emergency.ts'
import { addApplyOptions, planApply, type ApplyOptions } from '../../transfer/apply.ts'
import { useBackup } from '../../transfer/backup-source.ts'
import { useInput } from '../../transfer/use-input.ts'
import { completeBytes, readWithProgress } from '../../transfer/backup-input.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { addTakeOverOptions, prepareTakeOver, type TakeOverFlags } from './take-over.ts'
import { sendWrite } from '../../writes/send-write.ts'

interface Options extends ApplyOptions, TakeOverFlags {
  dataDir?: string
  tenant?: string
  as?: string
}

export default function restore (command: Command): void {
  addTakeOverOptions(addEmergencyOption(addApplyOptions(command)))
    .description('Creates the data directory of a new cluster from a backup, or restores one tenant in a running cluster. ' +
      'If the command is interrupted, run it again.')
    .argument('<file>', 'Backup file, or - for standard input')
    .option('--data-dir <directory>', 'Empty or new data directory (CHANGEWELL_DATA_DIR of the first node)')
    .option('--tenant <tenant>', 'Name or id of a tenant. Writes the values of this tenant and its child tenants to the cluster at --url')
    .option('--as <name>', 'Another name for the restored tenant')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell restore monday.backup --data-dir data
  changewell restore monday.backup --data-dir copy --without-tokens --without-hooks
  changewell restore monday.backup --tenant acme --delete --dry-run
  changewell restore monday.backup --tenant acme --as acme-monday
  ssh backup-host cat monday.backup | changewell restore - --data-dir data`)
}

async function run (path: string, { dataDir, tenant, as, ...options }: Options, command: Command): Promise<void> {
  if (tenant !== undefined && dataDir === undefined) {
    if (options.withoutTokens || options.withoutHooks) command.error('--without-tokens and --without-hooks require --data-dir')
    return useInput(path, (file, name) => useBackup(file, name, { tenant, as }, async (source) => {
      await sendWrite(await planApply(source, options), options)
    }))
  }
  if (tenant !== undefined || dataDir === undefined) command.error('set either --data-dir or --tenant')
  if (as !== undefined || options.dryRun || options.delete) command.error('--as, --dry-run and --delete require --tenant')
  await restoreCluster(path, dataDir, options)
}

async function restoreCluster (path: string, dataDir: string, flags: TakeOverFlags): Promise<void> {
  const { options, describe } = prepareTakeOver(flags)
  const bytes = await bytesOf(path)
  try {
    const { clusterId, restored, revision, tenant, taken, wasSecured } = await createDataDirectory(dataDir, (store) => (
      readWithProgress('restoring', path, bytes, (chunks) => restoreBackup(store, readBackup(chunks), options))))
    const content = tenant === undefined ? 'all data' : `only tenant ${tenant.name}, because the backup contains no other tenants,`
    stdout.write(`Restored ${content} up to revision ${restored} as cluster ${clusterId}. New changes start after revision ${revision}.\n` +
      describe(taken) +
      `Start the first node: CHANGEWELL_DATA_DIR=${dataDir} changewell serve\n` +
      'Then start the other nodes with empty data directories and CHANGEWELL_JOIN, so that they join.\n')
    if (tenant !== undefined) warnOfOmittedInheritance('the backup', tenant.name)
    if (wasSecured && !taken.isSecured) {
      stderr.write('changewell: the original required authentication, but the backup contains no tokens. Every caller has all ' +
        'permissions, unless you set the authentication files or run: changewell auth enable\n')
    }
  } catch (error) {
    throw explainPathFailure(error, error instanceof BackupError ? path : dataDir)
  }
}

/** Returns the number of bytes to read. Null for standard input and pipes, because they can be read only once. */
async function bytesOf (path: string): Promise<number | null> {
  try {
    return path === '-' || (await stat(path)).isFIFO() ? null : completeBytes(path, await findLastPart(path))
  } catch (error) {
    throw explainPathFailure(error, path)
  }
}
