import { stdout } from 'node:process'
import type { Command } from 'commander'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { statusOf } from '../../../presentation/protection.ts'
import { tenantPath } from '../../api/paths.ts'
import { callProtection, listProtections, tenantNameOf } from '../../api/protections.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { freezeText, protectionText } from '../../terminal/protection-text.ts'
import { shellWord } from '../../../lib/shell-word.ts'

export default function unprotect (command: Command): void {
  addNodeOptions(command)
    .description('Removes the protection of a tenant. If an ancestor is protected, its stages then apply, and the command exits with code 1. ' +
      'Requires the role admin.')
    .argument('<tenant>', 'Name or id of the tenant')
    .option('--json', 'Print JSON')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell unprotect acme/production`)
}

async function run (reference: string, { url, json }: NodeOptions): Promise<void> {
  const path = tenantPath(reference)
  const { wasProtected } = await callProtection<{ wasProtected: boolean }>(url, 'DELETE', `${path}/protection`)
  const tenant = await tenantNameOf(url, reference)
  const { protection, freezes, below } = statusOf(await listProtections(url), tenant)
  if (json) printJson({ wasProtected, remaining: protection === undefined ? [] : [protection] })
  else stdout.write(`${escapeLine(tenant)} ${wasProtected ? 'no longer has a' : 'had no'} protection of its own.\n`)
  for (const text of [...below.protections.map(protectionText), ...freezes.map(freezeText)]) printWarning(text)
  if (protection === undefined) return
  throw new ExplainedError(`writes still need stages, because ${protectionText(protection)}\n` +
    `To lift this protection, run: changewell protect ${shellWord(tenant)} --stages none`)
}
