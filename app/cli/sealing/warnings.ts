import { stderr } from 'node:process'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isSealed, readEnvelope } from '../../../model/sealed/format.ts'
import { describeValueFault, valueFaultOf, type ValueFault as Fault } from '../../../presentation/value-faults.ts'
import type { Change } from '../api/change.ts'
import { nameOf } from '../api/item.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { futureRecipients } from './recipients.ts'

type Put = Pick<Change, 'tenant' | 'collection' | 'key' | 'data'>

/** Warns about sealed values that no recipient can open. On a terminal, also warns about secrets in plain text. */
export async function warnAboutValues (url: string, puts: Iterable<Put> | AsyncIterable<Put>): Promise<void> {
  const keyIds = new Map<string, string[] | null>()
  const found = new Map<Fault, string[]>()

  async function faultOf (tenant: string, collection: string, key: string, data: Buffer): Promise<Fault | null> {
    const fault = valueFaultOf({ collection, key }, data.toString())
    if (fault !== null) return fault === 'plain' && !stderr.isTTY ? null : fault
    const envelope = readEnvelope(data.toString())
    if (envelope === null) return null
    if (!keyIds.has(tenant)) keyIds.set(tenant, await readKeyIds(url, tenant))
    return keyIds.get(tenant)?.some((keyId) => envelope.keyIds.includes(keyId)) === false ? 'foreign' : null
  }

  for await (const { tenant, collection, key, data } of puts) {
    if (key === undefined || data === undefined) continue
    const fault = await faultOf(tenant, collection!, key, data)
    if (fault === null) continue
    if (!found.has(fault)) found.set(fault, [])
    found.get(fault)!.push(nameOf(tenant, collection, key))
  }
  for (const [fault, names] of found) printWarning(escapeLine(describeValueFault(fault, names)))
}

/** Returns null if the node does not tell. */
async function readKeyIds (url: string, tenant: string): Promise<string[] | null> {
  try {
    return (await futureRecipients(url, tenant)).map(({ keyId }) => keyId)
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    return null
  }
}

/** For commands that change a part of a value. */
export function assertNotSealed (value: Buffer): void {
  if (isSealed(value)) throw new ExplainedError('the value is sealed, so only the whole value can be replaced. Run: changewell put --seal')
}
