import { stderr } from 'node:process'
import { Option, type Command } from 'commander'
import { shortList } from '../../lib/amounts.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { matchesPattern } from '../../model/key-pattern.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { isSealed, readEnvelope } from '../../model/sealed/format.ts'
import { looksSecret } from '../../model/sealed/looks-secret.ts'
import { openStreamCall } from '../api/call.ts'
import type { Item, Source, Value } from '../api/item.ts'
import { readSubtree, unlessMissing } from '../api/subtree.ts'
import type { Target } from '../api/target.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { Opener, unsealOption, type UnsealOptions } from './opener.ts'
import { hasRecipients, recipientsFor, recipientsOption, type RecipientOptions } from './recipients.ts'

export interface SealOptions extends RecipientOptions, UnsealOptions {
  /** Key patterns. */
  seal?: string[]
}

export function addSealOptions (command: Command): Command {
  return command
    .addOption(new Option('--seal <pattern>', 'Encrypt the values of the keys that match, such as \'*_PASSWORD\'. Can be repeated.')
      .argParser((pattern, patterns: string[] = []) => [...patterns, pattern]))
    .addOption(recipientsOption())
    .addOption(unsealOption('With --seal, use the private key in this file to leave unchanged secrets alone.'))
}

/** Returns the source with sealed values. Seals each value once, because each result differs. */
export async function sealSource (source: Source, target: Target, options: SealOptions): Promise<Source> {
  const { seal: patterns } = options
  if (patterns === undefined) {
    if (options.recipients ?? options.unseal) throw new ExplainedError('--recipients and --unseal need --seal.', 2)
    return source
  }
  const items: Item[] = []
  for await (const item of source()) items.push({ ...item })
  for (const pattern of patterns) assertMatches(pattern, items)
  const opener = await Opener.of(target.collection, options)
  const recipients = await recipientsFor(target.tenant, options)
  const stored = await unlessMissing(readSealed(options.url, target)) ?? new Map<string, Buffer>()
  const isSecret = ({ key, data }: Value): boolean => (
    !isSealed(data) && patterns.some((each) => matchesPattern(each, key)))
  assertNoMemberMatches(patterns, items.flatMap(({ value }) => value && !isSecret(value) ? [value] : []))
  const uncompared: string[] = []

  async function sealedOf ({ key, data }: Value): Promise<Buffer> {
    const current = stored.get(key)
    if (current !== undefined) {
      const opened = await opener.openBytes(key, current).catch(() => null)
      if (opened === null) uncompared.push(key)
      else if (opened.equals(data) && await hasRecipients(readEnvelope(current.toString())!, recipients)) return current
    }
    return Buffer.from(await seal(data.toString(), { collection: target.collection, key }, recipients))
  }

  for (const item of items) {
    const { value } = item
    if (value !== undefined && isSecret(value)) item.value = { ...value, data: await sealedOf(value) }
  }
  // A terminal gets such a warning from each write.
  if (!stderr.isTTY) warnAboutPlainSecrets(items)
  if (uncompared.length > 0) {
    stderr.write(`changewell: these keys count as changed, because only a private key can compare them: ${shortList(uncompared)}. ` +
      'To leave unchanged secrets alone, add --unseal with the key of a recipient.\n')
  }
  return async function * () { yield * items }
}

function warnAboutPlainSecrets (items: Item[]): void {
  const keys = items.flatMap(({ value }) => value && looksSecret(value.key, value.data.toString()) ? [value.key] : [])
  if (keys.length > 0) printWarning(`these keys look like secrets, but match no --seal, and stay plain text: ${shortList(keys)}.`)
}

/** A misspelled pattern would store a secret in plain text. */
function assertMatches (pattern: string, items: Item[]): void {
  if (items.some(({ value }) => value !== undefined && matchesPattern(pattern, value.key))) return
  throw new ExplainedError(`no key matches --seal ${JSON.stringify(pattern)}. Nothing was written. ` +
    'Enclose the pattern in single quotes, and check upper and lower case.', 2)
}

/** Only whole values are sealed, so `password` in `db: { password: … }` would stay plain text. */
function assertNoMemberMatches (patterns: string[], values: Value[]): void {
  function hasMatch (value: unknown): boolean {
    if (typeof value !== 'object' || value === null) return false
    const names = Array.isArray(value) ? [] : Object.keys(value)
    const matches = (name: string): boolean => patterns.some((pattern) => matchesPattern(pattern, name))
    return names.some(matches) || Object.values(value).some(hasMatch)
  }
  const found = values.filter(({ data }) => !isSealed(data) && hasMatch(JSON.parse(data.toString())))
  if (found.length === 0) return
  const keys = shortList(found.map(({ key }) => JSON.stringify(key)))
  throw new ExplainedError(`--seal matches a field inside ${keys}, but seals only whole keys. Nothing was written. ` +
    'Add --seal for these keys, or use --flatten with a pattern for the dotted keys.', 2)
}

async function readSealed (url: string, target: Target): Promise<Map<string, Buffer>> {
  const sealed = new Map<string, Buffer>()
  for await (const { value } of readSubtree(await openStreamCall(url), target)) {
    if (value !== undefined && isSealed(value.data)) sealed.set(value.key, Buffer.from(value.data))
  }
  return sealed
}
