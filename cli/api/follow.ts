import { stderr } from 'node:process'
import { addAbortSignal } from 'node:stream'
import { Backoff, type PauseOptions } from '../../clients/node/src/backoff.ts'
import { ChangewellError, isRejection } from '../../clients/node/src/error.ts'
import { parseLine } from '../../clients/node/src/feed.ts'
import { linesOf } from '../../clients/node/src/http.ts'
import { keepAlive } from '../../clients/node/src/wait.ts'
import { splitMembers } from '../../model/json/envelope.ts'
import { callOf, changingToken, openStreamCall, RejectedError } from './call.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { countChildren, isEmptyGap, queryOf, type Scope } from './history-gap.ts'
import { inheriting, seemsToInherit } from './inheritance.ts'
import { SignedOutError } from './session.ts'
import { findSubtree } from './subtree.ts'

export interface Position {
  clusterId: string
  /** All changes up to this revision have been processed. */
  revision: number
  /** Number of descendants at this revision. A tenant whose deletion has left the history shows only here. */
  children?: number | undefined
  /** For `watch --writes`: all events of proposals up to this number have been processed. */
  sequence?: number | undefined
}

export interface FollowOptions {
  /** True to include inherited values, but no child tenants. The default is true for a collection. */
  inherits?: boolean | undefined
  /** Gets a sentence for each gap. With it, a gap at the start is no error, and no step stands for a gap. */
  onGap?: (reason: string) => void
  /** Ends the feed, also while it waits for a change. */
  signal?: AbortSignal
}

export interface Step extends Position {
  /** The change as JSON text. Null if no change up to `revision` matches the query. */
  change: Buffer | null
}

/** Deleted history that may have had no change for the feed. */
interface UnexaminedGap {
  error: RejectedError
  until: number
}

/** Maximum time until a node starts to respond. Then the heartbeats show that the connection works. */
const responseTimeoutMs = 20_000

/** The longest pause between two attempts while all nodes are stale. */
const stalePauseMsMax = 30_000

/** Minimum time between two counts of the child tenants. */
const countMs = 10_000

/**
 * Follows the feed of a tenant or collection. After the first step, reconnects after errors, and prints a warning if it
 * cannot continue at its position. Deleted history is no obstacle if it had no change for the feed.
 *
 * @param position where the feed resumes, or null to start with new changes
 * @throws ExplainedError if the first connection fails, if the place is deleted, or if the caller loses access
 */
export async function * follow (
  urls: string, name: string, position: Position | null, { inherits, onGap, signal }: FollowOptions
): AsyncGenerator<Step> {
  function reportGap (reason: string): void {
    warn(reason)
    onGap?.(reason)
  }
  const backoff = new Backoff(new Set(), 1000)
  let scope = await scopeOf(urls, name, inherits)
  let clusterId = position?.clusterId
  /** The cluster that has answered last. */
  let foundId = clusterId
  let since: number | 'now' = position?.revision ?? 'now'
  /** True until a new cluster has accepted the revision of the previous one. */
  let isForeign = false
  let isStarted = false
  let reported = ''
  let children = position?.children
  let countedAt = -Infinity
  let gap = null as UnexaminedGap | null
  let examinedUntil = 0
  let staleSince = null as number | null
  for (;;) {
    try {
      if (foundId !== clusterId) {
        // A restore keeps the ids of tenants. In an unrelated cluster, the same id can belong to another tenant.
        const found = await scopeOf(urls, name, inherits)
        if (queryOf(found) !== queryOf(scope)) since = 'now'
        reportGap(`this is now cluster ${foundId} instead of ${clusterId}, for example after a restore. Changes may have been missed.`)
        ;[scope, clusterId, isForeign, children] = [found, foundId, true, undefined]
      }
      const send = await openStreamCall(urls, { timeoutMs: responseTimeoutMs })
      if (gap !== null && since !== 'now') {
        const { error, until }: UnexaminedGap = gap
        const isEmpty = await isEmptyGap(send, scope, { since, until, children })
        ;[gap, examinedUntil] = [null, until]
        if (!isEmpty) throw error
        if (scope.descendants) {
          warn(`the history up to revision ${until} was deleted. It had no change for ${name}, unless a child tenant was created and deleted again.`)
        }
        since = until
      }
      const path = `/changes?${queryOf(scope)}&since=${since}`
      const { headers, body } = await inheriting(send, !scope.inherits)('GET', path, { accept: 'application/x-ndjson' })
      if (signal !== undefined) addAbortSignal(signal, body)
      foundId = String(headers['changewell-cluster-id'])
      clusterId ??= foundId
      if (foundId !== clusterId) {
        body.destroy()
        if (isStarted) continue
        throw new ExplainedError(`this is cluster ${foundId}, but the position belongs to cluster ${clusterId}. Correct --url. ` +
          'If the cluster was restored from a backup, delete the position file.', 2)
      }
      for await (const lines of linesOf(body)) {
        for (let start = 0, end; start < lines.length; start = end + 1) {
          end = lines.indexOf('\n', start)
          const line = lines.subarray(start, end)
          const { revision, type, progress } = parseLine(line).head
          since = progress?.lastRevision ?? revision
          ;[isStarted, isForeign, reported, staleSince] = [true, false, '', null]
          backoff.succeeded()
          if (type === 'tenant-create' || type === 'tenant-delete') children = undefined
          const needsCount = scope.descendants && children === undefined && progress?.atEnd === true
          if (needsCount && performance.now() - countedAt >= countMs) {
            children = await countChildren(send, scope, since).catch(() => undefined)
            countedAt = performance.now()
          }
          yield { clusterId, revision: since, children, change: progress === undefined ? withoutOwnSource(line) : null }
        }
      }
    } catch (thrown) {
      if (signal?.aborted === true) return
      const error = explained(thrown, urls)
      if (gap !== null && error instanceof RejectedError && error.code === 'REVISION_TRIMMED') {
        // The next request shows whether the gap has grown.
        examinedUntil = gap.until
        gap = null
        continue
      }
      gap = null
      if (error instanceof RejectedError && error.code === 'HISTORY_GONE' && !isForeign) {
        const until = error.problem.firstRevision! - 1
        const isOwn = (error.headers['changewell-cluster-id'] ?? clusterId) === clusterId
        if (isOwn && until > examinedUntil) gap = { error, until }
        if (gap !== null) continue
        if (isOwn && onGap !== undefined) isStarted = true
      }
      if (error instanceof RejectedError && error.code === 'INHERITANCE_CHANGED' && clusterId !== undefined) {
        // Scripts must run, because many inherited values can have changed.
        since = error.problem.revision!
        isStarted = true
        onGap?.(`the write at revision ${since} has changed which collections ${name} inherits. Its values are not listed.`)
        yield { clusterId, revision: since, change: onGap === undefined ? inheritanceChange(since) : null }
        continue
      }
      if (!isStarted || error instanceof SignedOutError) throw error
      if (error instanceof RejectedError && error.code === 'CREDENTIAL_EXPIRED') {
        if (await changingToken(urls) === undefined) throw error
        // The end of a stream is no fault, because the next request has a new token. A rejected request is one.
        if (error.headers['changewell-cluster-id'] === undefined) continue
      } else if (error instanceof RejectedError) {
        foundId = error.headers['changewell-cluster-id']?.toString() ?? foundId
        const isOwn = foundId === clusterId
        if (isOwn && (isRejection(error.cause) || error.problem.status === 421)) throw error
        const next: number | 'now' = isOwn ? skipGap(error, since, isForeign, reportGap) : since
        if (next !== since) [since, children] = [next, undefined]
      }
      // The other sentences of the message contain advice for commands that do not reconnect.
      const reason = error.message.replace(/\. .*$/s, '.')
      if (reason !== reported) warn(`${reason} Reconnecting.`)
      reported = reason
      if (error instanceof RejectedError && error.code === 'NODE_STALE') staleSince ??= performance.now()
    }
    await keepAlive(backoff.pause(0, staleSince === null ? {} : stalePause(staleSince)))
  }
}

