import { stderr } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { count } from '../../lib/amounts.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { consumerName, consumerProblem, isLive, type Consumer } from '../../model/consumer.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import { Watch } from '../../model/verdict/watch.ts'
import { callOf, isRejection, type StreamCall } from '../api/call.ts'
import { hasLostCredentials } from '../api/lost-credentials.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { VerdictSource } from './ask-verdict.ts'
import { findReplaced, OtherValues } from './other-values.ts'
import { printNewLines, startingLinesOf } from './starting-consumers.ts'
import type { Write } from './undo-write.ts'
import { failureOf, listOf, progressOf } from './verdict-text.ts'
import { warnAboutUnopened } from './unopened-values.ts'
import { WrittenTenants } from './written-tenants.ts'
import type { AppliedWrite } from '../api/write-plan.ts'

export type Written = AppliedWrite & Write

export interface Demands {
  waitSeconds: number
  /** 0 without `--bake`. */
  bakeSeconds: number
  consumersMin: number
  isStrict: boolean
}

export interface Failure {
  reason: string
  /** True if an undo would not help. */
  keepsWrite?: boolean
  note?: string
  /** True if more time changes nothing. */
  isFinal?: boolean
  /** True if the credentials have ended, so the command can neither judge nor undo the write. */
  isUnknown?: boolean
}

const noun = instanceNoun(stderr)

const firstPollMs = 25

/** Shorter than the gap between two reports of a consumer, so the command sees each of them. */
const confirmPollMsMax = 200
const bakePollMsMax = 1000

/** Drives the `Watch` of `--wait` and `--bake`: asks a node for verdicts, and prints progress. */
export class ConsumerWait {
  readonly #url: string
  readonly #send: StreamCall
  readonly #write: Written
  readonly #demands: Demands
  readonly #watch: Watch
  readonly #tenants: WrittenTenants
  readonly #source: VerdictSource
  readonly #others: OtherValues | null
  readonly #startedAt = performance.now()
  readonly #shownStarting = new Set<string>()
  /** The last one. */
  #verdict: Verdict | null = null
  /** The last poll has ended with an error. */
  #isCutOff = false
  /** That error came from a stale node, which also keeps the consumers from reporting. */
  #isNodeStale = false
  #shownProgress: string | null = null
  #hasShownExcuse = false

  constructor (url: string, send: StreamCall, write: Written, demands: Demands) {
    const plan = { confirmMs: demands.waitSeconds * 1000, bakeMs: demands.bakeSeconds * 1000 }
    this.#url = url
    this.#send = send
    this.#write = write
    this.#demands = demands
    this.#watch = new Watch('command', plan)
    this.#tenants = new WrittenTenants(callOf(send), write)
    this.#source = new VerdictSource(callOf(send))
    this.#others = this.#otherValues()
  }

  /** Null if the last poll has failed, because the consumers may have changed since. */
  get verdict (): Verdict | null {
    return this.#isCutOff ? null : this.#verdict
  }

