import { stdout } from 'node:process'
import { json as jsonOf } from 'node:stream/consumers'
import { Option } from 'commander'
import type { Import, Submitted, WrittenKey } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { PatchType } from '../../model/json/patch/index.ts'
import { jsonWith, RawJson } from '../../model/json/raw-json.ts'
import { assertCanWait, waitForConsumers, type WaitOptions } from './wait.ts'
import { explainMissingExpiry, explainMissingPatches, explainOldNode } from '../api/old-node.ts'
import { writeIfLocked } from './if-lock.ts'
import { printRevision } from '../terminal/print-revision.ts'
import { timeText } from '../terminal/time.ts'
import { renderChange, type Change } from '../api/change.ts'
import { printLongWarning, printWarning } from '../terminal/print-warning.ts'
import { keyWords, type Target } from '../api/target.ts'
import { findEffective, inheritedFrom, inheriting, type EffectiveValue } from '../api/inheritance.ts'
import { toJsonText } from '../api/raw-json.ts'
import { describeReach, readReach, withReach } from '../api/reach.ts'
import { openStreamCall } from '../api/call.ts'
import { PendingChanges } from '../api/pending-changes.ts'
import { keyPath } from '../api/paths.ts'
import { endText, isTemporary } from '../terminal/expiry.ts'
import { describeChange, type ListedChange } from './listed-changes.ts'
import { isSubmission, isSubmitted, postWrite, type SubmitOptions } from '../api/post-write.ts'
import { printStaging } from '../terminal/staging.ts'
import { finishSubmission, finishUnprotected } from './submission.ts'

/* The writes of put, patch, edit and rm, and their dry runs. */

export interface WriteOptions extends WaitOptions, SubmitOptions {
  ifRevision?: number
  ifLock?: true
  /** In seconds. */
  ttl?: number | undefined
  /** In seconds. */
  for?: number | undefined
  lease?: string | undefined
  tag?: string[]
  message?: string
  dryRun?: true
  json?: true
}

export function dryRunOption (): Option {
  return new Option('-n, --dry-run', 'Print the change and the tenants that inherit it, and check that the cluster would accept it')
}

/** Writes JSON text to a key, and prints the revision. */
export async function putValue (target: Target, key: string, data: Buffer, options: WriteOptions): Promise<void> {
  const { url, ifRevision, tag, message, dryRun } = options
  const expiry = expiryOf(options)
  await warnAboutReplacedValue(target, key, options)
  const change: Change = { type: 'put', ...target, key, ...ifRevision !== undefined && { ifRevision }, ...expiry, data }
  if (dryRun) return await previewChanges([change], options)
  if (isSubmission(options)) return await submitChanges([change], options)
  const content = jsonWith({ tags: tag, message, ...expiry }, { data })
  const send = await openStreamCall(url)
  const headers = { 'content-type': 'application/json', ...conditionOf(ifRevision) }
  await assertCanWait(options, target.tenant)
  const pending = await PendingChanges.list(url, false)
  const written = options.ifLock
    ? (await writeIfLocked(send, [change], { tags: tag, message }).catch(explainMissingExpiry))[0]!
    : await jsonOf((await send('PUT', keyPath(target, key), headers, content).catch(explainMissingExpiry)).body) as WrittenKey
  await pending.warn([], [change])
  await finishWrite(target, written, options)
}

function expiryOf ({ ttl, for: seconds, lease }: WriteOptions): Pick<Change, 'ttlSeconds' | 'keepPrevious' | 'lease'> {
  return seconds === undefined ? { ttlSeconds: ttl, lease } : { ttlSeconds: seconds, keepPrevious: true }
}

function hasPermanentValue (current: EffectiveValue | null): boolean {
  if (current === null || inheritedFrom(current) !== undefined) return false
  return !isTemporary(current) || current.previousJson !== undefined
}

/** People can expect that the replaced value returns after the expiry. */
async function warnAboutReplacedValue (target: Target, key: string, options: WriteOptions): Promise<void> {
  const expiry = expiryOf(options)
  if (!isTemporary(expiry)) return
  const current = await findEffective(await openStreamCall(options.url), target, key)
  if (current === null || inheritedFrom(current) !== undefined) return
  if (hasPermanentValue(current) && !expiry.keepPrevious) {
    printLongWarning('this replaces a permanent value, which does not return when the key expires. With --for, it would return. ' +
      `To restore it, run changewell undo with the revision of this write.\nOr run: changewell revert ${keyWords(target, key)} --at ${current.revision}`)
  } else if (!hasPermanentValue(current) && expiry.keepPrevious) {
    printWarning(`the current value does not return, because it ends ${endText(current)}. The key is deleted when the new value ends.`)
  }
}

/** The difference of the values does not show that a put removes the TTL or the lease. */
export async function warnAboutTemporaryValue (target: Target, key: string, options: WriteOptions): Promise<void> {
  if (isTemporary(expiryOf(options))) return
  const current = await findEffective(await openStreamCall(options.url), target, key)
  if (current === null || !isTemporary(current) || inheritedFrom(current) !== undefined) return
  printWarning(`this makes the key permanent. Its current value ends ${endText(current)}.`)
}

