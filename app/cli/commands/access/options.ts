import { Option, type Command } from 'commander'
import type { Grant } from '../../../../model/access.ts'
import type { Rule } from '../../../../model/api/responses.ts'
import { printWarning } from '../../terminal/print-warning.ts'

/** Adds the options for a set of rights. */
export function addRightsOptions (command: Command): Command {
  const tenants = (role: string): Option => (
    new Option(`--${role} <tenant>`, `Grant the ${role} role on a tenant, a pattern such as '*/staging', or '*'. Repeat the option for several.`)
      .argParser((name, names: string[] = []) => [...names, name]))
  return command.addOption(tenants('read')).addOption(tenants('write'))
    .option('--admin', 'Grant the admin role')
    .option('--metrics', 'Grant the metrics role')
}

/** Returns the rights in the options of a command. Ends the command if there are none. */
export function rightsOf (command: Command): Grant {
  const { read = [], write = [], admin = false, metrics = false } = command.opts<Partial<Grant>>()
  if (read.length + write.length === 0 && !admin && !metrics) command.error('set at least one of --read, --write, --admin and --metrics')
  for (const name of [...read, ...write].filter((each) => each.includes(','))) {
    printWarning(`${JSON.stringify(name)} is the name of one tenant. For several tenants, repeat the option.`)
  }
  return { read, write, admin, metrics }
}

/** Prints the warnings in the response to a grant. */
export function printGrantWarnings ({ warnings = [] }: Pick<Rule, 'warnings'>): void {
  for (const warning of warnings) printWarning(warning)
}

export function rightsText ({ read, write, admin, metrics }: Grant): string {
  const roles = [
    read.length > 0 && `read ${read.join(', ')}`, write.length > 0 && `write ${write.join(', ')}`, admin && 'admin', metrics && 'metrics',
  ]
  return roles.filter(Boolean).join('; ') || 'none'
}
