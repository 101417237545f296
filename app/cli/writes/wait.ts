import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { count } from '../../../lib/amounts.ts'
import type { ChangePage, Tenant } from '../../../presentation/responses.ts'
import { gapsOf, type ConsumerList } from '../../../model/consumer.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { callOf, openCall, openStreamCall, RejectedError, type Call, type StreamCall } from '../api/call.ts'
import { durationOption } from '../options/duration.ts'
import { tenantPath } from '../api/paths.ts'
import { Confirmation, describe, listOf } from './confirmation.ts'
import { findReplaced, OtherValues, type KeyRevisions, type ListedPlace, type ListedValue } from './other-values.ts'
import { readChanges } from './revert-write.ts'
import { listConsumers } from '../api/consumers.ts'
import { undoWrite, type Write } from './undo-write.ts'

export interface WaitOptions {
  url: string
  /** Seconds. */
  wait?: number
  minConsumers?: number
  /** Seconds. */
  bake?: number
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
  confirmation: Confirmation
  others: OtherValues | null
  /** The last line of progress. */
  shown: string | null
  write: Written
  waitSeconds: number
  /** As in `performance.now()`. */
  deadline: number
  /** Null until `--bake` starts. */
  bakeEnd: number | null
  /** Consumers that return to a node extend the deadline at most to this time. Null before the first extension. */
  extensionEnd: number | null
}

interface Failure {
  reason: string
  /** True if another write is the cause, so an undo would not help. */
  keepsWrite?: boolean
  /** The command keeps waiting until this time, as in `performance.now()`. */
  waitsUntil?: number
}

/** Shorter than the gap between two reports of a consumer, so that the command sees each of them. */
const pollMsMax = 200
const bakePollMs = 1000

/** After `--bake`, consumers have at least this time for their next report. */
const lastReportMs = 60_000

/** A node waits at most this long for the consumers of a restart. */
const extensionMsMax = 600_000

