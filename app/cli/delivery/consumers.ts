import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Consumer, ConsumerList } from '../../../model/consumer.ts'
import { ExplainedError } from '../../../model/explained-error.ts'
import { escapeLine } from '../../escape-controls.ts'
import { addNodeOptions, openCall, RejectedError, type Call } from '../call.ts'
import { tenantPath } from '../paths.ts'
import { printRows } from '../terminal/print-rows.ts'
import { ageText } from '../terminal/time.ts'

export default function consumers (command: Command): void {
  addNodeOptions(command)
    .description('Lists the programs that read a tenant or its child tenants, with the revision that each one has applied. ' +
      'The lag is the number of changes that concern a program, and that it has not applied.')
    .argument('<tenant>', 'Name of the tenant')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
States: current, late, rejected, and silent for a program that has stopped reporting

Examples:
  changewell consumers acme/production
  changewell consumers acme --json | jq .counts`)
}

async function run (tenant: string, { url, json }: { url: string, json?: true }): Promise<void> {
  const list = await listConsumers(await openCall(url), tenant, 'limit=100000')
  if (json) {
    stdout.write(`${JSON.stringify(list)}\n`)
    return
  }
  if (list.consumers.length === 0) stderr.write('No program has reported for this tenant. Replicas, sync and run report by default.\n')
  else {
    printRows(['TENANT', 'NAME', 'INSTANCE', 'STATE', 'REVISION', 'LAG', 'LAST REPORT', 'REJECTED'], list.consumers.map((consumer) => {
      const { name, instance, state, revision, lag, reportedAt } = consumer
      const progress = [state, String(revision), String(lag), ageText(reportedAt)]
      return [consumer.tenant, name, instance, ...progress, rejectionOf(consumer)]
    }))
  }
  if (list.incompleteSeconds > 0) stderr.write(`Warning: the cluster has just restarted. Consumers can be missing for ${list.incompleteSeconds} s.\n`)
  warnAboutUnreachable(list)
}

function rejectionOf ({ rejected }: Consumer): string {
  return rejected === undefined ? '' : `${rejected.revision}: ${escapeLine(rejected.reason)}`
}

/** Returns the consumers of a tenant and its descendants. */
export async function listConsumers (call: Call, tenant: string, query: string): Promise<ConsumerList> {
  try {
    return (await call('GET', `${tenantPath(tenant)}/consumers?descendants=true&${query}`)).body as ConsumerList
  } catch (error) {
    if (!(error instanceof RejectedError) || error.code !== 'ROUTE_NOT_FOUND') throw error
    throw new ExplainedError('the node runs a release that does not know consumers. Upgrade the cluster.')
  }
}

export function warnAboutUnreachable ({ unreachable }: ConsumerList): void {
  if (unreachable.length === 0) return
  stderr.write(`Warning: no response from ${unreachable.join(', ')}. Consumers that report only to such a node are missing.\n`)
}
