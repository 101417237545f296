import { resolve } from 'node:path'
import { stdout } from 'node:process'
import type { Command } from 'commander'
import { ClusterRecovery, type RecoveredCluster, type Survivor } from '../../../plugins/raft/recovery/cluster-recovery.ts'
import { loadConfig } from '../../../app/config-loader.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { confirm } from '../../terminal/confirm.ts'
import { withProgress } from '../../terminal/progress.ts'
import { saveReadableData } from './salvage.ts'
import { addTakeOverOptions, prepareTakeOver, type TakeOverFlags } from './take-over.ts'
import { explainStartFailure } from '../../../app/start-failure.ts'

interface Options extends TakeOverFlags {
  dataDir: string
  dryRun?: true
  yes?: true
  salvage?: string
}

export default function recover (command: Command): void {
  addTakeOverOptions(command)
    .description('Turns the data of a stopped node into a new cluster, after a majority of the voters is lost for good.')
    .requiredOption('--data-dir <dir>', 'Data directory of the stopped node')
    .option('--dry-run', 'Print what the directory contains, and change nothing')
    .option('--yes', 'Do not ask for confirmation')
    .option('--salvage <file>', 'Save the readable data of a damaged directory in this file, and change nothing')
    .addHelpText('after', `
Examples:
  changewell recover --data-dir ./data --dry-run   Compare the surviving nodes
  changewell recover --data-dir ./data             Start a new cluster with the data of this node
  changewell recover --data-dir ./data --salvage data.ndjson`)
    .action(async (options: Options) => {
      try {
        await run(options)
      } catch (error) {
        const explanation = explainStartFailure(error, loadConfig({ CHANGEWELL_DATA_DIR: options.dataDir }))
        throw explanation === null ? error : new ExplainedError(explanation)
      }
    })
}

async function run ({ dataDir, dryRun, yes, salvage, ...flags }: Options): Promise<void> {
  if (salvage !== undefined) return await saveReadableData(dataDir, salvage)
  const recovery = await ClusterRecovery.open(dataDir)
  try {
    const { survivor } = recovery
    stdout.write(survivor === null ? 'An earlier recovery of this directory was interrupted.\n' : describe(dataDir, survivor))
    if (dryRun) return
    if (survivor !== null) {
      stdout.write(consequences(survivor))
      if (!yes) await confirm('Start a new cluster with this data?', 'the recovery')
    }
    const task = { label: 'applying', unit: 'log entries', total: survivor?.unapplied ?? null }
    let applied = 0
    const takeOver = prepareTakeOver(flags)
    const recovered = await withProgress(task, (update) => (
      recovery.run((entries) => update(applied += entries), Date.now(), takeOver.options)))
    stdout.write(nextSteps(recovered, takeOver.describe(recovered.taken)))
  } finally {
    await recovery.close()
  }
}

function describe (dataDir: string, survivor: Survivor): string {
  const { clusterId, nodeId, lastEntry, unapplied, revision, timestamp, logProblem } = survivor
  return `Data directory   ${resolve(dataDir)}
Cluster          ${clusterId ?? 'unknown'}
Node             ${nodeId ?? 'unknown'}
Last log entry   term ${lastEntry.term}, index ${lastEntry.index}
Revision         ${revision}${unapplied === 0 ? '' : `, and ${unapplied} log entries that the database does not contain yet`}
Last change      ${timestamp === 0 ? 'unknown' : new Date(timestamp).toISOString()}
${logProblem === null ? '' : `Log problem      ${logProblem}\n`}`
}

function consequences ({ nodeId, members, logProblem }: Survivor): string {
  const others = members.filter(({ id }) => id !== nodeId).map(({ id, peerAddress }) => `    ${id}  ${peerAddress}\n`)
  return `
This command starts a new cluster with the data of this node:

- Clients lose all writes that this node has not received, even if the old cluster acknowledged them.
- The new cluster keeps the tokens and hooks of this node, unless you add --without-tokens or --without-hooks. A token
  works again if this node has missed its revocation.
${logProblem === null ? '' : '- Clients lose all writes in the unusable part of the log.\n'}\
${others.length === 0 ? '' : `- The new cluster does not contain these members. Never start them with their old data again:\n${others.join('')}`}\

If other nodes have survived, compare them with --dry-run. Recover the node with the highest term, or the highest index
if the terms are equal.

`
}

function nextSteps ({ clusterId, restored, revision, oldFiles }: RecoveredCluster, taken: string): string {
  return `
The data up to revision ${restored} is now the cluster ${clusterId}. New changes start after revision ${revision}.
${taken}
1. Start this node.
2. Start the other nodes with empty data directories and CHANGEWELL_JOIN, so that they join this node.
3. When the new cluster works, delete the log and the node id of the old cluster: ${oldFiles}
`
}