/** Prints the response to the write of one key, and waits for the consumers if the options ask for it. */
export async function finishWrite (target: Target, response: WrittenKey, options: WriteOptions): Promise<void> {
  const { revision, expiresAt } = response
  printRevision(response, options.json)
  if (expiresAt !== undefined && stdout.isTTY && !options.json) stdout.write(`expires at ${timeText(expiresAt)}\n`)
  await waitForConsumers(options, { ...target, previous: revision - 1, revision })
}

function conditionOf (revision: number | undefined): Record<string, string> {
  if (revision === undefined) return {}
  return revision === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` }
}

/** Stores the changes as a proposal or starts their rollout. */
export async function submitChanges (changes: Change[], options: WriteOptions): Promise<void> {
  await assertCanWait(options, changes[0]!.tenant)
  const pending = await PendingChanges.list(options.url)
  const response = await postChanges<Submitted | Import>(changes, options)
  await pending.warn([], changes, options)
  if (isSubmitted(response)) await finishSubmission(response, options)
  else await finishUnprotected(response, changes, options)
}

export async function postChanges<Body> (changes: Change[], options: WriteOptions): Promise<Body> {
  const { url, dryRun, tag, message } = options
  const fields = { dryRun: dryRun ?? false, tags: tag, message }
  const content = jsonWith(fields, { changes: `[${changes.map(renderChange).join()}]` })
  const text = await postWrite(await openStreamCall(url), '/imports', content, options).catch(explainMissingExpiry)
  return JSON.parse(text.toString()) as Body
}

/** Only the route for patches keeps the TTL or the lease of a key, and it cannot submit. */
export function assertCanSubmitEdit (stored: EffectiveValue, options: WriteOptions): void {
  const keepsExpiry = isTemporary(stored) && inheritedFrom(stored) === undefined && !isTemporary(expiryOf(options))
  if (!keepsExpiry || !isSubmission(options)) return
  throw new ExplainedError(`the value ends ${endText(stored)}, and a proposal or a rollout cannot keep this end. ` +
    `Add --for with a new TTL${options.rollout ? ' or --emergency REASON' : ''}, or write a permanent value with: changewell put`)
}

/** Checks that the cluster would accept the changes, and prints them with the tenants that they reach. */
export async function previewChanges (changes: Change[], options: WriteOptions): Promise<void> {
  const { url, json } = options
  const send = await openStreamCall(url)
  const pending = await PendingChanges.list(url)
  const checked = await postChanges<Import>(changes, options).catch(explainOldNode('dry runs'))
  await pending.warn(changes, changes, options)
  const listed: ListedChange[] = []
  for (const { ifRevision, keepPrevious, data, ...change } of changes) {
    const { tenant, collection, key } = change
    const current = await findEffective(send, { tenant, collection: collection! }, key!)
    // Only a permanent value of the tenant itself returns.
    const returns = keepPrevious === true && hasPermanentValue(current)
    listed.push({
      ...change,
      ...returns && { keepPrevious },
      ...currentFields(current, change.type),
      ...data && { data: new RawJson(data) },
    })
  }
  const reach = await readReach(url, changes)
  if (json) stdout.write(`${withReach(`{"changes":[${listed.map(toJsonText).join()}]}`, reach)}\n`)
  else stdout.write(`${listed.map(describeChange).join('')}${describeReach(reach)}Nothing was written.\n`)
  printStaging(checked)
}

function currentFields (current: EffectiveValue | null, type: Change['type']): Partial<ListedChange> {
  if (current === null) return {}
  const from = inheritedFrom(current)
  if (from !== undefined) return { inheritedFrom: from, inherited: current.data }
  return { ...type === 'delete' && current.overrides !== undefined && { inheritedFrom: current.overrides }, before: current.data }
}

/** Sends a patch, and prints the revision. */
export async function patchValue (
  target: Target, key: string, type: PatchType, text: string, options: WriteOptions
): Promise<void> {
  const { url, ifRevision, tag = [], message } = options
  const { ttlSeconds, keepPrevious } = expiryOf(options)
  const query = new URLSearchParams(tag.map((each): [string, string] => ['tag', each]))
  if (message !== undefined) query.set('message', message)
  if (ttlSeconds !== undefined) query.set('ttlSeconds', String(ttlSeconds))
  if (keepPrevious) query.set('keepPrevious', 'true')
  const headers = { 'content-type': type, ...(ifRevision === undefined ? {} : { 'if-match': `"${ifRevision}"` }) }
  const send = await openStreamCall(url)
  await warnAboutReplacedValue(target, key, options)
  await assertCanWait(options, target.tenant)
  const pending = await PendingChanges.list(url, false)
  const { body } = await inheriting(send)('PATCH', `${keyPath(target, key)}?${query}`, headers, text)
    .catch(explainMissingPatches).catch(explainMissingExpiry)
  const written = await jsonOf(body) as WrittenKey
  await pending.warn([], [{ ...target, key }])
  await finishWrite(target, written, options)
}