  get #excuse (): Pick<Verdict, 'isReturning' | 'cause'> | null {
    return this.#isCutOff && this.#isNodeStale ? { isReturning: true } : this.verdict
  }

  /** Returns null if the consumers have applied the write, and still run with it after `--bake`. */
  async findFailure (): Promise<Failure | null> {
    const failure = await this.#pollUntilGood(confirmPollMsMax)
    if (failure !== null) return failure
    if ((this.#verdict?.expected ?? 0) === 0) {
      stderr.write(`${await this.#explainUnconfirmed()}\n`)
      return null
    }
    // The write is confirmed, so a failed request for this warning must not fail the command.
    await warnAboutUnopened(callOf(this.#send), await this.#tenants.ids(), this.#write)
      .catch((error: unknown) => { if (!(error instanceof ExplainedError)) throw error })
    if (this.#watch.phase === 'done') return null
    stderr.write(`Watching the ${noun}s for ${this.#demands.bakeSeconds} s.\n`)
    const lateFailure = await this.#pollUntilGood(bakePollMsMax)
    if (lateFailure !== null) return lateFailure
    stderr.write(`The ${noun}s still run with revision ${this.#write.revision}.\n`)
    return null
  }

  /** Returns null when the current phase of the watch has passed. */
  async #pollUntilGood (pollMsMax: number): Promise<Failure | null> {
    const watch = this.#watch
    for (let pollMs = firstPollMs; ; pollMs = Math.min(pollMs * 1.5, pollMsMax)) {
      const askedAt = performance.now()
      watch.countWaiting(askedAt, this.#excuse)
      watch.countBaking(askedAt)
      const failure = await this.#poll(askedAt).catch((error: unknown) => this.#failureAfter(error))
      if (failure === null) {
        const now = performance.now()
        // The deadline of --bake starts at the confirmation, so this poll must count.
        watch.countWaiting(now, null)
        watch.pass(now)
        return null
      }
      if (failure.isFinal) return failure
      if (watch.isExcused(this.#excuse)) this.#showExcuse()
      else if (watch.isOverdue(this.verdict)) return failure
      // A long list keeps the node busy, so it gets as much time for other requests.
      await sleep(Math.max(pollMs, performance.now() - askedAt))
    }
  }

  /** Asks for the verdict once. Returns null if it is good. */
  async #poll (askedAt: number): Promise<Failure | null> {
    const { previous, revision, collection } = this.#write
    const { consumersMin, isStrict } = this.#demands
    const tenants = await this.#tenants.ids()
    // The write has deleted its tenants.
    if (tenants.length === 0) return null
    const { bakeMs, watchedMs } = this.#watch.timing(askedAt)
    const verdict = await this.#source.ask({
      tenants,
      since: previous,
      until: revision,
      collection,
      bakeSeconds: bakeMs / 1000,
      watchedSeconds: watchedMs / 1000,
      waitedSeconds: (askedAt - this.#startedAt) / 1000,
      minConsumers: consumersMin,
      strict: isStrict,
      habits: this.#verdict?.habits,
    })
    this.#verdict = verdict
    this.#showProgress(verdict)
    const isGood = verdict.result === 'good'
    const failure = isGood ? await this.#checkOtherValues() : this.#failureOf(verdict)
    if (this.#isCutOff) stderr.write('The instances can be watched again.\n')
    this.#isCutOff = false
    return failure
  }

  #failureOf (verdict: Verdict): Failure {
    const { revision } = this.#write
    const isBaking = this.#watch.phase === 'baking'
    const isReplaced = verdict.cause === 'replaced'
    const note = ` The ${noun}s have a problem with other values too. ` +
      `To undo the write anyway, run: changewell undo ${revision}`
    return {
      reason: failureOf(verdict, { ...this.#demands, revision, isBaking }),
      keepsWrite: verdict.keepsWrite,
      note: isReplaced ? '' : note,
      isFinal: verdict.result === 'bad' || isReplaced,
    }
  }

  /** A node that does not answer can return before the deadline, so this failure is not final. */
  async #failureAfter (error: unknown): Promise<Failure> {
    if (!(error instanceof ExplainedError)) throw error
    if (await hasLostCredentials(error, this.#url)) {
      this.#isCutOff = true
      return { reason: error.message, isFinal: true, isUnknown: true }
    }
    if (!this.#isCutOff) stderr.write(`Cannot watch the instances, retrying: ${error.message}\n`)
    this.#isCutOff = true
    this.#isNodeStale = isRejection(error, 'NODE_STALE')
    return {
      reason: `cannot confirm revision ${this.#write.revision}: ${error.message}`,
      keepsWrite: this.#verdict?.keepsWrite === true,
    }
  }

  #showProgress (verdict: Verdict): void {
    // During --bake, the numbers would change with each restart.
    if (this.#watch.phase === 'baking' && verdict.cause !== 'incomplete') return
    const line = progressOf(verdict, this.#write.revision)
    if (line !== null && line !== this.#shownProgress) stderr.write(`${line}\n`)
    this.#shownProgress = line
    printNewLines(startingLinesOf(verdict), this.#shownStarting)
  }

  #showExcuse (): void {
    if (!this.#hasShownExcuse) stderr.write(`Waiting for the ${noun}s to report again.\n`)
    this.#hasShownExcuse = true
  }

  async #explainUnconfirmed (): Promise<string> {
    const { collection } = this.#write
    const lists = await this.#tenants.listConsumers().catch(() => [])
    const all = lists.flatMap(({ consumers }) => consumers)
    if (all.some(({ revoked }) => revoked)) {
      return `No live ${noun} has confirmed the write, and some have lost their access.`
    }
    const readsCollection = ({ collections }: Consumer): boolean => (
      collection === undefined || collections?.includes(collection) !== false)
    if (!all.filter(isLive).some(readsCollection)) {
      return `No live ${noun} reads this data, so nothing has confirmed it.`
    }
    return `The write changes no value of the live ${noun}s, so nothing has confirmed it. ` +
      'Overrides hide it, or they read other data.'
  }

  #otherValues (): OtherValues | null {
    const { tenant, collection, previous, otherValues, listUnchanged } = this.#write
    if (otherValues?.size) {
      return new OtherValues(this.#send, collection, async () => otherValues.values())
    }
    if (listUnchanged === undefined) return null
    return new OtherValues(this.#send, collection, async () => {
      const values = await listUnchanged({ tenant: this.#tenants.idOf(tenant), collection })
      return values
        .filter(({ revision, isTemporary }) => revision <= previous && !isTemporary)
        .map(({ revision }) => revision)
    })
  }

  async #checkOtherValues (): Promise<Failure | null> {
    if (this.#others === null) return null
    const [list] = await this.#tenants.listConsumers()
    // The write has deleted the tenant.
    if (list === undefined) return null
    const lacking = await this.#others.findLacking(list.consumers)
    if (lacking.length > 0) return failureOfLacking(lacking)

    const { tenant, collection, otherValues } = this.#write
    if (otherValues === undefined) return null
    const subtree = { tenant: this.#tenants.idOf(tenant), collection }
    const key = await findReplaced(this.#send, subtree, otherValues)
    if (key === undefined) return null
    const reason = 'a later write or an expiry has replaced the imported key ' +
      `${JSON.stringify(key)} before the end of the wait.`
    return { reason, keepsWrite: true, isFinal: true }
  }
}

function failureOfLacking (lacking: Consumer[]): Failure {
  const lines = lacking.map((each) => `${consumerName(each)}: ${consumerProblem(each)}`)
  const consumers = count(lacking.length, noun)
  return {
    reason: `${consumers} did not apply the unchanged keys:${listOf(lines)}`,
    keepsWrite: true,
    isFinal: lacking.some(({ state }) => state === 'rejected'),
  }
}
