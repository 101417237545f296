import { stdout } from 'node:process'
import type { Command } from 'commander'
import { printRows } from '../../terminal/print-rows.ts'
import { openCall } from '../../api/call.ts'
import { addNodeOptions } from '../../options/node-options.ts'

interface Caller {
  identity: string | null
  read: string[]
  write: string[]
  admin: boolean
  metrics: boolean
}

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

async function run ({ url, json }: { url: string, json?: true }): Promise<void> {
  const { body } = await (await openCall(url))('GET', '/whoami')
  if (json) {
    stdout.write(`${JSON.stringify(body)}\n`)
    return
  }
  const { identity, read, write, admin, metrics } = body as Caller
  printRows(null, [
    ['identity', identity ?? 'anonymous'],
    ['read', read.join(', ') || 'no'],
    ['write', write.join(', ') || 'no'],
    ['admin', admin ? 'yes' : 'no'],
    ['metrics', metrics ? 'yes' : 'no'],
  ])
}
