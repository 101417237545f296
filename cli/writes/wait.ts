import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { count } from '../../lib/amounts.ts'
import type { ChangePage, Tenant } from '../../presentation/responses.ts'
import { consumerName, consumerProblem, type ConsumerList } from '../../model/consumer.ts'
import { returnMsMax, type Verdict } from '../../model/verdict/types.ts'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { callOf, openCall, openStreamCall, RejectedError, type Call, type StreamCall } from '../api/call.ts'
import { durationOption } from '../options/duration.ts'
import { tenantPath } from '../api/paths.ts'
import { VerdictSource } from './ask-verdict.ts'
import { findReplaced, OtherValues, type KeyRevisions, type ListedPlace, type ListedValue } from './other-values.ts'
import { readChanges } from './revert-write.ts'
import { listConsumers } from '../api/consumers.ts'
import { undoWrite, type Write } from './undo-write.ts'
import { failureOf, listOf, progressOf, warningsOf } from './verdict-text.ts'

export interface WaitOptions {
  url: string
  /** Seconds. */
  wait?: number
  minConsumers?: number
  /** Seconds. */
  bake?: number
  strict?: true
  revertOnFailure?: true
}

interface Written extends Write {
  /** Replaces `tenant` for a write to several tenants. */
  tenants?: string[]
  /** Keys of the collection that the consumers must also have. See `OtherValues`. */
  otherValues?: KeyRevisions
  /** Like `otherValues`, but for several collections. Later writes may replace these values. */
  listUnchanged?: (place: ListedPlace) => Promise<Array<Pick<ListedValue, 'revision' | 'isTemporary'>>>
}

interface Watch {
  send: StreamCall
  call: Call
  /** The name of a tenant can pass to another one during the wait. Null for a tenant that the write has deleted. */
  tenantIds: Map<string, string | null>
  source: VerdictSource
  /** The last one. */
  verdict: Verdict | null
  others: OtherValues | null
  /** The last line of progress. */
  shown: string | null
  write: Written
  options: WaitOptions & { wait: number }
  /** These times are as in `performance.now()`. */
  startedAt: number
  deadline: number
  /** Null until `--bake` starts. */
  bakeStart: number | null
  /** The time for which the deadline has waited for consumers that reconnect. */
  excusedMs: number
}

interface Failure {
  reason: string
  /** True if an undo would not help. */
  keepsWrite?: boolean
  note?: string
  /** True if more time changes nothing. */
  isFinal?: boolean
}

/** Shorter than the gap between two reports of a consumer, so that the command sees each of them. */
const pollMsMax = 200
const bakePollMs = 1000

/** After `--bake`, consumers have at least this time for their next report. */
const lastReportMs = 60_000

/** Adds `--wait` and its options to a command that writes. */
export function addWaitOptions (command: Command): Command {
  return command
    .addOption(durationOption('--wait <duration>', 'Wait until all consumers have applied the write, such as 30s. Fails if one is late or rejects it. Follows a rollout to its end first, however long that takes.')
      .conflicts('dryRun'))
    .addOption(new Option('--min-consumers <number>', 'With --wait, fail unless this many consumers have applied the write').argParser(parseCount))
    .addOption(durationOption('--bake <duration>', 'After --wait, watch the consumers for this time, such as 2m. Fails if one rejects the write, or if more than a quarter of a program crash or hang.'))
    .addOption(new Option('--strict', 'With --wait, fail if any consumer is lost or rejects its values, as before you revoke an old password'))
    .addOption(new Option('--revert-on-failure', 'Undo the write if --wait or --bake fails'))
    .hook('preAction', () => {
      const { wait, minConsumers, bake, strict, revertOnFailure } = command.opts<WaitOptions>()
      const dependent = { '--min-consumers': minConsumers, '--bake': bake, '--strict': strict, '--revert-on-failure': revertOnFailure }
      for (const [flag, value] of Object.entries(dependent)) {
        if (value !== undefined && wait === undefined) command.error(`${flag} needs --wait, such as --wait 30s`)
      }
    })
}

function parseCount (text: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Write a whole number, such as 3.')
}

/** Call this before the write. Fails if the node or the permissions of the caller do not allow a wait. */
export async function assertCanWait ({ url, wait }: WaitOptions, tenant: string): Promise<void> {
  if (wait === undefined) return
  await listConsumers(await openCall(url), tenant, 'limit=0').catch((error: Error) => {
    // The write can create the tenant.
    if (isMissingTenant(error)) return
    throw new ExplainedError(`nothing was written, because --wait cannot list the consumers: ${error.message}`)
  })
}

/**
 * With `--wait`, waits until all live consumers that a write concerns have applied it. Without the revisions of a
 * write, they must have applied all changes so far.
 *
 * @throws ExplainedError if the consumers have not confirmed the write
 */
