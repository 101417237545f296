import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, Option, type Command } from 'commander'
import type { ConsumerList } from '../../../model/consumer.ts'
import { ExplainedError } from '../../../model/explained-error.ts'
import { openCall, RejectedError, type Call } from '../api/call.ts'
import { durationOption } from '../options/duration.ts'
import { tenantPath } from '../api/paths.ts'
import { Confirmation } from './confirmation.ts'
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
}

interface Watch {
  list: () => Promise<ConsumerList[]>
  confirmation: Confirmation
  show: (line: string | null) => void
  revision: number
  waitSeconds: number
}

interface Failure {
  reason: string
  /** True if another write is the cause, so an undo would not help. */
  keepsWrite?: boolean
}

/** Shorter than the gap between two reports of a consumer, so that the command sees each of them. */
const pollMsMax = 200
const bakePollMs = 1000

/** After `--bake`, consumers have at least this time for their next report. */
const lastReportMs = 60_000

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
  const call = await openCall(options.url)
  const revision = written.revision ?? await newestRevision(call, written.tenant)
  const write = { previous: revision, ...written, revision }
  const confirmation = new Confirmation({ ...write, consumersMin: options.minConsumers ?? 0 })
  const list = listerOf(call, write)
  const watch = { list, confirmation, show: changePrinter(), revision, waitSeconds: options.wait }
  const failure = await findFailure(watch, options.bake)
  for (const warning of confirmation.warnings) stderr.write(`Warning: ${warning}\n`)
  if (failure === null) return
  if (write.revision === write.previous) throw new ExplainedError(failure.reason)
  if (failure.keepsWrite) throw new ExplainedError(`${failure.reason}\nNothing was undone.`)
  const outcome = options.revertOnFailure ? await undoWrite(call, write) : `The write remains. To undo it, run: changewell undo ${revision}`
  throw new ExplainedError(`${failure.reason}\n${outcome}`)
}

async function newestRevision (call: Call, tenant: string): Promise<number> {
  const query = new URLSearchParams({ tenant, since: 'now' })
  return ((await call('GET', `/changes?${query}`)).body as { lastRevision: number }).lastRevision
}

/** Returns null if all consumers have applied the write, and still run with it after `--bake`. */
async function findFailure (watch: Watch, bakeSeconds: number | undefined): Promise<Failure | null> {
  const { confirmation, revision } = watch
  const failure = await pollUntilConfirmed(watch, null)
  if (failure !== null) return failure
  if (confirmation.progress === null) {
    stderr.write('No live consumer reads this data, so nothing has confirmed it.\n')
    return null
  }
  if (bakeSeconds === undefined) return null
  stderr.write(`Watching the consumers for ${bakeSeconds} s.\n`)
  const bakeEnd = performance.now() + bakeSeconds * 1000
  confirmation.bakeUntil(bakeEnd)
  const lateFailure = await pollUntilConfirmed(watch, bakeEnd)
  if (lateFailure === null) stderr.write(`The consumers still run with revision ${revision}.\n`)
  return lateFailure
}

/** @param bakeEnd as in `performance.now()`. The time of `--wait` starts then, or at once if it is null. */
async function pollUntilConfirmed (watch: Watch, bakeEnd: number | null): Promise<Failure | null> {
  const { list, confirmation, show, revision, waitSeconds } = watch
  let deadline = (bakeEnd ?? performance.now()) + waitSeconds * 1000
  let hasRestarted = false
  for (let pollMs = 25; ; pollMs = Math.min(pollMs * 1.5, bakeEnd === null ? pollMsMax : bakePollMs)) {
    const askedAt = performance.now()
    const lists = await list().catch((error: Error) => {
      if (error instanceof ExplainedError) return error
      throw error
    })
    if (lists instanceof ExplainedError) {
      if (askedAt >= deadline) return { reason: `cannot confirm revision ${revision}: ${lists.message}` }
    } else {
      confirmation.update(lists, askedAt)
      const { gaps, progress, rejection, replacement, isApplied } = confirmation
      show(gaps.length > 0 ? `The list of consumers is incomplete. ${gaps.join(' ')}` : progress)
      if (rejection !== null) return { reason: rejection }
      if (replacement !== null) return { reason: replacement, keepsWrite: true }
      if (confirmation.isConfirmed) return null
      const restartSeconds = secondsAfterRestart(lists)
      if (restartSeconds > 0 && !hasRestarted) {
        stderr.write(`Waiting ${restartSeconds} s for the consumers to report again.\n`)
        deadline = Math.max(deadline, performance.now() + (restartSeconds + 1) * 1000)
        hasRestarted = true
      }
      const awaitsLastReports = isApplied && bakeEnd !== null && askedAt < bakeEnd + lastReportMs
      if (askedAt >= deadline && !awaitsLastReports) {
        return { reason: confirmation.describeTimeout(waitSeconds), keepsWrite: confirmation.isBlameless }
      }
    }
    // A long list keeps the node busy, so it gets as much time for other requests.
    await sleep(Math.max(pollMs, performance.now() - askedAt))
  }
}

function secondsAfterRestart (lists: ConsumerList[]): number {
  return Math.max(0, ...lists.filter(({ restarted }) => restarted?.length !== 0).map((list) => list.incompleteSeconds))
}

/** Returns a function that prints a line unless it is the same as the last one. */
function changePrinter (): Watch['show'] {
  let last: string | null = null
  return (line) => {
    if (line !== null && line !== last) stderr.write(`${line}\n`)
    last = line
  }
}

/** Returns a function that lists the consumers that a write concerns. */
function listerOf (call: Call, write: Written): () => Promise<ConsumerList[]> {
  const { previous, revision, tenant, tenants = [tenant] } = write
  const query = `limit=100000&until=${revision}${revision > previous ? `&since=${previous}` : ''}`
  const topmost = tenants.filter((name) => !tenants.some((other) => name.startsWith(`${other}/`)))
  /** The name of a tenant can pass to another one during the wait. Null for a tenant that the write has deleted. */
  const ids = new Map<string, string | null>()
  return async () => {
    const lists: ConsumerList[] = []
    for (const name of new Set(topmost)) {
      if (!ids.has(name)) ids.set(name, await idOf(call, name, write))
      const id = ids.get(name)!
      if (id !== null) lists.push(await listConsumers(call, id, query))
    }
    return lists
  }
}

async function idOf (call: Call, tenant: string, write: Write): Promise<string | null> {
  try {
    return ((await call('GET', `${tenantPath(tenant)}?consistency=linearizable`)).body as { id: string }).id
  } catch (error) {
    if (isMissingTenant(error) && await deletesTenant(call, tenant, write)) return null
    throw error
  }
}

async function deletesTenant (call: Call, name: string, { previous, revision }: Write): Promise<boolean> {
  interface Page { changes: Array<{ revision: number, type: string, tenant: string }>, lastRevision: number }
  for (let since = previous; since < revision;) {
    const { changes, lastRevision } = (await call('GET', `/changes?since=${since}`)).body as Page
    const deletions = changes.filter((change) => change.type === 'tenant-delete' && change.revision <= revision)
    if (deletions.some(({ tenant }) => `${name}/`.startsWith(`${tenant}/`))) return true
    since = lastRevision
  }
  return false
}

function isMissingTenant (error: unknown): boolean {
  return error instanceof RejectedError && error.code === 'TENANT_NOT_FOUND'
}
