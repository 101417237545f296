import { stderr, stdout } from 'node:process'
import { buffer } from 'node:stream/consumers'
import type { TenantHistory } from '../../../../model/api/responses.ts'
import { decodeCollectionUpdate } from '../../../../model/collection-update.ts'
import type { RawJson } from '../../../../model/json/raw-json.ts'
import { inLine, styled } from '../../terminal/guard.ts'
import { shownAuthor } from '../../terminal/shown-author.ts'
import { timeText } from '../../terminal/time.ts'
import { findCurrentPlace, meaningsOf, throwMissing, unlessMissing, type PlaceName } from '../../api/place.ts'
import { toJsonText } from '../../api/raw-json.ts'
import { openCall, openStreamCall, type StreamCall } from '../../api/call.ts'
import { tenantPath } from '../../api/paths.ts'
import { createsPlace, describeChange, describePromotion, parseWithChanges } from '../../writes/listed-changes.ts'

/** Each change in the history of a tenant names a tenant. */
type Change = TenantHistory<RawJson>['changes'][number] & { tenant: string }
type Page = Omit<TenantHistory<RawJson>, 'changes'> & { changes: Change[] }

/** Every node accepts this page size. */
const pageSizeMax = 100

/** Prints the newest writes to a tenant or a collection, newest first. */
export async function printLog (
  name: string, { url, limit, json }: { url: string, limit: number, json?: true }
): Promise<void> {
  const send = await openStreamCall(url)
  const current = await findCurrentPlace(await openCall(url), name)
  for (const place of current === null ? meaningsOf(name) : [current]) {
    // Only the next change shows that a write is complete.
    const first = await unlessMissing(readPage(send, place, Math.min(limit + 1, pageSizeMax)))
    if (first === null) continue
    let count = 0
    if (json) stdout.write('{"writes":[')
    for await (const changes of writesOf(send, place, first)) {
      if (count > 0) stdout.write(json ? ',' : '\n')
      stdout.write(json ? jsonOf(changes) : describe(changes, place))
      if (++count === limit) break
    }
    if (json) stdout.write(']}\n')
    return
  }
  throwMissing(name)
}

async function readPage (
  send: StreamCall, { tenant, collection }: PlaceName, limit: number, before?: number
): Promise<Page> {
  const query = new URLSearchParams({ limit: String(limit) })
  if (collection !== undefined) query.set('collection', collection)
  if (before !== undefined) query.set('before', String(before))
  return parseWithChanges(await buffer((await send('GET', `${tenantPath(tenant)}/history?${query}`)).body))
}

/** Returns the changes of each write, in the order in which they were made. */
async function * writesOf (send: StreamCall, place: PlaceName, first: Page): AsyncGenerator<Change[]> {
  let write: Change[] = []
  for (let page = first; ; page = await readPage(send, place, pageSizeMax, page.next!)) {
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

function jsonOf (changes: Change[]): string {
  const { revision, previous, timestamp, author, root, actor } = changes.at(-1)!
  const list = changes.map((change) => toJsonText({ ...change, previous: undefined }))
  return `${JSON.stringify({ revision, previous, timestamp, author, root, actor }).slice(0, -1)},"changes":[${list.join()}]}`
}

function describe (changes: Change[], place: PlaceName): string {
  const last = changes.at(-1)!
  const { revision, previous, timestamp, promotedFrom } = last
  const author = shownAuthor(last.author, last)
  const origin = promotedFrom === undefined ? undefined : describePromotion(promotedFrom)
  // A revert keeps the schemas.
  const isFinal = changes.some((change) => createsPlace(change, place)) || changes.every(isSchemaChange)
  const undo = isFinal ? undefined : `(undo: --at ${previous})`
  const head = [`revision ${revision}`, timeText(timestamp), author, origin, undo].filter((part) => part !== undefined).join('  ')
  const messages = new Set(changes.flatMap(({ message }) => message === undefined ? [] : [`"${inLine(message)}"\n`]))
  return `${styled('bold', inLine(head))}\n${[...messages, ...changes.map((change) => describeChange(change, true))].join('')}`
}

function isSchemaChange ({ type, data }: Change): boolean {
  return type === 'collection-update' && 'pattern' in decodeCollectionUpdate(data!.bytes)
}
