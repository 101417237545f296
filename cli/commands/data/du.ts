import type { Command } from 'commander'
import type { Usage } from '../../../presentation/responses.ts'
import { openCall, type Call } from '../../api/call.ts'
import { addNodeOptions, type NodeOptions } from '../../options/node-options.ts'
import { bytesText, numberText } from '../../../lib/amounts.ts'
import { printJson } from '../../terminal/print-json.ts'
import { table } from '../../terminal/table.ts'

type Counters = NonNullable<Usage['total']>

export default function du (command: Command): void {
  addNodeOptions(command)
    .description('Shows the size of tenants and collections, largest first. The size of a tenant includes its child tenants.')
    .argument('[tenant]', 'Name or id of a tenant (default: all tenants)')
    .option('--json', 'Print JSON, with sizes in bytes')
    .action(show)
    .addHelpText('after', `
Examples:
  changewell du | head
  changewell du acme`)
}

async function show (tenant: string | undefined, { url, json }: NodeOptions): Promise<void> {
  const { total, tenants } = await readAll(await openCall(url), tenant)
  tenants.sort(bySize)
  for (const { collections } of tenants) collections.sort(bySize)
  if (json) return printJson({ total, tenants })
  const places = tenants.flatMap(({ name, collections, ...usage }) => [
    { ...usage, tenant: name, collection: '' },
    ...collections.map(({ name: collection, ...part }) => ({ ...part, tenant: name, collection })),
  ])
  const rows = places.sort(bySize).map((usage) => [...cellsOf(usage), usage.tenant, usage.collection])
  if (total !== undefined) rows.push([...cellsOf(total), 'total', ''])
  process.stdout.write(table([['SIZE', 'VALUES', 'HISTORY', 'KEYS', 'CHANGES', 'TENANT', 'COLLECTION'], ...rows]))
}

/** Reads the usage of a tenant and its child tenants, or of all tenants. */
async function readAll (call: Call, tenant: string | undefined): Promise<Omit<Usage, 'next'>> {
  const query = new URLSearchParams(tenant === undefined ? {} : { tenant })
  const tenants: Usage['tenants'] = []
  for (;;) {
    const { total, tenants: found, next } = (await call<Usage>('GET', `/usage?${query}`)).body
    for (const one of found) tenants.push(one)
    if (next === null) return { ...(total === undefined ? {} : { total }), tenants }
    query.set('after', next)
  }
}

function sizeOf ({ bytes, historyBytes }: Counters): number {
  return bytes + historyBytes
}

function bySize (a: Counters, b: Counters): number {
  return sizeOf(b) - sizeOf(a)
}

function cellsOf (usage: Counters): string[] {
  const { bytes, historyBytes, keys, historyChanges } = usage
  return [...[sizeOf(usage), bytes, historyBytes].map(bytesText), numberText(keys), numberText(historyChanges)]
}
