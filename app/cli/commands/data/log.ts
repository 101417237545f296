import { stderr, stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import type { RolloutDetails, TenantHistory } from '../../../../presentation/responses.ts'
import { decodeCollectionUpdate } from '../../../../model/collection-update.ts'
import { jsonWith, type RawJson } from '../../../../model/json/raw-json.ts'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import { reviewOf } from '../../../../model/proposal-record.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { isTopLevel } from '../../api/inheritance.ts'
import { inLine, styled } from '../../terminal/guard.ts'
import { reviewText } from '../../terminal/review-text.ts'
import { shownAuthor } from '../../terminal/shown-author.ts'
import { timeText } from '../../terminal/time.ts'
import { findCurrentPlace, meaningsOf, throwMissing, unlessMissing, type PlaceName } from '../../api/place.ts'
import { readJson, toJsonText } from '../../api/raw-json.ts'
import { openCall, openStreamCall, RejectedError, type StreamCall } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import { createsPlace, describeChange, describePromotion, parseWithChanges } from '../../writes/listed-changes.ts'

/** Each change in the history of a tenant names a tenant. */
type Change = TenantHistory<RawJson>['changes'][number] & { tenant: string }
type Page = Omit<TenantHistory<RawJson>, 'changes'> & { changes: Change[] }

export interface Options {
  url: string
  limit: number
  inherit?: true
  own?: true
  json?: true
}

/** Reads the newest page, or the page before a revision. */
type PageReader = (limit: number, before?: number) => Promise<Page>

/** Every node accepts this page size. */
const pageSizeMax = 100

/** Prints the newest writes to a tenant or a collection, newest first. */
export async function printLog (name: string, options: Options): Promise<void> {
  const { url, limit, json } = options
  const send = await openStreamCall(url)
  const current = await findCurrentPlace(await openCall(url), name)
  for (const place of current === null ? meaningsOf(name) : [current]) {
    const readPage = pageReader(send, place, options)
    // Only the next change shows that a write is complete.
    const first = await unlessMissing(readPage(Math.min(limit + 1, pageSizeMax)))
    if (first === null) continue
    let count = 0
    const rollouts = new Set<number>()
    if (json) stdout.write('{"writes":[')
    const writes = writesOf(readPage, first)
    for await (const changes of json ? writes : withoutAppliedStages(writes)) {
      if (count > 0) stdout.write(json ? ',' : '\n')
      stdout.write(json ? jsonOf(changes) : describe(changes, place))
      const { rollout } = signedChange(changes)
      if (!json && rollout !== undefined && !rollouts.has(rollout)) {
        rollouts.add(rollout)
        stdout.write(await describeRollout(send, rollout))
      }
      if (++count === limit) break
    }
    if (json) stdout.write(']}\n')
    return
  }
  throwMissing(name)
}

function pageReader (send: StreamCall, { tenant, collection }: PlaceName, { inherit, own, json }: Options): PageReader {
  const isForPeople = stdout.isTTY && !json
  let inherits = !isTopLevel(tenant) && (inherit ?? (isForPeople && !own))
  return async function readPage (limit, before): Promise<Page> {
    const query = new URLSearchParams({ limit: String(limit) })
    if (collection !== undefined) query.set('collection', collection)
    if (before !== undefined) query.set('before', String(before))
    if (inherits) query.set('inherit', 'true')
    try {
      return parseWithChanges(await buffer((await send('GET', `${tenantPath(tenant)}/history?${query}`)).body))
    } catch (error) {
      if (!inherits || !(error instanceof RejectedError) || error.problem.field !== 'inherit') throw error
      const reason = 'the node runs a release whose history has no inherited changes'
      if (inherit) throw new ExplainedError(`${reason}. Upgrade it, or run the command for each ancestor.`)
      printWarning(`${reason}.`)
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
    if (page.trimmed) stderr.write('Older changes are no longer in the history.\n')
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

function describe (changes: Change[], place: PlaceName): string {
  const { revision, previous, timestamp, promotedFrom } = changes.at(-1)!
  const signed = signedChange(changes)
  const author = shownAuthor(signed.author, signed)
  const origin = promotedFrom === undefined ? undefined : describePromotion(promotedFrom)
  // A revert keeps the schemas, the overrides of rollouts and the values of ancestors.
  const own = changes.filter(({ from }) => from === undefined)
  const isFinal = own.some((change) => createsPlace(change, place)) || own.every(isSchemaChange) || isStage(own)
  const undo = isFinal ? undefined : `(undo: --at ${previous})`
  const head = [`revision ${revision}`, timeText(timestamp), author, reviewText(signed), origin, undo]
    .filter((part) => part !== undefined).join('  ')
  const messages = new Set(changes.flatMap(({ message }) => message === undefined ? [] : [`"${inLine(message)}"\n`]))
  const listed = appliesRollout(changes) ? changes.filter(({ lease }) => lease === undefined) : changes
  return `${styled('bold', inLine(head))}\n${[...messages, ...listed.map(describeWithSource)].join('')}`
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

/** Returns a change with the author of its write. An inherited change can lack the author. */
function signedChange (changes: Change[]): Change {
  return changes.findLast(({ from }) => from === undefined) ?? changes.at(-1)!
}

function describeWithSource (change: Change): string {
  const description = describeChange(change, true)
  return change.from === undefined ? description : `${description}    inherited from ${inLine(change.from)}\n`
}

function isSchemaChange ({ type, data }: Change): boolean {
  return type === 'collection-update' && 'pattern' in decodeCollectionUpdate(data!.bytes)
}