export async function waitForConsumers (
  options: WaitOptions, written: Pick<Write, 'tenant'> & Partial<Written>
): Promise<void> {
  if (options.wait === undefined) return
  const send = await openStreamCall(options.url)
  const call = callOf(send)
  const revision = written.revision ?? await newestRevision(call, written.tenant)
  const write = { previous: revision, ...written, revision }
  const tenantIds: Watch['tenantIds'] = new Map()
  const startedAt = performance.now()
  const watch: Watch = {
    send,
    call,
    tenantIds,
    source: new VerdictSource(call),
    verdict: null,
    others: otherValuesOf({ send, write, tenantIds }),
    shown: null,
    write,
    options: { ...options, wait: options.wait },
    startedAt,
    deadline: startedAt + options.wait * 1000,
    bakeStart: null,
    excusedMs: 0,
  }
  const failure = await findFailure(watch)
  const { verdict } = watch
  for (const warning of verdict === null ? [] : warningsOf(verdict)) stderr.write(`Warning: ${warning}\n`)
  const isAboutInstances = verdict !== null && verdict.expected + verdict.ended.count > 0 && (failure === null || verdict.result !== 'good')
  if (isAboutInstances) stderr.write(`${escapeLine(verdict.summary)}.\n`)
  if (failure === null) return
  if (write.revision === write.previous) throw new ExplainedError(failure.reason)
  if (failure.keepsWrite) throw new ExplainedError(`${failure.reason}\nNothing was undone.${failure.note ?? ''}`)
  const outcome = options.revertOnFailure ? await undoWrite(call, write) : `The write remains. To undo it, run: changewell undo ${revision}`
  throw new ExplainedError(`${failure.reason}\n${outcome}`)
}

function otherValuesOf ({ send, write, tenantIds }: Pick<Watch, 'send' | 'write' | 'tenantIds'>): OtherValues | null {
  const { tenant, collection, previous, otherValues, listUnchanged } = write
  if (otherValues?.size) return new OtherValues(send, collection, async () => otherValues.values())
  if (listUnchanged === undefined) return null
  return new OtherValues(send, collection, async () => {
    const values = await listUnchanged({ tenant: tenantIds.get(tenant)!, collection })
    const unchanged = values.filter(({ revision, isTemporary }) => revision <= previous && !isTemporary)
    return unchanged.map(({ revision }) => revision)
  })
}

async function newestRevision (call: Call, tenant: string): Promise<number> {
  const query = new URLSearchParams({ tenant, since: 'now' })
  return (await call<ChangePage>('GET', `/changes?${query}`)).body.lastRevision
}

/** Returns null if the consumers have applied the write, and still run with it after `--bake`. */
async function findFailure (watch: Watch): Promise<Failure | null> {
  const { bake, wait } = watch.options
  const failure = await pollUntilGood(watch)
  if (failure !== null) return failure
  if ((watch.verdict?.expected ?? 0) === 0) {
    stderr.write(`${await explainUnconfirmed(watch)}\n`)
    return null
  }
  if (bake === undefined) return null
  stderr.write(`Watching the consumers for ${bake} s.\n`)
  watch.bakeStart = performance.now()
  // A process that has replaced another one can need the same time again to prove itself.
  watch.deadline = watch.bakeStart + 3 * bake * 1000 + wait * 1000
  const lateFailure = await pollUntilGood(watch)
  if (lateFailure === null) stderr.write(`The consumers still run with revision ${watch.write.revision}.\n`)
  return lateFailure
}

async function explainUnconfirmed (watch: Watch): Promise<string> {
  const { collection } = watch.write
  const lists = await list(watch).catch(() => [])
  const all = lists.flatMap(({ consumers }) => consumers)
  if (all.some(({ revoked }) => revoked)) return 'No live consumer has confirmed the write, and some have lost their access.'
  const hasReaders = all.some(({ state, collections }) => (
    !['silent', 'failed'].includes(state) && (collection === undefined || collections?.includes(collection) !== false)))
  if (!hasReaders) return 'No live consumer reads this data, so nothing has confirmed it.'
  return 'The write changes no value of the live consumers, so nothing has confirmed it. Overrides hide it, or they read other data.'
}

async function pollUntilGood (watch: Watch): Promise<Failure | null> {
  for (let pollMs = 25; ; pollMs = Math.min(pollMs * 1.5, watch.bakeStart === null ? pollMsMax : bakePollMs)) {
    const askedAt = performance.now()
    const failure = await poll(watch, askedAt).catch((error: unknown): Failure => {
      if (!(error instanceof ExplainedError)) throw error
      return { reason: `cannot confirm revision ${watch.write.revision}: ${error.message}`, keepsWrite: watch.verdict?.keepsWrite === true }
    })
    const { cause, isReturning = false } = watch.verdict ?? {}
    const isExcused = isReturning && watch.excusedMs < returnMsMax
    const isOverdue = !isExcused && askedAt >= watch.deadline + (cause === 'baking' ? lastReportMs : 0)
    if (failure === null || failure.isFinal || isOverdue) return failure
    if (isExcused && watch.excusedMs === 0) stderr.write('Waiting for the consumers to report again.\n')
    // A long list keeps the node busy, so it gets as much time for other requests.
    await sleep(Math.max(pollMs, performance.now() - askedAt))
    const excusedMs = isExcused ? performance.now() - askedAt : 0
    watch.excusedMs += excusedMs
    watch.deadline += excusedMs
  }
}

