import { stdout } from 'node:process'
import type { Command } from 'commander'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { statusOf, type Unfrozen } from '../../../presentation/protection.ts'
import { tenantPath } from '../../api/paths.ts'
import { callProtection, listProtections, tenantNameOf } from '../../api/protections.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { freezeText } from '../../terminal/protection-text.ts'
import { shellWord } from '../../../lib/shell-word.ts'

export default function unfreeze (command: Command): void {
  addNodeOptions(command)
    .description('Ends the freeze of a tenant. The rollouts that it has paused continue. Exits with code 1 if an ancestor is still frozen. ' +
      'Requires the role write or approve.')
    .argument('<tenant>', 'Name or id of the tenant')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell unfreeze acme/production`)
}

async function run (reference: string, { url, json }: NodeOptions): Promise<void> {
  const tenant = await tenantNameOf(url, reference)
  const result = await callProtection<Unfrozen>(url, 'DELETE', `${tenantPath(reference)}/freeze`)
  const { wasFrozen, remaining } = result
  if (json) printJson(result)
  else stdout.write(`${escapeLine(tenant)} ${wasFrozen ? 'no longer has a' : 'had no'} freeze of its own.\n`)
  for (const freeze of statusOf(await listProtections(url), tenant).below.freezes) printWarning(freezeText(freeze))
  if (remaining.length === 0) return
  const lines = remaining.map((freeze) => `${freezeText(freeze)}\nTo end this freeze, run: changewell unfreeze ${shellWord(freeze.tenant)}`)
  throw new ExplainedError(`writes are still refused, because ${lines.join('\n')}`)
}
