import type { Command } from 'commander'
import { addApplyOptions, planApply, type ApplyOptions } from '../../transfer/apply.ts'
import { useFileSource, type SourceOptions } from '../../transfer/file-source.ts'
import { useInput } from '../../transfer/use-input.ts'
import { addEmergencyOption } from '../../options/emergency.ts'
import { sendWrite } from '../../writes/send-write.ts'

export default function load (command: Command): void {
  addEmergencyOption(addApplyOptions(command))
    .description('Writes the data of a file to a cluster. Only differences are written, so an interrupted command can be repeated. ' +
      'The file is a dump, a backup, a snapshot of etcd, or the output of `etcdctl get --prefix KEY -w json` or `consul kv export`.')
    .argument('<file>', 'File, or - for standard input')
    .option('--into <tenant>', 'Tenant for data from etcd or Consul. The first part of a key becomes the collection.')
    .option('--skip-leased', 'Leave out keys with a lease of etcd or a session of Consul. Otherwise, they become permanent.')
    .option('--force', 'Set the schemas of an edited dump even if values violate them')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell load monday.ndjson --dry-run
  changewell dump - | changewell load - --url https://other.example.com:9000
  etcdctl get --prefix / -w json | changewell load - --into acme
  etcdctl snapshot save etcd.db && changewell load etcd.db --into acme
  consul kv export | changewell load - --into acme`)
}

async function run (path: string, options: ApplyOptions & SourceOptions & { force?: true }): Promise<void> {
  await useInput(path, (file, name) => useFileSource(file, name, options, async (source, isUnedited) => {
    const plan = await planApply(source, { ...options, checksSchemas: !options.force, keepsOlderValues: isUnedited })
    await sendWrite(plan, options)
  }))
}
