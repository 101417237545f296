import { generateKeyPairSync } from 'node:crypto'
import { open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { stderr, stdout } from 'node:process'
import { Argument, InvalidArgumentError, type Command } from 'commander'
import type { RegisteredRecipient } from '../../../presentation/responses.ts'
import { syncDirectory } from '../../../lib/disk/directory.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isWithin } from '../../../model/names.ts'
import { keyIdOf } from '../../../model/sealed/cipher.ts'
import { isSealed, readEnvelope, recipientNamePattern } from '../../../model/sealed/format.ts'
import type { PrivateKey, PublicKey } from '../../../model/sealed/recipient.ts'
import { callOnce, openStreamCall, RejectedError } from '../../api/call.ts'
import type { Change } from '../../api/change.ts'
import { inheriting, isTopLevel } from '../../api/inheritance.ts'
import { explainOldNode } from '../../api/old-node.ts'
import { tenantPath } from '../../api/paths.ts'
import { readSubtree } from '../../api/subtree.ts'
import { explainPathFailure } from '../../failures/path-failure.ts'
import { addNodeCommand, type NodeOptions } from '../../options/node-options.ts'
import { publicPartOf, readPublicKey } from '../../sealing/key-files.ts'
import { listRecipients } from '../../sealing/recipients.ts'
import { warnAboutValues } from '../../sealing/check-values.ts'
import { printJson } from '../../terminal/print-json.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { shellWord } from '../../../lib/shell-word.ts'

export default function recipients (command: Command): void {
  command
    .description('Lists and changes the public keys for which values are sealed. The recipients of a tenant also apply to its descendants. ' +
      'Changes require the admin role.')
    .addHelpText('afterAll', `
Examples:
  changewell recipients create acme/production billing --private-key-file billing.key
  changewell recipients add acme offline --public-key-file offline.pub
  changewell recipients ls acme/production
  changewell recipients rm acme/production billing`)
  const tenantPurpose = 'Name of the tenant'

  addNodeCommand(command, 'ls', 'List the own and the inherited recipients of a tenant', true).alias('list')
    .argument('<tenant>', tenantPurpose)
    .action(async (tenant: string, { url, json }: NodeOptions) => {
      const list = await listRecipients(url, tenant)
      print({ recipients: list }, list, json)
    })
  addNodeCommand(command, 'create', 'Create a key pair on this machine, and register its public key')
    .argument('<tenant>', tenantPurpose).addArgument(nameArgument())
    .requiredOption('--private-key-file <file>', 'A new file for the private key. No other copy exists.')
    .action(create)
  addNodeCommand(command, 'add', 'Register an existing public key')
    .argument('<tenant>', tenantPurpose).addArgument(nameArgument())
    .requiredOption('--public-key-file <file>', 'A key on the curve P-256, as PEM or as a JSON Web Key. The command sends only the public part of a private key.')
    .action(async (tenant: string, name: string, options: NodeOptions & { publicKeyFile: string }) => {
      await register(tenant, name, await readPublicKey(options.publicKeyFile), options)
    })
  addNodeCommand(command, 'rm', 'Remove a recipient. Its key still opens the existing values.').alias('delete')
    .argument('<tenant>', tenantPurpose).addArgument(nameArgument())
    .action(remove)
}

function nameArgument (): Argument {
  return new Argument('<name>', 'Name of the recipient, such as the service that has the private key').argParser((name) => {
    if (recipientNamePattern.test(name)) return name
    throw new InvalidArgumentError('Write 1 to 64 letters, digits, dots, hyphens or underscores, and start with a letter or a digit.')
  })
}

/** Saves the private key first, so that no value is ever sealed for a lost key. */
async function create (tenant: string, name: string, options: NodeOptions & { privateKeyFile: string }): Promise<void> {
  const path = options.privateKeyFile
  // Fails early if the node or the tenant is missing.
  await listRecipients(options.url, tenant)
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' }) as PrivateKey
  await saveKey(path, `${JSON.stringify({ ...key, kid: await keyIdOf(key) })}\n`)
  await register(tenant, name, publicPartOf(key), options).catch(async (error: Error) => {
    const isRefused = error instanceof RejectedError && error.problem.status! < 500
    if (isRefused) await rm(path)
    else error.message += `\nThe key may be registered, so keep ${path}. To try again, run: changewell recipients add`
    throw error
  })
}

async function saveKey (path: string, content: string): Promise<void> {
  if (path === '-') throw new ExplainedError('--private-key-file needs the name of a new file.', 2)
  try {
    const file = await open(path, 'wx', 0o600)
    await file.writeFile(content).then(() => file.sync()).finally(() => file.close())
    await syncDirectory(dirname(path))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw explainPathFailure(error, path)
    throw new ExplainedError(`${path} already exists. Choose another file. To register the key in it, run: changewell recipients add`)
  }
}

async function register (
  tenant: string, name: string, publicKey: PublicKey, { url, json }: NodeOptions
): Promise<void> {
  const added = await callOnce<RegisteredRecipient>(url, 'PUT', pathOf(tenant, name), { publicKey }).catch(explainOldNode('sealed values'))
  print(added, [added], json)
  const sealed = await readSealed(url, added.tenant, true)
  const shared = sealed.find(({ tenant, data }) => (
    !isWithin(tenant, added.tenant) && readEnvelope(data!.toString())?.keyIds.includes(added.keyId) === false))
  if (shared !== undefined) {
    printWarning(`${tenant} inherits sealed values from ${shared.tenant}. To open them, the recipient must also be registered there, before a reseal.`)
  }
  if (!sealed.some((value) => isWithin(value.tenant, added.tenant))) return
  stderr.write(`A new recipient cannot open the existing values. To change that, run: changewell reseal ${shellWord(tenant)} --unseal FILE\n`)
}

async function remove (tenant: string, name: string, { url, json }: NodeOptions): Promise<void> {
  await callOnce(url, 'DELETE', pathOf(tenant, name)).catch(explainOldNode('sealed values'))
  stdout.write(json ? `${JSON.stringify({ deleted: name })}\n` : `deleted ${name}\n`)
  const sealed = await readSealed(url, tenant)
  if (sealed.length > 0) stderr.write('Its key still opens the values that were sealed for it, also in the history. If the key has leaked, replace these secrets.\n')
  await warnAboutValues(url, sealed)
}

/** Only for hints after a successful change, so it ignores errors. An administrator may lack the read role. */
async function readSealed (url: string, top: string, inherits = false): Promise<Change[]> {
  const sealed: Change[] = []
  try {
    const send = inheriting(await openStreamCall(url), !inherits || isTopLevel(top))
    for await (const { tenant, collection, value } of readSubtree(send, { tenant: top })) {
      if (value === undefined || !isSealed(value.data)) continue
      const { from = tenant, key, data } = value
      sealed.push({ type: 'put', tenant: from, collection: collection!, key, data: Buffer.from(data) })
    }
  } catch {}
  return sealed
}

function pathOf (tenant: string, name: string): string {
  return `${tenantPath(tenant)}/recipients/${name}`
}

function print (body: unknown, list: RegisteredRecipient[], json: true | undefined): void {
  if (json) printJson(body)
  else printRows(['NAME', 'TENANT', 'KEY ID'], list.map(({ name, tenant, keyId }) => [name, tenant, keyId]))
}
