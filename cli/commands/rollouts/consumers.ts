import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { gapsOf, isLive, probeFailureOf, type Consumer } from '../../../model/consumer.ts'
import { kindOf, labelOf, triedRolloutsOf } from '../../../presentation/workloads.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { openCall } from '../../api/call.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { instanceNoun } from '../../terminal/instance-noun.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { ageText } from '../../terminal/time.ts'
import { listConsumers } from '../../api/consumers.ts'

export default function consumers (command: Command): void {
  addNodeOptions(command)
    .description('Lists the instances that read a tenant or its child tenants, with the revision that each one has applied. ' +
      'The lag is the number of changes that an instance still has to apply.')
    .argument('[tenant]', 'Name of the tenant (default: all tenants that you can read)')
    .option('--json', 'Print JSON, also with the request counters of each instance')
    .action(run)
    .addHelpText('after', `
States:
  current, late      has applied all changes, or not yet
  starting, unready  its probe has not passed yet, or fails
  blocked            its pod cannot start, and the values are not the cause
  rejected           refuses a revision
  failed, silent     has ended with an error, or has stopped reporting

The controller has one row for all pods of a workload, and one for its extra pod.
A pipe gets current or late instead of starting, unready and blocked. Its columns 9 to 12 are
the rollouts that the instance tries, the readiness, its reason, and job, workload or spare.

Examples:
  changewell consumers acme/production
  changewell consumers acme --json | jq .counts`)
}

async function run (tenant: string | undefined, { url, json }: NodeOptions): Promise<void> {
  const list = await listConsumers(await openCall(url), tenant, 'limit=100000')
  if (json) return printJson(list)
  if (list.consumers.length === 0) printAbsence(tenant)
  else if (stdout.isTTY) printForPeople(list.consumers)
  else printForPrograms(list.consumers)
  const gaps = gapsOf(list)
  if (gaps.length > 0) stderr.write(`Warning: ${instanceNoun(stderr)}s can be missing. ${gaps.join(' ')}\n`)
}

/** A pipe keeps the sentences of release 0.4.0. */
function printAbsence (tenant: string | undefined): void {
  const scope = tenant === undefined ? '' : ' for this tenant'
  stderr.write(stderr.isTTY
    ? `No instance reports${scope}. The libraries, run, sync and the controller report by default.\n`
    : `No program has reported${scope}. Replicas, sync and run report by default.\n`)
}

function printForPeople (all: Consumer[]): void {
  const hasTrials = all.some((each) => triedRolloutsOf(each).length > 0)
  // A terminal cuts the last column, so the trials come before it.
  const withTrials = (cells: string[], trials: string): string[] => (
    hasTrials ? cells.toSpliced(-1, 0, trials) : cells)
  const lastHeading = all.some(probeFailureOf) ? 'REASON' : 'REJECTED'
  const headings = ['TENANT', 'NAME', 'INSTANCE', 'STATE', 'REVISION', 'LAG', 'LAST REPORT', lastHeading]
  printRows(withTrials(headings, 'TRIALS'), all.map((consumer) => {
    const kind = kindOf(consumer)
    const state = labelOf(consumer) + (kind === undefined ? '' : ` (${kind})`)
    const reason = rejectionOf(consumer) || (probeFailureOf(consumer) ?? '')
    return withTrials([...firstCellsOf(consumer, state), reason], triedRolloutsOf(consumer).join())
  }))
}

/** Programs rely on the states and the positions of the columns. The later columns appear only if they are in use. */
function printForPrograms (all: Consumer[]): void {
  const hasHealth = all.some((each) => each.readiness !== undefined || kindOf(each) !== undefined)
  const columnCount = hasHealth ? Infinity : all.some(hasTrial) ? 9 : 8
  printRows(null, all.map((consumer) => {
    const { state, trials = [], readiness } = consumer
    return [
      ...firstCellsOf(consumer, state),
      rejectionOf(consumer),
      trials.join(),
      isLive(consumer) ? readiness?.state ?? '' : '',
      escapeLine(probeFailureOf(consumer) ?? ''),
      (['job', 'workload', 'spare'] as const).find((field) => consumer[field]) ?? '',
    ].slice(0, columnCount)
  }))
}

function firstCellsOf ({ tenant, name, instance, revision, lag, reportedAt }: Consumer, state: string): string[] {
  return [tenant, name, instance, state, String(revision), String(lag), ageText(reportedAt)]
}

function hasTrial ({ trials = [] }: Consumer): boolean {
  return trials.length > 0
}

function rejectionOf ({ rejected, revoked }: Consumer): string {
  if (revoked) return 'its credentials can no longer read the tenant'
  return rejected === undefined ? '' : `${rejected.revision}: ${escapeLine(rejected.reason)}`
}
