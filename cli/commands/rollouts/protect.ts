import { stderr, stdout } from 'node:process'
import type { Command } from 'commander'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { isWithin } from '../../../model/names.ts'
import type { StageRequest } from '../../../model/rollout-record.ts'
import { statusOf, type ShownProtection } from '../../../presentation/protection.ts'
import { explainMissingRequiredTrials } from '../../api/old-node.ts'
import { tenantPath } from '../../api/paths.ts'
import { callProtection, listProtections, tenantNameOf } from '../../api/protections.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { printProtections, protectionText } from '../../terminal/protection-text.ts'
import { stagesOption } from '../../writes/write-options.ts'

interface Options extends NodeOptions {
  stages?: StageRequest[]
  exempt?: string[]
  requireTrial?: true
}

export default function protect (command: Command): void {
  addNodeOptions(command)
    .description('Requires stages for each write that changes a value of a tenant or its descendants, also by inheritance. ' +
      'Commands then start the rollout by themselves. Requires the role admin. Without --stages, lists protections and freezes.')
    .argument('[tenant]', 'Name or id of a tenant. A list includes its ancestors and descendants.')
    .addOption(stagesOption('The stages, such as 5%:10m,25%:30m. none lifts the protection of an ancestor for this tenant and its descendants.'))
    .option('--exempt <collections...>', 'Names of collections that need no stages, and that a freeze does not stop, such as kill switches')
    .option('--require-trial', 'Store a change only if a program inside the protection has tried it')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell protect acme/production --stages 5%:10m,25%:30m
  changewell protect acme/production --stages 5%:10m --exempt switches leases
  changewell protect acme/production --stages 5%:10m --require-trial
  changewell protect acme/production/sandbox --stages none
  changewell protect`)
}

async function run (tenant: string | undefined, options: Options, command: Command): Promise<void> {
  const { url, json, stages, exempt = [], requireTrial } = options
  if (requireTrial && !stages?.length) command.error('--require-trial needs --stages with at least one stage, because the command replaces the whole protection')
  if (stages === undefined && exempt.length > 0) command.error('--exempt needs --stages, because the command replaces the whole protection')
  if (stages === undefined) return await list(tenant, options)
  if (tenant === undefined) command.error('missing tenant. Name it before the options.')
  const before = await listProtections(url)
  const set = await callProtection<ShownProtection>(url, 'PUT', `${tenantPath(tenant)}/protection`, { stages, exempt, requireTrial })
    .catch(explainMissingRequiredTrials)
  if (json) printJson(set)
  else stdout.write(`${protectionText(set)}\n`)
  const nearest = before.protections.findLast((each) => isWithin(set.tenant, each.tenant))
  if (nearest?.requireTrial && !requireTrial && stages.length > 0) printWarning('a trial is no longer required. To keep this rule, repeat --require-trial.')
  const dropped = (nearest?.exempt ?? []).filter((name) => !set.exempt.includes(name))
  if (dropped.length > 0 && stages.length > 0) printWarning(`no longer exempt: ${dropped.join(', ')}. To keep an exemption, repeat it in --exempt.`)
  for (const own of before.protections.filter((each) => each.tenant.startsWith(`${set.tenant}/`))) {
    stderr.write(`A descendant keeps its own setting. ${protectionText(own)}\n`)
  }
}

async function list (reference: string | undefined, { url, json }: Options): Promise<void> {
  const all = await listProtections(url)
  const name = reference === undefined ? undefined : await tenantNameOf(url, reference)
  const concerns = ({ tenant }: { tenant: string }): boolean => (
    name === undefined || isWithin(tenant, name) || isWithin(name, tenant))
  const shown = { protections: all.protections.filter(concerns), freezes: all.freezes.filter(concerns) }
  if (json) return printJson(shown)
  if (shown.protections.length + shown.freezes.length > 0) printProtections(shown)
  else if (name === undefined) stderr.write('No tenant on which you have a role is protected or frozen.\n')
  if (name !== undefined && statusOf(all, name).protection === undefined) {
    stderr.write(`You can see no protection of ${escapeLine(name)}. To protect it, add --stages.\n`)
  }
}
