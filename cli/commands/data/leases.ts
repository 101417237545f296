import { stdout } from 'node:process'
import type { Command } from 'commander'
import type { Lease, LeasePage, RevokedLease } from '../../../presentation/responses.ts'
import { explainOldNode } from '../../api/old-node.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { shownAuthor } from '../../terminal/shown-author.ts'
import { count, shortList } from '../../../lib/amounts.ts'
import { durationText } from '../../terminal/time.ts'
import { nameOf } from '../../api/item.ts'
import { callOnce } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { durationOption } from '../../options/duration.ts'
import { parseLeaseId } from '../../options/arguments.ts'

export default function leases (command: Command): void {
  command
    .description('Lists, grants, renews and revokes leases. The keys of a lease are deleted together when it ends.')
    .addHelpText('afterAll', `
Examples:
  changewell leases
  lease=$(changewell leases grant --ttl 1m --description 'web-1')
  changewell put acme/presence web-1 '{"port":8080}' --lease "$lease"
  changewell leases renew "$lease"
  changewell leases revoke "$lease"`)

  addNodeCommand(command, 'list', 'List your leases with their time left and their keys. An administrator sees all leases.', true)
    .action(list)
  addNodeCommand(command, 'show', 'List all keys of a lease').argument('<id>', 'Id of the lease', parseLeaseId)
    .action(async (id: string, { url, json }: NodeOptions) => {
      const lease = await request<Lease>(url, 'GET', pathOf(id))
      if (json) printJson(lease)
      else printRows(['TENANT', 'COLLECTION', 'KEY'], lease.keys.map(({ tenant, collection, key }) => [tenant, collection, key]))
    })
  addNodeCommand(command, 'grant', 'Create a lease, and print its id')
    .addOption(durationOption('--ttl <duration>', 'The lease ends after this time without a renewal').makeOptionMandatory())
    .option('--description <text>', 'Tells other people what the lease is for')
    .action(async ({ url, json, ttl, description }: NodeOptions & { ttl: number, description?: string }) => {
      const lease = await request<Lease>(url, 'POST', '/leases', { ttlSeconds: ttl, description })
      if (json) printJson(lease)
      else stdout.write(`${lease.id}\n`)
    })
  addNodeCommand(command, 'renew', 'Give a lease its full time again, once').argument('<id>', 'Id of the lease', parseLeaseId)
    .action(async (id: string, { url, json }: NodeOptions) => {
      const lease = await request<Lease>(url, 'POST', `${pathOf(id)}/renew`)
      if (json) printJson(lease)
      else stdout.write(`renewed ${lease.id} for ${durationText(lease.ttlSeconds)}\n`)
    })
  addNodeCommand(command, 'revoke', 'End a lease, and delete its keys').argument('<id>', 'Id of the lease', parseLeaseId)
    .action(async (id: string, { url, json }: NodeOptions) => {
      const result = await request<RevokedLease>(url, 'DELETE', pathOf(id))
      if (json) printJson(result)
      else stdout.write(`revoked ${id}, deleted ${count(result.deleted, 'key')}\n`)
    })
}

async function list ({ url, json }: NodeOptions): Promise<void> {
  const all: Lease[] = []
  for (let query: string | null = ''; query !== null;) {
    const page: LeasePage = await request(url, 'GET', `/leases${query}`)
    all.push(...page.leases)
    query = typeof page.next === 'string' ? `?after=${page.next}` : null
  }
  if (json) return printJson({ leases: all })
  printRows(['ID', 'HOLDER', 'LEFT', 'TTL', 'DESCRIPTION', 'KEYS'], all.map((lease) => [
    lease.id, shownAuthor(lease.holder, lease) ?? '', durationText(Math.floor(lease.secondsLeft)),
    durationText(lease.ttlSeconds), lease.description ?? '', keysText(lease),
  ]))
}

function keysText ({ keys, keyCount }: Lease): string {
  return shortList(keys.map(({ tenant, collection, key }) => nameOf(tenant, collection, key)), keyCount)
}

async function request<Body> (url: string, method: 'GET' | 'POST' | 'DELETE', path: string, body?: object): Promise<Body> {
  return await callOnce<Body>(url, method, path, body).catch(explainOldNode('leases'))
}

function pathOf (id: string): string {
  return `/leases/${id}`
}
