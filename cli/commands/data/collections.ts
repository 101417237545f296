import { stdout } from 'node:process'
import { json as jsonOf } from 'node:stream/consumers'
import type { Command } from 'commander'
import type { Collection, Key, KeyPage, Usage, WrittenKey } from '../../../presentation/responses.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { validateMessage } from '../../../model/names.ts'
import { count } from '../../../lib/amounts.ts'
import { checkedKeysMax, describeLostKeys } from '../../../presentation/lost-keys.ts'
import { explainOldNode } from '../../api/old-node.ts'
import { confirm } from '../../terminal/confirm.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRevision } from '../../terminal/print-revision.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Target } from '../../api/target.ts'
import { inheriting, ownOption } from '../../api/inheritance.ts'
import { warnIfTenant } from '../../api/subtree.ts'
import { readJson, readList } from '../../api/raw-json.ts'
import { describeReach, readReach, withoutRings } from '../../api/reach.ts'
import { collectionArgument, messageOption } from '../../options/arguments.ts'
import { callOnce, isRejection, nullIfRefused, openCall, openStreamCall } from '../../api/call.ts'
import { warnAboutValues } from '../../sealing/check-values.ts'
import { addNodeCommand } from '../../options/node-options.ts'
import { collectionPath, tenantPath } from '../../api/paths.ts'
import type { Change } from '../../api/change.ts'
import { isSubmission, type SubmitOptions } from '../../api/post-write.ts'
import { printStaging } from '../../terminal/staging.ts'
import { addEmergencyOption } from '../../options/emergency.ts'
import { createWithParents, parentsOption } from '../../writes/create-with-parents.ts'
import { submitDeletion } from '../../writes/staged-deletion.ts'
import { sendWrite } from '../../writes/send-write.ts'
import { addSubmitOptions } from '../../writes/write-options.ts'
import type { Outcome, WriteMode } from '../../api/write-plan.ts'
import { ChangeSender } from '../../writes/change-sender.ts'

interface Options extends SubmitOptions {
  url: string
  own?: true
  message?: string
  dryRun?: true
  json?: true
}

export default function collections (command: Command): void {
  command
    .usage('<tenant> [options]')
    .description('Lists and changes the collections of a tenant.')
    .addHelpText('afterAll', `
Examples:
  changewell collections acme/web
  changewell collections create acme/web/config --parents
  changewell collections share acme/config
  changewell collections unshare acme/config --stages 5%:10m
  changewell collections delete acme/web/config --yes`)

  addNodeCommand(command, 'list', 'List the own and the inherited collections of a tenant', true).argument('<tenant>', 'Name or id of the tenant')
    .addOption(ownOption())
    .action(list)
  addEmergencyOption(addNodeCommand(command, 'create', 'Create a collection')).addArgument(collectionArgument())
    .addOption(parentsOption())
    .action(create)
  addSubmitOptions(addNodeCommand(command, 'share', 'Let all descendants of the tenant read and inherit the keys of a collection'))
    .addArgument(collectionArgument()).addOption(messageOption())
    .option('-n, --dry-run', 'Only check that the cluster would accept the change')
    .action(async (target: Target, options: Options) => {
      await warnAboutValues(options.url, [sharingChange(true, target)], [target])
      await setSharing(true, target, options)
    })
  addSubmitOptions(addNodeCommand(command, 'unshare', 'Stop sharing a collection. Prints the keys that the descendants lose.'))
    .addArgument(collectionArgument()).addOption(messageOption())
    .option('-n, --dry-run', 'Only print the tenants that would lose each key')
    .action((target: Target, options: Options) => setSharing(false, target, options))
  addSubmitOptions(addNodeCommand(command, 'delete', 'Delete a collection with all its keys'))
    .addArgument(collectionArgument())
    .option('--yes', 'Do not ask for confirmation')
    .action(remove)
}

async function list (tenant: string, { url, own, json }: Options): Promise<void> {
  const all: Collection[] = []
  const send = inheriting(await openStreamCall(url), own)
  for await (const found of readList<Collection>(send, `${tenantPath(tenant)}/collections`)) all.push(found)
  if (json) printJson({ collections: all })
  else if (stdout.isTTY) printTable(all)
  else for (const { name } of all) stdout.write(`${name}\n`)
}

function printTable (all: Collection[]): void {
  const rows = all.map(({ name, id, shared, from }) => [name, id, from !== undefined ? `inherited from ${from}` : shared ? 'shared' : ''])
  const columns = rows.some(([,, sharing]) => sharing !== '') ? 3 : 2
  printRows(['COLLECTION', 'ID', 'SHARING'].slice(0, columns), rows.map((row) => row.slice(0, columns)))
}

async function create (target: Target, options: Options & { parents?: true }): Promise<void> {
  const { url, json, parents } = options
  const { tenant, collection: name } = target
  await warnIfTenant(await openCall(url), target)
  await sendWrite({
    write: async () => {
      const written = parents ? await createWithParents(url, { type: 'collection-create', ...target }) : null
      if (written === null) printRevision(await callOnce<Collection>(url, 'POST', `${tenantPath(tenant)}/collections`, { name }), json)
      else printRevision(json ? await callOnce<Collection>(url, 'GET', collectionPath(target)) : written, json)
      return { type: 'done' }
    },
  }, options)
}

