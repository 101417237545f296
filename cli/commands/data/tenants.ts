import { stdout } from 'node:process'
import type { Command } from 'commander'
import { count } from '../../../lib/amounts.ts'
import type { Tenant, Usage, WrittenKey } from '../../../presentation/responses.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRevision } from '../../terminal/print-revision.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { readList } from '../../api/raw-json.ts'
import { callOnce, openCall, openStreamCall } from '../../api/call.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { explainMissingRings } from '../../api/old-node.ts'
import { tenantPath } from '../../api/paths.ts'
import type { SubmitOptions } from '../../api/post-write.ts'
import { addEmergencyOption } from '../../options/emergency.ts'
import { createWithParents, parentsOption } from '../../writes/create-with-parents.ts'
import { submitDeletion } from '../../writes/staged-deletion.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions } from '../../writes/write-options.ts'
import type { Outcome } from '../../api/write-plan.ts'

export default function tenants (command: Command): void {
  command
    .usage('[parent] [options]')
    .description('Lists and changes tenants.')
    .addHelpText('afterAll', `
Examples:
  changewell tenants
  changewell tenants acme
  changewell tenants create acme/production/web --parents
  changewell tenants rename acme/web acme/website
  changewell tenants delete acme/website --yes`)

  addNodeCommand(command, 'list', 'List tenants', true).argument('[parent]', 'List only the tenants below this tenant').action(list)
  addEmergencyOption(addNodeCommand(command, 'create', 'Create a tenant'))
    .argument('<name>', 'Name, such as acme/web. Without --parents, the parent must exist.')
    .addOption(parentsOption())
    .option('--ring', 'Create a ring: it inherits everything that its parent sees, also collections that are not shared. ' +
      'A stage can name it instead of a percentage. In a health check, {ring} is then the last segment of its name, and {tenant} its full name.')
    .action(create)
  addEmergencyOption(addNodeCommand(command, 'rename', 'Rename a tenant. Its child tenants are renamed too.'))
    .argument('<name>', 'Current name').argument('<new-name>', 'New name with the same parent, such as acme/website')
    .action(rename)
  addSubmitOptions(addNodeCommand(command, 'delete', 'Delete a tenant with all its child tenants, collections and keys'))
    .argument('<name>', 'Name of the tenant')
    .option('--yes', 'Do not ask for confirmation')
    .action(remove)
}

async function list (parent: string | undefined, { url, json }: NodeOptions): Promise<void> {
  const all: Tenant[] = []
  const send = await openStreamCall(url)
  for await (const tenant of readList<Tenant>(send, '/tenants', parent === undefined ? {} : { parent })) all.push(tenant)
  if (json) printJson({ tenants: all })
  else if (stdout.isTTY) printRows(['TENANT', 'ID'], all.map(({ name, id, ring }) => [ring ? `${name} (ring)` : name, id]))
  else for (const { name } of all) stdout.write(`${name}\n`)
}

async function create (name: string, options: NodeOptions & { ring?: true, parents?: true }): Promise<void> {
  const { url, json, ring, parents } = options
  await sendWrite({
    write: async () => {
      const written = parents ? await createWithParents(url, { type: 'tenant-create', tenant: name, ring }) : null
      if (written === null) printRevision(await callOnce<Tenant>(url, 'POST', '/tenants', { name, ring }).catch(explainMissingRings), json)
      else printRevision(json ? await callOnce<Tenant>(url, 'GET', tenantPath(name)) : written, json)
      return { type: 'done' }
    },
  }, options)
}

async function rename (name: string, newName: string, options: NodeOptions): Promise<void> {
  await sendWrite({
    write: async () => {
      printRevision(await callOnce<Tenant>(options.url, 'PUT', tenantPath(name), { name: newName }), options.json)
      return { type: 'done' }
    },
  }, options)
}

async function remove (name: string, options: NodeOptions & SubmitOptions & { yes?: true }): Promise<void> {
  await sendWrite({
    write: () => deleteAtOnce(name, options),
    submit: (mode) => submitDeletion({ tenant: name }, options, mode),
  }, options)
}

async function deleteAtOnce (name: string, { url, json, yes }: NodeOptions & { yes?: true }): Promise<Outcome> {
  const call = await openCall(url)
  if (!yes) {
    const { total, tenants } = (await call<Usage>('GET', `/usage?tenant=${encodeURIComponent(name)}`)).body
    const content = `${count(tenants.length - 1, 'child tenant')} and ${count(total!.keys, 'key')}`
    await confirm(`Delete the tenant ${name} with ${content}?`, 'the deletion')
  }
  printRevision((await call<WrittenKey>('DELETE', `${tenantPath(name)}?recursive=true`)).body, json)
  return { type: 'done' }
}
