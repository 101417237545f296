import { hash } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'

/**
 * Returns an instance name that stays the same after a restart of the command, so the list of consumers keeps no entry
 * for the previous process. Two containers get different names, even with the same host name and path.
 */
export function stableInstance (path: string): string {
  const label = `${hostname()}:${path}`
  const visible = [...label.replace(/\p{Cc}/gu, '?')].slice(0, 119).join('')
  return `${visible}:${hash('sha256', `${containerId()} ${label}`).slice(0, 8)}`
}

/** The number of a namespace is unique only on one running kernel. Empty on systems without `/proc`. */
function containerId (): string {
  try {
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8')} ${readlinkSync('/proc/self/ns/pid')}`
  } catch {
    return ''
  }
}