/** Adds `--wait` and its options to a command that writes. */
export function addWaitOptions (command: Command): Command {
  return command
    .addOption(durationOption('--wait <duration>', 'Wait until all consumers have applied the write, such as 30s. Fails if one is late or rejects it.')
      .conflicts('dryRun'))
    .addOption(new Option('--min-consumers <number>', 'With --wait, fail unless this many consumers have applied the write').argParser(parseCount))
    .addOption(durationOption('--bake <duration>', 'After --wait, watch the consumers for this time, such as 2m. Fails if one fails, rejects the write or falls silent.'))
    .addOption(new Option('--revert-on-failure', 'Undo the write if --wait or --bake fails'))
    .hook('preAction', () => {
      const { wait, minConsumers, bake, revertOnFailure } = command.opts<WaitOptions>()
      const dependent = { '--min-consumers': minConsumers, '--bake': bake, '--revert-on-failure': revertOnFailure }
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
  const confirmation = new Confirmation({ ...write, consumersMin: options.minConsumers ?? 0 })
  const tenantIds: Watch['tenantIds'] = new Map()
  const failure = await findFailure({
    send,
    call,
    tenantIds,
    confirmation,
    others: otherValuesOf({ send, write, tenantIds }),
    shown: null,
    write,
    waitSeconds: options.wait,
    deadline: performance.now() + options.wait * 1000,
    bakeEnd: null,
    extensionEnd: null,
  }, options.bake)
  for (const warning of confirmation.warnings) stderr.write(`Warning: ${warning}\n`)
  if (failure === null) return
  if (write.revision === write.previous) throw new ExplainedError(failure.reason)
  if (failure.keepsWrite) throw new ExplainedError(`${failure.reason}\nNothing was undone.`)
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

/** Returns null if all consumers have applied the write, and still run with it after `--bake`. */
async function findFailure (watch: Watch, bakeSeconds: number | undefined): Promise<Failure | null> {
  const failure = await pollUntilConfirmed(watch)
  if (failure !== null) return failure
  if (watch.confirmation.progress === null) {
    stderr.write(`${await explainUnconfirmed(watch)}\n`)
    return null
  }
  if (bakeSeconds === undefined) return null
  stderr.write(`Watching the consumers for ${bakeSeconds} s.\n`)
  watch.bakeEnd = performance.now() + bakeSeconds * 1000
  watch.deadline = watch.bakeEnd + watch.waitSeconds * 1000
  watch.confirmation.bakeUntil(watch.bakeEnd)
  const lateFailure = await pollUntilConfirmed({ ...watch, extensionEnd: null })
  if (lateFailure === null) stderr.write(`The consumers still run with revision ${watch.write.revision}.\n`)
  return lateFailure
}

async function explainUnconfirmed (watch: Watch): Promise<string> {
  const { collection } = watch.write
  const lists = await list(watch).catch(() => [])
  const hasReaders = lists.flatMap(({ consumers }) => consumers).some(({ state, collections }) => (
    !['silent', 'failed'].includes(state) && (collection === undefined || collections?.includes(collection) !== false)))
  if (!hasReaders) return 'No live consumer reads this data, so nothing has confirmed it.'
  return 'The write changes no value of the live consumers, so nothing has confirmed it. Overrides hide it, or they read other data.'
}

async function pollUntilConfirmed (watch: Watch): Promise<Failure | null> {
  for (let pollMs = 25; ; pollMs = Math.min(pollMs * 1.5, watch.bakeEnd === null ? pollMsMax : bakePollMs)) {
    const askedAt = performance.now()
    const failure = await poll(watch, askedAt).catch((error: unknown): Failure => {
      if (!(error instanceof ExplainedError)) throw error
      return { reason: `cannot confirm revision ${watch.write.revision}: ${error.message}`, waitsUntil: watch.deadline }
    })
    if (askedAt >= (failure?.waitsUntil ?? 0)) return failure
    // A long list keeps the node busy, so it gets as much time for other requests.
    await sleep(Math.max(pollMs, performance.now() - askedAt))
  }
}

/** Asks for the consumers once. Returns null if they have confirmed the write. */
async function poll (watch: Watch, askedAt: number): Promise<Failure | null> {
  const { confirmation, bakeEnd, write: { previous, revision } } = watch
  const lists = await list(watch, revision > previous ? `&since=${previous}` : '')
  confirmation.update(lists, askedAt)
  const { gaps, progress, rejection, replacement } = confirmation
  const line = gaps.length > 0 ? `The list of consumers is incomplete. ${gaps.join(' ')}` : progress
  if (line !== null && line !== watch.shown) stderr.write(`${line}\n`)
  watch.shown = line
  if (rejection !== null) return { reason: rejection }
  if (replacement !== null) return { reason: replacement, keepsWrite: true }
  if (confirmation.isConfirmed) return await checkOtherValues(watch)
  extendWhileConsumersReturn(watch, lists)
  const awaitsLastReports = confirmation.isApplied && bakeEnd !== null
  return {
    reason: confirmation.describeTimeout(watch.waitSeconds),
    keepsWrite: confirmation.isBlameless,
    waitsUntil: Math.max(watch.deadline, awaitsLastReports ? bakeEnd + lastReportMs : 0),
  }
}

async function checkOtherValues (watch: Watch): Promise<Failure | null> {
  const { send, others, write, tenantIds, deadline } = watch
  if (others === null) return null
  const [all] = await list(watch)
  // The write has deleted the tenant.
  if (all === undefined) return null
  if (gapsOf(all).length > 0) throw new ExplainedError(gapsOf(all).join(' '))
  const lacking = await others.findLacking(all.consumers)
  if (lacking.length > 0) {
    const reason = `${count(lacking.length, 'consumer')} did not apply the unchanged keys:${listOf(lacking.map(describe))}`
    const isRejected = lacking.some(({ state }) => state === 'rejected')
    return { reason, keepsWrite: true, waitsUntil: isRejected ? 0 : deadline }
  }
  if (write.otherValues === undefined) return null
  const place = { tenant: tenantIds.get(write.tenant)!, collection: write.collection }
  const key = await findReplaced(send, place, write.otherValues)
  if (key === undefined) return null
  return { reason: `a later write or an expiry has replaced the imported key ${JSON.stringify(key)} before the end of the wait.`, keepsWrite: true }
}

/** Otherwise, a restart of a node or proxy would undo a good write. */
function extendWhileConsumersReturn (watch: Watch, lists: ConsumerList[]): void {
  const returning = lists.filter(({ restarted, busy = [] }) => restarted?.length !== 0 || busy.length > 0)
  const seconds = Math.max(0, ...returning.map(({ incompleteSeconds }) => incompleteSeconds))
  if (seconds === 0) return
  if (watch.extensionEnd === null) stderr.write(`Waiting ${seconds} s for the consumers to report again.\n`)
  watch.extensionEnd ??= performance.now() + extensionMsMax
  watch.deadline = Math.max(watch.deadline, Math.min(watch.extensionEnd, performance.now() + (seconds + 1) * 1000))
}

/** Lists the consumers of the tenants of the write, with their progress up to the write. */
async function list ({ call, write, tenantIds }: Watch, filter = ''): Promise<ConsumerList[]> {
  const { revision, tenant, tenants = [tenant] } = write
  const topmost = tenants.filter((name) => !tenants.some((other) => name.startsWith(`${other}/`)))
  const lists: ConsumerList[] = []
  for (const name of new Set(topmost)) {
    if (!tenantIds.has(name)) tenantIds.set(name, await idOf(call, name, write))
    const id = tenantIds.get(name)!
    if (id !== null) lists.push(await listConsumers(call, id, `limit=100000&until=${revision}${filter}`))
  }
  return lists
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
