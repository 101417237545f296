import { Option, type Command } from 'commander'
import { clusterRoles, tenantRoles, type Grant } from '../../../model/access.ts'
import type { Rule } from '../../../presentation/responses.ts'
import { printWarning } from '../../terminal/print-warning.ts'

/** Adds the options for a set of rights. */
export function addRightsOptions (command: Command): Command {
  const tenants = (role: string): Option => (
    new Option(`--${role} <tenant>`, `Grant the ${role} role on a tenant, a pattern such as '*/staging', or '*'. Can be repeated.`)
      .argParser((name, names: string[] = []) => [...names, name]))
  for (const role of tenantRoles) command.addOption(tenants(role))
  for (const role of clusterRoles) command.option(`--${role}`, `Grant the ${role} role`)
  return command
}

/** Returns the rights in the options of a command. Ends the command if there are none. */
export function rightsOf (command: Command): Grant {
  const options = command.opts<Partial<Grant>>()
  const names = tenantRoles.flatMap((role) => options[role] ?? [])
  if (names.length === 0 && !clusterRoles.some((role) => options[role])) {
    command.error('set at least one of --read, --write, --propose, --approve, --admin, --metrics and --audit')
  }
  for (const name of names.filter((each) => each.includes(','))) {
    printWarning(`${JSON.stringify(name)} is the name of one tenant. For several tenants, repeat the option.`)
  }
  const { read = [], write = [], propose, approve, admin = false, metrics = false, audit } = options
  // Nodes of earlier releases reject the last three roles, even if they are empty.
  return { read, write, admin, metrics, ...propose && { propose }, ...approve && { approve }, ...audit && { audit } }
}

/** Prints the warnings in the response to a grant. */
export function printGrantWarnings ({ warnings = [] }: Pick<Rule, 'warnings'>): void {
  for (const warning of warnings) printWarning(warning)
}

export function rightsText (grant: Grant): string {
  const roles = [
    ...tenantRoles.filter((role) => grant[role]?.length).map((role) => `${role} ${grant[role]!.join(', ')}`),
    ...clusterRoles.filter((role) => grant[role]),
  ]
  return roles.join('; ') || 'none'
}
