/* Mistakes with secrets that a value shows by itself. The author and the reviewer get the same sentences. */
import { shortList } from '../lib/amounts.ts'
import { hasSealedPart, isSealed, isSealedFor, readEnvelope, type SealedPlace } from '../model/sealed/format.ts'
import { looksSecret } from './looks-secret.ts'

const texts = {
  plain: 'these values look like secrets, and stay in the history as plain text: %. To encrypt a value, use put --seal or import --seal.',
  opened: 'plain text replaces these sealed values: %. To encrypt a value, use put --seal.',
  nested: 'these values contain a sealed value, which no reader opens: %. Give the secret its own key, or seal the whole value.',
  damaged: 'these sealed values are damaged, and cannot be opened: %. Seal them again.',
  moved: 'these values were sealed for another collection or key, and cannot be opened: %. Seal them again.',
  foreign: 'no recipient of their tenant can open these sealed values: %. Add the recipient, or run: changewell reseal',
}

export type ValueFault = keyof typeof texts

/** The values are JSON texts. Never returns `foreign`, which depends on the recipients. */
export function valueFaultOf (place: SealedPlace, json: string, replaced = ''): ValueFault | null {
  if (!isSealed(json)) {
    if (isSealed(replaced)) return 'opened'
    if (hasSealedPart(json)) return 'nested'
    return looksSecret(place.key, json) ? 'plain' : null
  }
  const envelope = readEnvelope(json)
  if (envelope === null) return 'damaged'
  return isSealedFor(envelope, place) ? null : 'moved'
}

/** Returns sentences that start in lower case. */
export function describeValueFault (fault: ValueFault, names: readonly string[]): string {
  return texts[fault].replace('%', () => shortList(names))
}
