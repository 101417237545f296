import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { Option, type Command } from 'commander'
import type { Consumer, ConsumerList } from '../../../model/consumer.ts'
import { ExplainedError } from '../../../model/explained-error.ts'
import { count } from '../../error-words.ts'
import { escapeLine } from '../../escape-controls.ts'
import { openCall, RejectedError, type Call } from '../call.ts'
import { durationOption } from '../duration.ts'
import { listConsumers, warnAboutUnreachable } from './consumers.ts'
import { undoWrite, type Write } from './undo-write.ts'

export interface WaitOptions {
  url: string
  /** Seconds. */
  wait?: number
  revertOnFailure?: true
}

const pollMsMax = 500
const listedMax = 20

/** Adds `--wait` and `--revert-on-failure` to a command that writes. */
export function addWaitOptions (command: Command): Command {
  return command
    .addOption(durationOption('--wait <duration>', 'Wait until all consumers have applied the write, such as 30s. Fails if one is late or rejects it.')
      .conflicts('dryRun'))
    .addOption(new Option('--revert-on-failure', 'Undo the write if --wait fails'))
    .hook('preAction', () => {
      const { wait, revertOnFailure } = command.opts<WaitOptions>()
      if (revertOnFailure && wait === undefined) command.error('--revert-on-failure needs --wait, such as --wait 30s')
    })
}

/** Call this before the write. Fails if the node or the permissions of the caller do not allow a wait. */
export async function assertCanWait ({ url, wait }: WaitOptions, tenant: string): Promise<void> {
  if (wait === undefined) return
  await listConsumers(await openCall(url), tenant, 'limit=0').catch((error: Error) => {
    // The write can create the tenant.
    if (error instanceof RejectedError && error.code === 'TENANT_NOT_FOUND') return
    throw new ExplainedError(`nothing was written, because --wait cannot list the consumers: ${error.message}`)
  })
}

/**
 * With `--wait`, waits until all live consumers that a write concerns have applied it. Without the revisions of a
 * write, they must have applied all changes so far.
 *
 * @throws ExplainedError if a consumer rejects the write or is late
 */
export async function waitForConsumers (
  { url, wait, revertOnFailure }: WaitOptions, written: Pick<Write, 'tenant'> & Partial<Write>
): Promise<void> {
  if (wait === undefined) return
  const call = await openCall(url)
  const revision = written.revision ?? await newestRevision(call, written.tenant)
  const write = { previous: revision, ...written, revision }
  const failure = await findFailure(call, write, wait)
  if (failure === null) return
  if (write.revision === write.previous) throw new ExplainedError(failure)
  const outcome = revertOnFailure ? await undoWrite(call, write) : 'The write remains. To undo such a write, add --revert-on-failure.'
  throw new ExplainedError(`${failure}\n${outcome}`)
}

async function newestRevision (call: Call, tenant: string): Promise<number> {
  const query = new URLSearchParams({ tenant, since: 'now' })
  return ((await call('GET', `/changes?${query}`)).body as { lastRevision: number }).lastRevision
}

/** Returns null if all consumers have applied the write. */
async function findFailure (call: Call, write: Write, seconds: number): Promise<string | null> {
  let deadline = performance.now() + seconds * 1000
  let hasRestarted = false
  const progress = new Progress(write)
  let error: Error | null = null
  for (let pollMs = 25; ; pollMs = Math.min(pollMs * 1.5, pollMsMax)) {
    let isLast = performance.now() >= deadline
    try {
      const list = await listConsumers(call, write.tenant, progress.query)
      progress.update(list)
      error = null
      if (list.incompleteSeconds > 0 && !hasRestarted) {
        stderr.write(`The cluster has just restarted. Waiting ${list.incompleteSeconds} s for its consumers to report again.\n`)
        deadline = Math.max(deadline, performance.now() + (list.incompleteSeconds + 1) * 1000)
        hasRestarted = true
        isLast = false
      }
      if (progress.isRejected || (isLast && !progress.isComplete)) return progress.describeFailure(seconds)
      if (progress.isComplete && list.incompleteSeconds === 0) return progress.finish()
    } catch (failure) {
      if (!(failure instanceof ExplainedError)) throw failure
      // A revert can delete the tenant.
      if (failure instanceof RejectedError && failure.code === 'TENANT_NOT_FOUND') return null
      error = failure
    }
    if (isLast) return `cannot confirm revision ${write.revision}: ${error?.message ?? 'the cluster has restarted again.'}`
    await sleep(Math.min(pollMs, Math.max(0, deadline - performance.now())))
  }
}

/** The state of the consumers that a write concerns. */
class Progress {
  readonly #write: Write
  /** Consumers that were live during the wait. If one falls silent, the write may have crashed it. */
  readonly #live = new Set<string>()
  #list: ConsumerList | null = null
  #pending: Consumer[] = []
  #applied = 0
  #shown = ''

  constructor (write: Write) {
    this.#write = write
  }

  get query (): string {
    const { previous, revision } = this.#write
    return `limit=100000&until=${revision}${revision > previous ? `&since=${previous}` : ''}`
  }

  get isComplete (): boolean {
    return this.#pending.length === 0
  }

  get isRejected (): boolean {
    return this.#pending.some(({ state }) => state === 'rejected')
  }

  update (list: ConsumerList): void {
    const { collection, revision } = this.#write
    const concerned = list.consumers.filter((consumer) => {
      const key = JSON.stringify([consumer.tenant, consumer.identity, consumer.name, consumer.instance])
      const isConcerned = collection === undefined || (consumer.collections?.includes(collection) ?? true)
      if (isConcerned && consumer.state !== 'silent') this.#live.add(key)
      return this.#live.has(key)
    })
    this.#list = list
    this.#pending = concerned.filter(({ state, lag }) => state === 'rejected' || lag > 0)
    this.#applied = concerned.length - this.#pending.length
    const text = `${this.#applied} of ${count(concerned.length, 'consumer')} ${this.#applied === 1 ? 'has' : 'have'} applied revision ${revision}.\n`
    if (text !== this.#shown && concerned.length > 0) stderr.write(this.#shown = text)
  }

  finish (): null {
    if (this.#live.size === 0) stderr.write('No live consumer reads this data, so there is nothing to wait for.\n')
    const ended = this.#live.size - this.#applied
    if (ended > 0) stderr.write(`Warning: ${count(ended, 'consumer')} ended during the wait.\n`)
    const silent = this.#list!.consumers.filter(({ state, lag }) => state === 'silent' && lag > 0).length
    if (silent > 0) stderr.write(`Ignored ${count(silent, 'silent consumer')}. To list them, run: changewell consumers\n`)
    warnAboutUnreachable(this.#list!)
    return null
  }

  describeFailure (seconds: number): string {
    const failed = this.#pending.filter(({ state }) => state === 'rejected' || !this.isRejected)
    const lines = failed.slice(0, listedMax).map(({ tenant, name, instance, state, revision, rejected }) => {
      const problem = state === 'rejected' ? rejected!.reason : `${state === 'silent' ? 'stopped reporting' : 'still'} at revision ${revision}`
      return `\n  ${escapeLine(`${name}${instance === '' ? '' : ` (${instance})`} in ${tenant}: ${problem}`)}`
    })
    if (failed.length > listedMax) lines.push(`\n  and ${failed.length - listedMax} more`)
    const { revision } = this.#write
    const verb = this.isRejected ? `rejected revision ${revision}` : `did not apply revision ${revision} within ${seconds} s`
    return `${count(failed.length, 'consumer')} ${verb}:${lines.join('')}`
  }
}