/** Each attempt connects to all nodes, so the pauses grow faster than those of a replica. */
function stalePause (staleSince: number): PauseOptions {
  return { randomMsMax: stalePauseMsMax, limitMs: 1000 + performance.now() - staleSince }
}

async function scopeOf (urls: string, name: string, inherits: boolean | undefined): Promise<Scope> {
  const send = await openStreamCall(urls)
  const collections = callOf(inheriting(send, inherits === false))
  const { tenant, tenantId, collection } = await findSubtree(callOf(send), name, { collections })
  if (collection === undefined && inherits === undefined && await seemsToInherit(send, tenant)) {
    warn(`${tenant} inherits values. To see their changes, add --inherit, or watch one collection.`)
  }
  return collection === undefined
    ? { tenant: tenantId, descendants: inherits !== true, inherits: inherits === true }
    : { tenant: tenantId, collection, descendants: false, inherits: inherits !== false }
}

/** The node does not list the values that change when sharing starts or ends. The time is that of this machine. */
function inheritanceChange (revision: number): Buffer {
  return Buffer.from(JSON.stringify({ revision, timestamp: new Date().toISOString(), type: 'inheritance-changed' }))
}

/** Removes `from` from an own change, so that programs get the same text from every release. */
function withoutOwnSource (change: Buffer): Buffer {
  const members = splitMembers(change)!
  if (members.get('from')?.equals(members.get('tenant')!) !== true) return change
  members.delete('from')
  return Buffer.from(`{${[...members].map(([name, value]) => `${JSON.stringify(name)}:${value.toString()}`).join()}}`)
}

/** Returns the revision after which the feed can continue. Reports if changes are missed. */
function skipGap (
  { code, problem }: RejectedError, since: number | 'now', isForeign: boolean, report: (reason: string) => void
): number | 'now' {
  switch (code) {
    case 'HISTORY_GONE':
      report(`missed the changes after revision ${since} and before revision ${problem.firstRevision}, because the history was deleted.`)
      return problem.firstRevision! - 1
    case 'REVISION_LOST':
      report(`a restore has undone the changes after revision ${problem.restored}, up to revision ${since}.`)
      return problem.restored!
    case 'RIGHTS_CHANGED':
      report('your permissions have changed or were revoked. Earlier changes of data that is now visible are missed.')
      return problem.revision ?? since
    default:
      return code === 'REVISION_AHEAD' && isForeign ? 'now' : since
  }
}

/** Converts the errors of a stream. */
function explained (error: unknown, url: string): ExplainedError {
  if (error instanceof ExplainedError) return error
  const problem = ChangewellError.from(error)
  return problem.status === null ? new ExplainedError(problem.message) : new RejectedError(problem, 'GET', url)
}

function warn (message: string): void {
  stderr.write(`changewell: ${message}\n`)
}
