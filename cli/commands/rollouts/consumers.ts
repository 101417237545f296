import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { gapsOf, type Consumer } from '../../../model/consumer.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { openCall } from '../../api/call.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { ageText } from '../../terminal/time.ts'
import { listConsumers } from '../../api/consumers.ts'

export default function consumers (command: Command): void {
  addNodeOptions(command)
    .description('Lists the programs that read a tenant or its child tenants, with the revision that each one has applied. ' +
      'The lag is the number of changes that concern a program, and that it has not applied.')
    .argument('[tenant]', 'Name of the tenant (default: all tenants that you can read)')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
States: current, late, rejected, failed for a program that has ended with an error, and silent for one that has stopped reporting
Trials: the ids of the rollouts whose values a program runs with before their last write. In a pipe, they are the ninth column.

Examples:
  changewell consumers acme/production
  changewell consumers acme --json | jq .counts`)
}

async function run (tenant: string | undefined, { url, json }: NodeOptions): Promise<void> {
  const list = await listConsumers(await openCall(url), tenant, 'limit=100000')
  if (json) return printJson(list)
  if (list.consumers.length === 0) stderr.write(`No program has reported${tenant === undefined ? '' : ' for this tenant'}. Replicas, sync and run report by default.\n`)
  else printConsumers(list.consumers)
  const gaps = gapsOf(list)
  if (gaps.length > 0) stderr.write(`Warning: consumers can be missing. ${gaps.join(' ')}\n`)
}

function printConsumers (all: Consumer[]): void {
  const hasTrials = all.some(({ trials = [] }) => trials.length > 0)
  // Programs rely on the positions of the other columns, and a terminal cuts the last one.
  const withTrials = (cells: string[], trials: string): string[] => (
    hasTrials ? cells.toSpliced(stdout.isTTY ? -1 : cells.length, 0, trials) : cells)
  const headings = ['TENANT', 'NAME', 'INSTANCE', 'STATE', 'REVISION', 'LAG', 'LAST REPORT', 'REJECTED']
  printRows(withTrials(headings, 'TRIALS'), all.map((consumer) => {
    const { tenant, name, instance, state, revision, lag, reportedAt, trials = [] } = consumer
    const progress = [state, String(revision), String(lag), ageText(reportedAt)]
    return withTrials([tenant, name, instance, ...progress, rejectionOf(consumer)], trials.join())
  }))
}

function rejectionOf ({ rejected, revoked }: Consumer): string {
  if (revoked) return 'its credentials can no longer read the tenant'
  return rejected === undefined ? '' : `${rejected.revision}: ${escapeLine(rejected.reason)}`
}
