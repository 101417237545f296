/* Collects the facts for the rules in model/sealed/faults.ts. Every command that writes values uses this check. */
import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { openingKeyIds, recipientFaultOf, valueFaultOf, type TenantRecipient } from '../../model/sealed/faults.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { describeFindings, type Finding } from '../../presentation/value-faults.ts'
import { openStreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import type { SubtreeName } from '../api/subtree.ts'
import { readReach } from '../api/reach.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { futureRecipients } from './recipients.ts'
import { SealedState, type Arrival } from './sealed-state.ts'

type Changes = Iterable<Change> | AsyncIterable<Change>

/** Files with these faults are mistakes, and an undo would not remove a secret from the history. */
const refused: Array<Finding['type']> = ['private-key', 'opened', 'quoted']

/**
 * Finds the mistakes with secrets in a write.
 *
 * @param subtrees contain the changes. Without them, the check ignores the stored values and the descendants.
 */
export async function checkValues (url: string, changes: Changes, subtrees: SubtreeName[] = []): Promise<Finding[]> {
  const send = await openStreamCall(url)
  const state = new SealedState()
  for (const subtree of subtrees) await state.read(send, subtree)
  const findings: Finding[] = []
  const spreading: Change[] = []
  for await (const change of changes) {
    state.write(change)
    const { tenant, collection = '', key, data, shared } = change
    if (shared === true || (data !== undefined && isSealed(data))) spreading.push(change)
    if (key === undefined || data === undefined) continue
    const replaced = state.find(tenant, collection, key, 'before')
    const type = valueFaultOf({ collection, key }, data.toString(), replaced?.json)
    const isOverride = type === 'opened' && replaced!.tenant !== tenant
    if (type !== null) findings.push({ type, tenant, collection, key, ...isOverride && { detail: `inherited from ${replaced!.tenant}` } })
  }
  // The snapshot of a collection lacks the descendants, and that of their tenant can be large.
  const collections = subtrees.filter(({ collection }) => collection !== undefined)
  if (collections.length > 0 && await hasHeirs(url, spreading)) {
    for (const subtree of collections) await state.readTenants(send, subtree)
  }
  return [...findings, ...await checkRecipients(url, state)]
}

/** Prints the result of `checkValues`. */
export async function warnAboutValues (url: string, changes: Changes, subtrees?: SubtreeName[]): Promise<void> {
  printFindings(await checkValues(url, changes, subtrees))
}

/** Only a terminal gets the guess that a value is a secret. */
export function printFindings (findings: Finding[]): void {
  const shown = findings.filter(({ type }) => type !== 'plain' || stderr.isTTY)
  for (const text of describeFindings(shown)) printWarning(text)
}

/**
 * For commands that read files.
 *
 * @param refusesOverrides also refuses plain text over an inherited secret, which `export --unseal` gives to `import`.
 * The folder of `apply` can need such an override, such as a password for development.
 */
export function assertNoRefusedValues (findings: Finding[], refusesOverrides = false): void {
  const isAllowed = ({ type, detail }: Finding): boolean => type === 'opened' && detail !== undefined && !refusesOverrides
  const found = findings.filter((finding) => refused.includes(finding.type) && !isAllowed(finding))
  if (found.length === 0) return
  const lines = describeFindings(found).map(escapeLine)
  if (found.some(({ type }) => type === 'opened')) {
    lines.push('For files, use import --seal, or the output of changewell seal. If a value is not secret, write it with put first.')
  }
  throw new ExplainedError(`nothing was written, because ${lines.join('\n')}`)
}

async function hasHeirs (url: string, changes: Change[]): Promise<boolean> {
  if (changes.some(({ shared }) => shared)) return true
  const { keys, omitted } = await readReach(url, changes)
  return omitted > 0 || keys.some(({ reachesCount }) => reachesCount > 0)
}

async function checkRecipients (url: string, state: SealedState): Promise<Finding[]> {
  const values = new Map<string, Arrival & { recipients: Map<string, TenantRecipient> }>()
  for (const [reader, arrivals] of state.arrivals()) {
    const recipients = await readRecipients(url, reader)
    for (const arrival of recipients === null ? [] : arrivals) {
      const id = JSON.stringify([arrival.tenant, arrival.collection, arrival.key])
      if (!values.has(id)) values.set(id, { ...arrival, recipients: new Map() })
      for (const recipient of recipients!) values.get(id)!.recipients.set(recipient.keyId, recipient)
    }
  }
  return [...values.values()].flatMap(({ json, recipients, ...place }) => {
    const keyIds = openingKeyIds(place, json)
    const fault = keyIds && recipientFaultOf(keyIds, [...recipients.values()])
    return fault === null ? [] : { ...place, ...fault }
  })
}

/** Returns null if the node does not tell. */
async function readRecipients (url: string, tenant: string): Promise<TenantRecipient[] | null> {
  try {
    return await futureRecipients(url, tenant)
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    return null
  }
}
