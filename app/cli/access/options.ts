import { InvalidArgumentError, Option, type Command } from 'commander'
import type { Grant } from '../../../model/access.ts'

export interface Options {
  url: string
  json?: true
}

const unitSeconds: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400 }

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
  return { read, write, admin, metrics }
}

export function rightsText ({ read, write, admin, metrics }: Grant): string {
  const roles = [
    read.length > 0 && `read ${read.join(', ')}`, write.length > 0 && `write ${write.join(', ')}`, admin && 'admin', metrics && 'metrics',
  ]
  return roles.filter(Boolean).join('; ') || 'none'
}

/** An option with a value such as `90d`. The command gets it in seconds. */
export function durationOption (flags: string, description: string, [secondsMin, daysMax]: [number, number]): Option {
  return new Option(flags, description).argParser((text) => {
    const [, number = NaN, unit = ''] = /^(\d+)([smhd])$/.exec(text === '0' ? '0s' : text) ?? []
    const seconds = Number(number) * unitSeconds[unit]!
    if (seconds >= secondsMin && seconds <= daysMax * unitSeconds.d!) return seconds
    throw new InvalidArgumentError(`Write a duration from ${secondsMin}s to ${daysMax}d, such as 30m, 12h or 90d.`)
  })
}
