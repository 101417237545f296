import type { Command } from 'commander'
import type { Caller } from '../../../presentation/responses.ts'
import { callOnce } from '../../api/call.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'

export default function whoami (command: Command): void {
  addNodeOptions(command)
    .description('Shows the identity that a node assigns to your credentials, and its permissions. A star means all tenants.')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell whoami
  CHANGEWELL_TOKEN=$token changewell whoami --json`)
}

async function run ({ url, json }: NodeOptions): Promise<void> {
  const body = await callOnce<Caller>(url, 'GET', '/whoami')
  if (json) return printJson(body)
  const { identity, read, write, admin, metrics, propose = [], approve = [], audit } = body
  printRows(null, [
    ['identity', identity ?? 'anonymous'],
    ['read', read.join(', ') || 'no'],
    ['write', write.join(', ') || 'no'],
    ['admin', admin ? 'yes' : 'no'],
    ['metrics', metrics ? 'yes' : 'no'],
    // Programs can expect only the rows above, so these appear only if they are granted.
    ...propose.length > 0 ? [['propose', propose.join(', ')]] : [],
    ...approve.length > 0 ? [['approve', approve.join(', ')]] : [],
    ...audit === true ? [['audit', 'yes']] : [],
  ])
  if (body.permissive) printWarning('every caller has all permissions until you run: changewell auth enforce')
}