async function setSharing (shared: boolean, target: Target, options: Options): Promise<void> {
  const { url, message, dryRun } = options
  // The node checks the message of a dry run, which is not in a header.
  const fault = message === undefined || dryRun ? null : validateMessage(message)
  if (fault !== null) throw new ExplainedError(`--message ${fault}`, 2)
  const losses = shared || dryRun ? [] : await readLosses(target, url)
  await sendWrite({
    preview: (mode) => shared ? previewShare(target, options, mode) : previewUnshare(target, options, mode),
    write: () => writeSharing(shared, target, options),
    submit: (mode) => new ChangeSender(options).submit([sharingChange(shared, target)], mode),
  }, options)
  for (const sentence of losses) printWarning(sentence)
}

async function writeSharing (shared: boolean, target: Target, { url, message, json }: Options): Promise<Outcome> {
  // Node.js sends headers as Latin-1, and the node reads their bytes as UTF-8.
  const headers = message === undefined ? {} : { 'changewell-message': Buffer.from(message).toString('latin1') }
  const send = await openStreamCall(url)
  const { body } = await send(shared ? 'PUT' : 'DELETE', `${collectionPath(target)}/sharing`, headers).catch(explainOldNode('shared collections'))
  printRevision(await jsonOf(body) as WrittenKey, json)
  return { type: 'done' }
}

function sharingChange (shared: boolean, target: Target): Change {
  return { type: 'collection-update', ...target, shared }
}

async function previewShare (target: Target, options: Options, mode: WriteMode): Promise<void> {
  const checked = await new ChangeSender(options).post([sharingChange(true, target)], mode).catch(explainOldNode('dry runs'))
  if (options.json) printJson(checked)
  else stdout.write('Nothing was written.\n')
  printStaging(checked)
}

/** Returns no sentences if the caller cannot read the collection. */
async function readLosses (target: Target, url: string): Promise<string[]> {
  const path = `${collectionPath(target)}/keys?values=false&limit=${checkedKeysMax}`
  const page = await readJson<KeyPage>(await openStreamCall(url), path).catch(nullIfRefused)
  if (page === null) return []
  const { keys, omitted } = withoutRings(await readReach(url, page.keys.map(({ key }) => ({ ...target, key }))))
  return keys.length === 0 ? [] : describeLostKeys(keys, page.next !== null || omitted > 0)
}

async function previewUnshare (target: Target, options: Options, mode: WriteMode): Promise<void> {
  const { url, json } = options
  const checked = await new ChangeSender(options).post([sharingChange(false, target)], mode).catch((error: unknown) => {
    // Nodes of earlier releases cannot check this change, but they can list the keys.
    if (isSubmission(mode) || isRejection(error, 'STAGES_REQUIRED', 'TENANT_FROZEN')) throw error
    return nullIfRefused(error)
  })
  const keys: Array<Target & { key: string }> = []
  const listed = readList<Key>(await openStreamCall(url), `${collectionPath(target)}/keys`)
  for await (const { key } of listed) keys.push({ ...target, key })
  const reach = withoutRings(await readReach(url, keys))
  stdout.write(json ? `${JSON.stringify({ reach: reach.keys })}\n` : `${describeReach(reach)}Nothing was written.\n`)
  printStaging(checked)
}

async function remove (target: Target, options: Options & { yes?: true }): Promise<void> {
  const { tenant, collection } = target
  // A caller can have the right to delete without the right to read.
  const send = inheriting(await openStreamCall(options.url))
  const { shared, from } = await readJson<Partial<Collection>>(send, collectionPath(target))
    .catch((): Partial<Collection> => ({}))
  if (from !== undefined) throw new ExplainedError(`${tenant} only inherits the collection ${collection} from ${from}, and cannot delete it.`)
  await sendWrite({
    write: () => deleteAtOnce(target, shared === true, options),
    submit: (mode) => submitDeletion(target, options, mode),
  }, options)
}

async function deleteAtOnce (target: Target, shared: boolean, options: Options & { yes?: true }): Promise<Outcome> {
  const { url, json, yes } = options
  const { tenant, collection } = target
  const call = await openCall(url)
  if (!yes) {
    const { tenants } = (await call<Usage>('GET', `/usage?tenant=${encodeURIComponent(tenant)}&limit=1`)).body
    const keys = tenants[0]!.collections.find(({ name }) => name === collection)?.keys ?? 0
    await confirm(`Delete the ${shared ? 'shared ' : ''}collection ${tenant}/${collection} with ${count(keys, 'key')}?`, 'the deletion')
  }
  printRevision((await call<WrittenKey>('DELETE', `${collectionPath(target)}?recursive=true`)).body, json)
  return { type: 'done' }
}
