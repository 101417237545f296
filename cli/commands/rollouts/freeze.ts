import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import type { Frozen } from '../../../presentation/protection.ts'
import { callOnce } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import { callProtection, listProtections } from '../../api/protections.ts'
import { findReachedRollouts } from '../../api/tenant-rollouts.ts'
import { parseReason } from '../../options/emergency.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { freezeText, printProtections } from '../../terminal/protection-text.ts'
import { describeReachedRollout } from '../../writes/reached-rollout-text.ts'
import { shellWord } from '../../../lib/shell-word.ts'

export default function freeze (command: Command): void {
  addNodeOptions(command)
    .description('Refuses each write that changes a value of a tenant or its descendants, and pauses their rollouts. ' +
      'An undo and a write with --emergency still work. Requires the role write or approve. Without arguments, lists the freezes.')
    .argument('[tenant]', 'Name or id of the tenant')
    .option('-m, --message <reason>', 'Give the reason. Each refused caller sees it.', parseReason)
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell freeze acme/production -m 'Incident 212'
  changewell freeze`)
}

async function run (
  tenant: string | undefined, options: NodeOptions & { message?: string }, command: Command
): Promise<void> {
  const { url, json, message: reason } = options
  if (tenant === undefined && reason === undefined) return await list(options)
  if (tenant === undefined) command.error('missing tenant')
  if (reason === undefined) command.error('a freeze needs a reason. Add it, as in: -m "Incident 212"')
  const frozen = await callProtection<Frozen>(url, 'PUT', `${tenantPath(tenant)}/freeze`, { reason })
  const hidden = await findHiddenPauses(url, frozen)
  const pausedRollouts = [...frozen.pausedRollouts, ...hidden.map(({ id }) => id)]
  if (json) printJson({ ...frozen, pausedRollouts })
  else stdout.write(`${freezeText(frozen)}\n${pausedRollouts.map((id) => `Rollout ${id} is paused.\n`).join('')}`)
  if (frozen.reason !== reason) printWarning('the tenant was already frozen, and keeps the earlier reason.')
  if (frozen.pausedRollouts.length > 0) {
    stderr.write('The canaries of a paused rollout keep its values. To take them back, run: changewell rollouts abort ID\n')
  }
  for (const rollout of hidden) stderr.write(`\n${describeReachedRollout(rollout)}\n`)
  stderr.write(`To end the freeze, run: changewell unfreeze ${shellWord(frozen.tenant)}\n`)
}

/** The response names only the rollouts whose tenants the caller can all read. The freeze holds even if this fails. */
async function findHiddenPauses (url: string, { tenant, pausedRollouts }: Frozen) {
  const parameters = { since: new Date().toISOString(), consistency: 'linearizable' }
  const found = await findReachedRollouts((path) => callOnce(url, 'GET', path), [tenant], parameters).catch((error: Error) => {
    printWarning(`the freeze can have paused other rollouts, but their list is not available: ${error.message}`)
    return []
  })
  return found.filter(({ id, state }) => state === 'paused' && !pausedRollouts.includes(id))
}

async function list ({ url, json }: NodeOptions): Promise<void> {
  const { freezes } = await listProtections(url)
  if (json) printJson({ freezes })
  else if (freezes.length > 0) printProtections({ protections: [], freezes })
  else stderr.write('No tenant on which you have a role is frozen.\n')
}
