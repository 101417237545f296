import { stdout } from 'node:process'
import type { Command } from 'commander'
import { auditRecordsMax } from '../../../../model/access.ts'
import type { AuditPage } from '../../../../model/api/responses.ts'
import { integerOption } from '../../options/arguments.ts'
import { openCall } from '../../api/call.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { timeText } from '../../terminal/time.ts'

const pageRecordsMax = 1000

export default function audit (command: Command): void {
  addNodeOptions(command)
    .description('Shows who has changed tokens, rules, issuers, settings, hooks and members, newest first. Requires the admin role.')
    .addOption(integerOption('--limit <number>', 1, auditRecordsMax, 'Maximum number of records').default(50))
    .option('--json', 'Print one line of JSON for each record')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell audit
  changewell audit --limit 100000 --json`)
}

async function run ({ url, json, limit }: NodeOptions & { limit: number }): Promise<void> {
  const call = await openCall(url)
  const records: AuditPage['records'] = []
  for (let before: number | null = Number.MAX_SAFE_INTEGER; before !== null && records.length < limit;) {
    const page: AuditPage = (await call<AuditPage>('GET', `/audit?before=${before}&limit=${Math.min(pageRecordsMax, limit - records.length)}`)).body
    records.push(...page.records)
    before = page.next
  }
  if (json) {
    stdout.write(records.map((record) => `${JSON.stringify(record)}\n`).join(''))
    return
  }
  printRows(['TIME', 'IDENTITY', 'ACTION', 'TARGET', 'DETAILS'], records.map(({ timestamp, identity, action, target, details }) => (
    [timeText(timestamp), identity ?? '-', action, target, JSON.stringify(details)])))
}
