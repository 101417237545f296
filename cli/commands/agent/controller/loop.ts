/* Collects the facts, asks the rules, and carries out their plan. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Executor } from './executor.ts'
import type { Api } from './kubernetes/api.ts'
import type { Lease } from './kubernetes/lease.ts'
import { watchObjects } from './objects.ts'
import { decide } from './rules/decide.ts'
import {
  formatPairs, parsePairs, type Consumer, type Feed, type Objects, type Plan,
} from './rules/types.ts'
import { blocked } from './rules/workload.ts'
import { Subscription, type SubscriptionContext } from './subscription.ts'

export interface LoopOptions extends Omit<SubscriptionContext, 'onChange'> {
  api: Api
  /** It must be held. */
  lease: Lease
  hasSecrets: boolean
}

/** The changes of this time share one pass. */
const gapMs = 100
/** Time alone can change a plan: a pod exceeds its timeout, or an action is due again. */
const passMs = { busy: 1000, idle: 30_000 }

export class Loop {
  readonly #options: LoopOptions
  readonly #executor: Executor
  readonly #readObjects: () => Objects | string
  readonly #subscriptions = new Map<string, Subscription>()
  /** The ids of the consumers whose goodbye must arrive before their next report. */
  readonly #closing = new Set<string>()
  /** The revision that each consumer has confirmed under the previous controller. */
  readonly #inherited: Map<string, string>
  #wake = (): void => {}
  readonly #onChange = (): void => this.#wake()

  constructor (options: LoopOptions) {
    this.#options = options
    this.#inherited = parsePairs(options.lease.note)
    this.#executor = new Executor(options.api, this.#onChange)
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
    for (const [id, subscription] of this.#subscriptions) feeds.set(id, await subscription.read())
    // A process that was suspended may have a successor by now.
    if (!lease.isHeld) return true
    const objects = this.#readObjects()
    if (typeof objects === 'string') {
      for (const subscription of this.#subscriptions.values()) subscription.report(blocked(objects))
      return true
    }

    const { failures } = this.#executor
    const plan = decide({ namespace, now: Date.now(), objects, feeds, failures })
    this.#executor.execute(plan)
    this.#updateSubscriptions(plan.consumers)
    const workloads = [...this.#subscriptions].filter(([, each]) => each.consumer.role !== 'spare')
    lease.note = formatPairs(workloads.map(([id, { confirmed }]) => [id, confirmed])) ?? ''
    return isUnderWay(plan)
  }

  #updateSubscriptions (consumers: Consumer[]): void {
    const wanted = new Map(consumers.map((consumer) => [consumer.id, consumer]))
    for (const [id, subscription] of this.#subscriptions) {
      const { collections } = subscription.consumer
      if (wanted.get(id)?.collections.join('/') === collections.join('/')) continue
      this.#subscriptions.delete(id)
      this.#closing.add(id)
      void subscription.close().then(() => {
        this.#closing.delete(id)
        this.#wake()
      })
    }

    const context = { ...this.#options, onChange: this.#onChange }
    for (const [id, consumer] of wanted) {
      const known = this.#subscriptions.get(id)
      if (known !== undefined && consumer.report !== undefined) known.report(consumer.report)
      if (known !== undefined || this.#closing.has(id)) continue
      const confirmed = Number(this.#inherited.get(id)) || 0
      this.#inherited.delete(id)
      this.#subscriptions.set(id, new Subscription(consumer, confirmed, context))
    }
  }
}

function isUnderWay ({ actions, consumers }: Plan): boolean {
  const isChanging = ({ report }: Consumer): boolean => (
    report !== undefined && report.readiness.state !== 'ready' && report.rejection === undefined)
  return actions.length > 0 || consumers.some(isChanging)
}
