/* Describes mistakes with secrets and overrides. The author and the reviewer get the same sentences. */
import { shortList } from '../lib/amounts.ts'
import { groupBy } from '../lib/group-by.ts'
import type { ValueFault } from '../model/sealed/faults.ts'

type FieldFault = 'dropped-fields' | 'hidden-fields'

export interface Finding {
  type: ValueFault | FieldFault
  tenant: string
  collection: string
  key: string
  detail?: string
  /** The inherited fields that an override lacks. */
  fields?: string[]
}

const mergeAdvice = 'An override replaces the whole value. To inherit each field, list the collection under "merged" in _tenant.yaml, ' +
  'or write the defaults and the overrides with import --keep-dots.'

const fieldTexts: Record<FieldFault, string> = {
  'dropped-fields': `these overrides drop inherited fields: %. ${mergeAdvice}`,
  'hidden-fields': `these overrides hide new fields of their defaults: %. ${mergeAdvice}`,
}

const texts: Record<ValueFault, string> = {
  plain: 'these values look like secrets, and stay in the history as plain text: %. To encrypt a value, use put --seal or import --seal, or changewell seal for a file.',
  'private-key': 'these values contain a private key: %. Move the key file elsewhere, or seal it.',
  opened: 'plain text replaces these sealed values: %. To encrypt a value, use put --seal.',
  nested: 'these values contain a sealed value, which no reader opens: %. Give the secret its own key, or seal the whole value.',
  quoted: 'these texts contain a sealed value, which no reader opens: %. Write it without quotes, in a JSON or YAML file.',
  damaged: 'these sealed values are damaged, and cannot be opened: %. Seal them again.',
  moved: 'these values were sealed for another collection or key, and cannot be opened: %. Seal them again.',
  'no-recipient': 'no recipient of their tenant can open these sealed values: %. Add the recipient, or run: changewell reseal',
  'missing-recipient': 'some recipients get these sealed values, but cannot open them: %. Their programs reject the whole collection. ' +
    'Seal the values again. If one is inherited, first register the recipients in the tenant that shares it.',
}

export function isValueFault (type: string): type is ValueFault {
  return Object.hasOwn(texts, type)
}

/** Returns a text for each type of fault. It starts in lower case. */
export function describeFindings (findings: readonly Finding[]): string[] {
  return [...groupBy(findings, ({ type }) => type)].map(([type, found]) => (
    { ...texts, ...fieldTexts }[type].replace('%', () => shortList(found.map(nameOf)))))
}

/** Like `describeFindings`, but starts in upper case. */
export function findingSentences (findings: readonly Finding[]): string[] {
  return describeFindings(findings).map((text) => text.replace(/^./, (letter) => letter.toUpperCase()))
}

function nameOf ({ tenant, collection, key, detail }: Finding): string {
  return `${tenant}/${collection.replaceAll('/', '%2F')}/${key}${detail === undefined ? '' : ` (${detail})`}`
}
