import { stdout } from 'node:process'
import type { Command } from 'commander'
import { auditRecordsMax } from '../../../model/access.ts'
import type { AuditPage } from '../../../presentation/responses.ts'
import { integerOption } from '../../options/arguments.ts'
import { openCall } from '../../api/call.ts'
import { momentOption } from '../../options/moment.ts'
import { addNodeOptions } from '../../options/node-options.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { timeText } from '../../terminal/time.ts'
import { auditChanges, type PeriodOptions } from './audit-changes.ts'

type Options = PeriodOptions & { limit: number }

const pageRecordsMax = 1000

export default function audit (command: Command): void {
  addNodeOptions(command)
    .description('Shows who has changed tokens, rules, issuers, settings, hooks, members, protections and freezes, newest first. Requires the role audit. ' +
      'With a tenant, shows all changes to its data instead, and labels commits, emergencies, skipped stages and changes without approval. This requires the role read.')
    .argument('[tenant]', 'A tenant with its child tenants and the values that it inherits, such as acme/production')
    .addOption(momentOption('--since <time>', 'With a tenant, list the changes after this revision or time'))
    .addOption(momentOption('--until <time>', 'With a tenant, list the changes up to this revision or time'))
    .addOption(integerOption('--limit <number>', 1, auditRecordsMax, 'Without a tenant, the maximum number of records').default(50))
    .option('--json', 'Print one line of JSON for each record or change')
    .action(run)
    .addHelpText('after', `
Examples:
  changewell audit
  changewell audit --limit 100000 --json
  changewell audit acme/production --since "30 days ago"`)
}

async function run (tenant: string | undefined, options: Options, command: Command): Promise<void> {
  if (tenant === undefined) {
    if (options.since ?? options.until) command.error('--since and --until need a tenant.')
    return printRecords(options)
  }
  if (command.getOptionValueSource('limit') === 'cli') command.error('the list for a tenant has no --limit. Set --since instead.')
  await auditChanges(tenant, options)
}

async function printRecords ({ url, json, limit }: Options): Promise<void> {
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
