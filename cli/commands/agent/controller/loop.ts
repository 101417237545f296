/* Collects the facts, asks the rules, and carries out their plan. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { Executor } from './executor.ts'
import type { Api } from './kubernetes/api.ts'
import type { Lease } from './kubernetes/lease.ts'
import { watchObjects } from './objects.ts'
import { decide } from './rules/decide.ts'
import {
  isOpening, spareIdOf, type Consumer, type Feed, type Objects, type Plan,
} from './rules/types.ts'
import { blocked } from './rules/workload.ts'
import { Scraper } from './scraper.ts'
import { Subscription, type SubscriptionContext } from './subscription.ts'

export interface LoopOptions extends Omit<SubscriptionContext, 'onChange' | 'requestsOf'> {
  api: Api
  /** It must be held. */
  lease: Lease
  hasSecrets: boolean
  /** Called whenever the cluster has accepted or refused each consumer. */
  onReady: () => void
}

/** The changes of this time share one pass. */
const gapMs = 100
/** Time alone can change a plan: a pod exceeds its timeout, or an action is due again. */
const passMs = { busy: 1000, idle: 30_000 }
/** Kubernetes allows 256 KiB of annotations, and a character can have three bytes. */
const noteLengthMax = 80_000

export class Loop {
  readonly #options: LoopOptions
  readonly #executor: Executor
  readonly #scraper: Scraper
  readonly #readObjects: () => Objects | string
  readonly #subscriptions = new Map<string, Subscription>()
  /** Their goodbye must arrive before a new consumer with the same id reports. */
  readonly #leaving = new Set<Subscription>()
  #wake = (): void => {}
  readonly #onChange = (): void => this.#wake()

  constructor (options: LoopOptions) {
    this.#options = options
    this.#executor = new Executor(options.api, this.#onChange)
    this.#scraper = new Scraper({
      publish: (notice) => this.#executor.publish(notice),
      onChange: this.#onChange,
    })
    this.#subscribe(parseNote(options.lease.note))
    this.#readObjects = watchObjects(options.api, options.hasSecrets, this.#onChange)
  }

  async run (): Promise<never> {
    for (;;) {
      const woken = new Promise<void>((resolve) => { this.#wake = resolve })
      const isBusy = await this.#pass()
      const timer = setTimeout(this.#onChange, isBusy ? passMs.busy : passMs.idle)
      await woken
      clearTimeout(timer)
      await sleep(gapMs)
    }
  }

  /** Returns false if nothing is under way. */
  async #pass (): Promise<boolean> {
    const { api: { namespace }, lease } = this.#options
    const feeds = new Map<string, Feed>()
    for (const [id, subscription] of this.#subscriptions) {
      if (!this.#leaving.has(subscription)) feeds.set(id, await subscription.read())
    }
    // A process that was suspended may have a successor by now.
    if (!lease.isHeld) return true
    const objects = this.#readObjects()
    if (typeof objects === 'string') {
      // The address of a pod can belong to another one by now.
      this.#scraper.pause()
      for (const subscription of this.#subscriptions.values()) subscription.report(blocked(objects))
      return true
    }

    const { failures } = this.#executor
    const plan = decide({ namespace, now: Date.now(), objects, feeds, failures })
    this.#scraper.update(plan.consumers)
    this.#executor.execute({ ...plan, warnings: [...plan.warnings, ...this.#scraper.warnings] })
    this.#updateSubscriptions(plan.consumers, feeds)
    lease.note = formatNote([...this.#subscriptions.values()])
    if (plan.consumers.every(({ id }) => isAnswered(feeds.get(id)))) this.#options.onReady()
    return isUnderWay(plan)
  }

  #updateSubscriptions (consumers: Consumer[], feeds: Map<string, Feed>): void {
    const opening = consumers.filter(({ id }) => isOpening(feeds.get(id)))
    const wanted = new Map(consumers.map((consumer) => [consumer.id, consumer]))
    for (const [id, subscription] of this.#subscriptions) {
      if (this.#leaving.has(subscription)) continue
      const consumer = wanted.get(id)
      if (consumer === undefined) {
        // A rollout would miss a program between this goodbye and the report of the successor.
        const mustStay = opening.some(({ tenant }) => tenant === subscription.consumer.tenant)
        if (!mustStay) void this.#unsubscribe(subscription)
      } else if (isDeepStrictEqual(consumer.collections, subscription.consumer.collections)) {
        subscription.reportKeepsSealed(consumer.keepsSealed)
        if (consumer.report !== undefined) subscription.report(consumer.report)
        if (consumer.isCompared === true) subscription.reportOften()
      } else {
        void this.#unsubscribe(subscription)
      }
    }
    this.#subscribe(consumers.filter(({ id }) => !this.#subscriptions.has(id)))
  }

  #subscribe (consumers: Array<Consumer & { confirmed?: number }>): void {
    const context: SubscriptionContext = {
      ...this.#options,
      onChange: this.#onChange,
      requestsOf: (id) => this.#scraper.countsFor(id),
    }
    const rankOf = ({ role }: Consumer): number => role === 'spare' ? 0 : 1
    const sparesFirst = consumers.toSorted((a, b) => rankOf(a) - rankOf(b))
    for (const { report, metrics, confirmed = 0, ...consumer } of sparesFirst) {
      const spare = this.#subscriptions.get(spareIdOf(consumer))
      // The end of the goodbye starts another pass.
      if (spare !== undefined && this.#leaving.has(spare)) continue
      this.#subscriptions.set(consumer.id, new Subscription(consumer, confirmed, context, spare))
    }
  }

  async #unsubscribe (subscription: Subscription): Promise<void> {
    this.#leaving.add(subscription)
    await subscription.leave()
    this.#leaving.delete(subscription)
    this.#subscriptions.delete(subscription.consumer.id)
    this.#wake()
  }
}

/**
 * The next controller continues these consumers with their last confirmation, and says goodbye for
 * those whose workload has gone in between.
 */
function formatNote (subscriptions: Subscription[]): string {
  const rows = subscriptions.map(({ consumer, confirmed }) => {
    const { id, role, tenant, collections, name, instance } = consumer
    return JSON.stringify([id, role, tenant, collections, name, instance, confirmed])
  })
  const note = `${rows.join('\n')}\n`
  return note.slice(0, note.lastIndexOf('\n', noteLengthMax))
}

function parseNote (note: string): Array<Consumer & { confirmed: number }> {
  return note.split('\n').filter((row) => row !== '').map((row) => {
    const [id, role, tenant, collections, name, instance, confirmed] = JSON.parse(row)
    return { id, role, tenant, collections, name, instance, confirmed }
  })
}

function isAnswered (feed: Feed | undefined): boolean {
  return feed?.isCurrent === true || feed?.isRefused === true
}

function isUnderWay ({ actions, consumers }: Plan): boolean {
  const isChanging = ({ report }: Consumer): boolean => (
    report !== undefined && report.readiness.state !== 'ready' && report.rejection === undefined)
  return actions.length > 0 || consumers.some(isChanging)
}
