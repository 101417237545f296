import { stderr, stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import type { Caller, RolloutDetails } from '../../../presentation/responses.ts'
import { commitLink } from '../../../presentation/commit-text.ts'
import { decodeCollectionUpdate } from '../../../model/collection-update.ts'
import { jsonWith } from '../../../model/json/raw-json.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { reviewOf } from '../../../model/proposal-record.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { isTopLevel } from '../../api/inheritance.ts'
import { inLine, styled } from '../../terminal/guard.ts'
import { inTenant } from '../../../presentation/reached-rollout.ts'
import { describeReachedRollout } from '../../writes/reached-rollout-text.ts'
import { shownAuthor } from '../../terminal/shown-author.ts'
import { timeText } from '../../terminal/time.ts'
import { findCurrentSubtree, meaningsOf, throwMissing, unlessMissing, type Moment, type SubtreeName } from '../../api/subtree.ts'
import { readJson, toJsonText } from '../../api/raw-json.ts'
import { nullIfRefused, openCall, openStreamCall, type StreamCall } from '../../api/call.ts'
import { boundOf, describeMissing, type HistoryChange as Change, type HistoryPage as Page } from '../../api/history-pages.ts'
import { ReviewRecords } from '../../api/review-records.ts'
import { nameOf } from '../../api/item.ts'
import { tenantPath } from '../../api/paths.ts'
import { createsSubtree, describePastChange, describePromotion, parseWithChanges } from '../../writes/listed-changes.ts'
import { HistoryGuards } from './history-guards.ts'
import { HistoryHints } from './history-hints.ts'
import { describeLeftOut } from './history-left-out.ts'
import { readRollouts } from './history-rollouts.ts'
import { lacksParameter, oldNodeTexts } from '../../api/old-node.ts'

export interface Options {
  url: string
  limit: number
  since?: Moment
  inherit?: true
  own?: true
  json?: true
  /** See `repeatedFlags`. */
  flags: string[] | null
}

/** Reads the newest page, or the page before a revision. */
type PageReader = (limit: number, before?: number) => Promise<Page>

/** Every node accepts this page size. */
const pageSizeMax = 100

/** Prints the newest writes to a tenant or a collection, newest first. */
export async function printLog (name: string, options: Options): Promise<void> {
  const { url, limit, since, own = false, json } = options
  const send = await openStreamCall(url)
  const current = await findCurrentSubtree(await openCall(url), name)
  for (const subtree of current === null ? meaningsOf(name) : [current]) {
    const readPage = pageReader(send, subtree, options)
    // Only the next change shows that a write is complete.
    const first = await unlessMissing(readPage(Math.min(limit + 1, pageSizeMax)))
    if (first === null) continue
    const rollouts = since && await readRollouts(send, subtree, boundOf(since), own)
    const writes = writesOf(readPage, first)
    let count = 0
    if (stdout.isTTY && !json) stdout.write(await describeLeftOut(send, subtree, own))
    if (json) stdout.write(`{${rollouts === undefined ? '' : `"rollouts":${JSON.stringify(rollouts)},`}"writes":[`)
    else stdout.write(rollouts?.map((rollout) => `${describeReachedRollout(inTenant(rollout, subtree.tenant))}\n`).join('') ?? '')
    for await (const text of json ? jsonTexts(writes) : texts(send, writes, subtree, options)) {
      stdout.write(`${count === 0 ? '' : json ? ',' : '\n'}${text}`)
      if (++count === limit) break
    }
    if (json) stdout.write(']}\n')
    else if (count === 0 && since !== undefined) stderr.write('The history has no write in this period.\n')
    return
  }
  throwMissing(name)
}

/** Scripts can depend on the output that release 0.3.0 sent to a pipe. That release had no `--since`. */
export function isForScripts ({ since, json }: Options): boolean {
  return since === undefined && (json === true || !stdout.isTTY)
}

async function * jsonTexts (writes: AsyncIterable<Change[]>): AsyncGenerator<string> {
  for await (const changes of writes) yield jsonOf(changes)
}

async function * texts (
  send: StreamCall, writes: AsyncIterable<Change[]>, subtree: SubtreeName, options: Options
): AsyncGenerator<string> {
  const hints = isForScripts(options) ? null : await openHints(send, subtree, options)
  const records = new ReviewRecords(send)
  const rollouts = new Set<number | undefined>([undefined])
  for await (const changes of withoutAppliedStages(writes)) {
    const signed = signedChange(changes)
    const notes = [await records.describe(signed), originOf(changes)]
    if (hints === null) notes.push(earlierState(changes, subtree))
    const state = rollouts.has(signed.rollout) ? '' : await describeRollout(send, signed.rollout!)
    rollouts.add(signed.rollout)
    const listed = hints === null ? changes.map(({ inheritedFrom, ...change }) => change) : changes
    yield describe(listed, notes, hints === null ? describeWithSource : describeForPeople) + state + (await hints?.next(changes) ?? '')
  }
}

async function openHints (send: StreamCall, subtree: SubtreeName, { flags }: Options): Promise<HistoryHints> {
  // The same release has added this route and the undo of a part.
  const probe = readJson(send, `${tenantPath(subtree.tenant)}/rollouts?before=1`).catch(nullIfRefused)
  const [caller, guards, rollouts] = await Promise.all([readJson<Caller>(send, '/whoami'), HistoryGuards.read(send), probe])
  return new HistoryHints({ caller, subtree, flags, guards, undoesParts: rollouts !== null })
}

function pageReader (send: StreamCall, { tenant, collection }: SubtreeName, options: Options): PageReader {
  const { inherit, own, since } = options
  let inherits = inherit ?? (!isForScripts(options) && !own)
  return async function readPage (limit, before): Promise<Page> {
    const query = new URLSearchParams({ limit: String(limit) })
    if (collection !== undefined) query.set('collection', collection)
    if (before !== undefined) query.set('before', String(before))
    if (since !== undefined) query.set('since', boundOf(since))
    if (inherits) query.set('inherit', 'true')
    try {
      return parseWithChanges(await buffer((await send('GET', `${tenantPath(tenant)}/history?${query}`)).body))
    } catch (error) {
      if (!inherits || !lacksParameter(error, 'inherit')) throw error
      const reason = oldNodeTexts.inheritedHistory
      if (!isTopLevel(tenant)) {
        if (inherit) throw new ExplainedError(`${reason}. Upgrade it, or run the command for each ancestor.`)
        printWarning(`${reason}.`)
      }
      inherits = false
      return await readPage(limit, before)
    }
  }
}

/** Returns the changes of each write, in the order in which they were made. */
async function * writesOf (readPage: PageReader, first: Page): AsyncGenerator<Change[]> {
  let write: Change[] = []
  for (let page = first; ; page = await readPage(pageSizeMax, page.next!)) {
    for (const change of page.changes) {
      if (write.length > 0 && change.previous !== write[0]!.previous) {
        yield write.reverse()
        write = []
      }
      write.push(change)
    }
    if (page.next !== null) continue
    if (write.length > 0) yield write.reverse()
    for (const line of describeMissing(page, 'Older changes are no longer in the history.')) stderr.write(`${line}\n`)
    return
  }
}

/** Reduces an applied rollout to its last write. The history of a ring has no such write, and keeps the stages. */
async function * withoutAppliedStages (writes: AsyncIterable<Change[]>): AsyncGenerator<Change[]> {
  const applied = new Set<number | undefined>()
  for await (const changes of writes) {
    const { rollout } = signedChange(changes)
    if (!applied.has(rollout)) yield changes
    if (appliesRollout(changes)) applied.add(rollout)
  }
}

function appliesRollout (changes: Change[]): boolean {
  return changes.some(({ type, from, rollout, lease }) => (
    type === 'put' && from === undefined && rollout !== undefined && lease === undefined))
}

function jsonOf (changes: Change[]): string {
  const { revision, previous, timestamp } = changes.at(-1)!
  const signed = signedChange(changes)
  const { author, root, actor } = signed
  const list = changes.map((change) => toJsonText({ ...change, previous: undefined }))
  const fields = { revision, previous, timestamp, author, root, actor, ...reviewOf(signed) }
  return jsonWith(fields, { changes: `[${list.join()}]` })
}

function originOf (changes: Change[]): string | undefined {
  const { promotedFrom } = changes.at(-1)!
  return promotedFrom === undefined ? undefined : describePromotion(promotedFrom)
}

/** Returns the option of `revert` for the state before a write. Only scripts get it, because it is not a command. */
function earlierState (changes: Change[], subtree: SubtreeName): string | undefined {
  // A revert keeps the schemas, the overrides of rollouts and the values of ancestors.
  const own = changes.filter(({ from }) => from === undefined)
  const isFinal = own.some((change) => createsSubtree(change, subtree)) || own.every(isSchemaChange) || isStage(own)
  return isFinal ? undefined : `(undo: --at ${changes.at(-1)!.previous})`
}

function describe (
  changes: Change[], notes: Array<string | undefined>, describeOne: (change: Change) => string
): string {
  const { revision, timestamp } = changes.at(-1)!
  const signed = signedChange(changes)
  const head = [`revision ${revision}`, timeText(timestamp), shownAuthor(signed.author, signed), ...notes]
    .filter((part) => part !== undefined).join('  ')
  const messages = new Set(changes.flatMap(({ message }) => message === undefined ? [] : [`"${inLine(message)}"\n`]))
  const listed = appliesRollout(changes) ? changes.filter(({ lease }) => lease === undefined) : changes
  const link = commitLink(signed)
  const links = link === undefined ? [] : [`${link}\n`]
  return `${styled('bold', inLine(head))}\n${[...messages, ...links, ...listed.map(describeOne)].join('')}`
}

/** A pause changes no data, so only the record has its reason. The record can be hidden, deleted or unavailable. */
async function describeRollout (send: StreamCall, id: number): Promise<string> {
  const { state, reason } = await readJson<RolloutDetails>(send, `/rollouts/${id}`).catch(() => null) ?? {}
  if (state === undefined) return ''
  return `${inLine(`Rollout ${id} is ${state}${reason === undefined ? '.' : `: ${reason}`}`)}\n`
}

/** Returns true for a write that only adds or removes the overrides of a rollout. */
function isStage (changes: Change[]): boolean {
  const keys = changes.filter(({ key }) => key !== undefined)
  return keys.length > 0 && keys.every(({ rollout, lease }) => rollout !== undefined && lease !== undefined)
}

/** Returns a change with the author of its write. An inherited change from release 0.3.0 can lack it. */
function signedChange (changes: Change[]): Change {
  return changes.findLast(({ from }) => from === undefined) ?? changes.at(-1)!
}

function describeWithSource (change: Change): string {
  const description = describePastChange(change)
  return change.from === undefined ? description : `${description}    inherited from ${inLine(change.from)}\n`
}

/** Names the collection that is shared, because several ancestors can share one with the same name. */
function describeForPeople (change: Change): string {
  const { type, tenant, from = tenant, collection, data } = change
  const update = type === 'collection-update' ? decodeCollectionUpdate(data!.bytes) : undefined
  if (update === undefined || !('shared' in update)) return describeWithSource(change)
  return `~ ${inLine(nameOf(from, collection))}/: child tenants ${update.shared ? 'now' : 'no longer'} inherit its keys\n`
}

function isSchemaChange ({ type, data }: Change): boolean {
  return type === 'collection-update' && 'pattern' in decodeCollectionUpdate(data!.bytes)
}
