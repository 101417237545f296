import { Option } from 'commander'
import type { RecipientList, RegisteredRecipient } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { keyIdOf } from '../../model/sealed/cipher.ts'
import type { Envelope } from '../../model/sealed/format.ts'
import type { Recipient } from '../../model/sealed/recipient.ts'
import { callOnce } from '../api/call.ts'
import { explainOldNode } from '../api/old-node.ts'
import { tenantPath } from '../api/paths.ts'
import { unlessMissing } from '../api/subtree.ts'
import { shellWord } from '../../lib/shell-word.ts'
import { readRecipientsFile } from './key-files.ts'

export interface RecipientOptions {
  url: string
  /** The paths of files with public keys. */
  recipients?: string[]
}

export function recipientsOption (): Option {
  return new Option('--recipients <file>', 'Seal for the keys in this file instead of those that the cluster names: ' +
    'a public key, or the output of `recipients ls --json`. Can be repeated.')
    .argParser((path, paths: string[] = []) => [...paths, path])
}

/** Returns the own and the inherited recipients of a tenant. */
export async function listRecipients (url: string, tenant: string): Promise<RegisteredRecipient[]> {
  const list = await callOnce<RecipientList>(url, 'GET', `${tenantPath(tenant)}/recipients`).catch(explainOldNode('sealed values'))
  return list.recipients
}

/** Like `listRecipients`. A tenant that a write creates gets the recipients of its parent. */
export async function futureRecipients (url: string, tenant: string): Promise<RegisteredRecipient[]> {
  const recipients = await unlessMissing(listRecipients(url, tenant))
  if (recipients !== null) return recipients
  return tenant.includes('/') ? await futureRecipients(url, tenant.slice(0, tenant.lastIndexOf('/'))) : []
}

/**
 * Returns the recipients of new values.
 *
 * @throws ExplainedError if there are none
 */
export async function recipientsFor (tenant: string, options: RecipientOptions): Promise<Recipient[]> {
  const { url, recipients: paths } = options
  const recipients = paths === undefined
    ? await futureRecipients(url, tenant)
    : (await Promise.all(paths.map(readRecipientsFile))).flat()
  if (recipients.length > 0) return recipients
  throw new ExplainedError(`the tenant ${tenant} has no recipients, so no key could open the value. Nothing was written. ` +
    `An administrator adds one with: changewell recipients create ${shellWord(tenant)} NAME --private-key-file FILE`)
}

/** Returns true if exactly these recipients can open a value. */
export async function hasRecipients ({ keyIds }: Envelope, recipients: readonly Recipient[]): Promise<boolean> {
  const wanted = new Set(await Promise.all(recipients.map(({ publicKey }) => keyIdOf(publicKey))))
  return new Set(keyIds).size === wanted.size && keyIds.every((keyId) => wanted.has(keyId))
}