/** Asks for the verdict once. Returns null if it is good. */
async function poll (watch: Watch, askedAt: number): Promise<Failure | null> {
  const { source, bakeStart, write: { previous, revision, collection } } = watch
  const { wait, bake, minConsumers = 0, strict: isStrict = false } = watch.options
  const tenants = await idsOf(watch)
  // The write has deleted its tenants.
  if (tenants.length === 0) return null
  const verdict = await source.ask({
    tenants,
    since: previous,
    until: revision,
    collection,
    bakeSeconds: bakeStart === null ? 0 : bake!,
    watchedSeconds: Math.max(0, askedAt - (bakeStart ?? askedAt)) / 1000,
    waitedSeconds: (askedAt - watch.startedAt) / 1000,
    minConsumers,
    strict: isStrict,
    habits: watch.verdict?.habits,
  })
  watch.verdict = verdict
  // During --bake, the numbers would change with each restart.
  const line = bakeStart === null || verdict.cause === 'incomplete' ? progressOf(verdict, revision) : watch.shown
  if (line !== null && line !== watch.shown) stderr.write(`${line}\n`)
  watch.shown = line
  if (verdict.result === 'good') return await checkOtherValues(watch)
  const isReplaced = verdict.cause === 'replaced'
  const isBaking = bakeStart !== null
  const awaited = { revision, waitSeconds: wait, consumersMin: minConsumers, isBaking, isStrict }
  return {
    reason: failureOf(verdict, awaited),
    keepsWrite: verdict.keepsWrite,
    note: isReplaced ? '' : ` The consumers have a problem with other values too. To undo the write anyway, run: changewell undo ${revision}`,
    isFinal: verdict.result === 'bad' || isReplaced,
  }
}

async function checkOtherValues (watch: Watch): Promise<Failure | null> {
  const { send, others, write, tenantIds } = watch
  if (others === null) return null
  const [all] = await list(watch)
  // The write has deleted the tenant.
  if (all === undefined) return null
  const lacking = await others.findLacking(all.consumers)
  if (lacking.length > 0) {
    const lines = lacking.map((consumer) => `${consumerName(consumer)}: ${consumerProblem(consumer)}`)
    const reason = `${count(lacking.length, 'consumer')} did not apply the unchanged keys:${listOf(lines)}`
    return { reason, keepsWrite: true, isFinal: lacking.some(({ state }) => state === 'rejected') }
  }
  if (write.otherValues === undefined) return null
  const place = { tenant: tenantIds.get(write.tenant)!, collection: write.collection }
  const key = await findReplaced(send, place, write.otherValues)
  if (key === undefined) return null
  return { reason: `a later write or an expiry has replaced the imported key ${JSON.stringify(key)} before the end of the wait.`, keepsWrite: true, isFinal: true }
}

/** Lists the consumers of the tenants of the write, with their progress up to the write. */
async function list (watch: Watch): Promise<ConsumerList[]> {
  const lists: ConsumerList[] = []
  for (const id of await idsOf(watch)) lists.push(await listConsumers(watch.call, id, `limit=100000&until=${watch.write.revision}`))
  return lists
}

/** Returns the ids of the topmost tenants of the write that still exist. */
async function idsOf ({ call, write, tenantIds }: Watch): Promise<string[]> {
  const { tenant, tenants = [tenant] } = write
  const topmost = [...new Set(tenants)].filter((name) => !tenants.some((other) => name.startsWith(`${other}/`)))
  for (const name of topmost) if (!tenantIds.has(name)) tenantIds.set(name, await idOf(call, name, write))
  return topmost.flatMap((name) => tenantIds.get(name) ?? [])
}

async function idOf (call: Call, tenant: string, { previous, revision }: Write): Promise<string | null> {
  try {
    return (await call<Tenant>('GET', `${tenantPath(tenant)}?consistency=linearizable`)).body.id
  } catch (error) {
    const changes = isMissingTenant(error) ? await readChanges(call, {}, previous, revision) : []
    if (changes.some((change) => change.type === 'tenant-delete' && `${tenant}/`.startsWith(`${change.tenant}/`))) return null
    throw error
  }
}

function isMissingTenant (error: unknown): boolean {
  return error instanceof RejectedError && error.code === 'TENANT_NOT_FOUND'
}
