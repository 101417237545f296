/* The replica of one consumer: its values for the rules, and their reports for the cluster. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ChangewellError, isRejection } from '../../../../clients/node/src/error.ts'
import type { ConnectionOptions } from '../../../../clients/node/src/http.ts'
import { openReplica, type Replica } from '../../../../clients/node/src/replica.ts'
import type { View } from '../../../../clients/node/src/view.ts'
import { ExplainedError } from '../../../../lib/explained-error.ts'
import type { RequestCounts } from '../../../../model/requests.ts'
import { isSealed } from '../../../../model/sealed/format.ts'
import type { PrivateKey } from '../../../../model/sealed/recipient.ts'
import { Opener } from '../../../sealing/opener.ts'
import { variableText } from '../variables.ts'
import {
  digestOf, type Collection, type Consumer, type Feed, type Report, type Value,
} from './rules/types.ts'

export interface SubscriptionContext {
  connection: ConnectionOptions
  keys: PrivateKey[]
  onChange: () => void
  /** Returns the counters for a report of the consumer with this id. */
  requestsOf?: (id: string) => RequestCounts | undefined
}

/** The values after the last step that has changed one of the collections. */
interface Snapshot {
  revision: number
  committed: Map<string, Collection>
  tried: Map<string, Collection>
}

const requestMs = 30_000
const retryMs = 5000
/** A restart of a node or an election takes less time, and needs no event. */
const outageMs = 60_000

/** After these errors, the last trial of a replica does not end by itself. */
const refusals = ['UNAUTHENTICATED', 'FORBIDDEN', 'TENANT_NOT_FOUND']

/** Hundreds of replicas that open at once would keep a slow machine from renewing the Lease. */
const openGapMs = 5
let lastOpening = Promise.resolve()

export class Subscription {
  readonly consumer: Consumer
  /** The last revision with which the program ran well. A later write can be blamed. */
  confirmed: number
  readonly #context: SubscriptionContext
  readonly #opening: Promise<void>
  #awaitedSpare: Subscription | undefined
  #isLeaving = false
  #replica: Replica | undefined
  #openError: ChangewellError | undefined
  #stepRevision = 0
  #snapshot: Snapshot | undefined
  #isOutdated = true
  #lastReport = ''

  /**
   * @param confirmed from an earlier controller, or 0
   * @param spare opens first, because a rollout does not wait for a workload without its spare
   */
  constructor (
    consumer: Consumer, confirmed: number, context: SubscriptionContext, spare?: Subscription
  ) {
    this.consumer = consumer
    this.confirmed = confirmed
    this.#context = context
    this.#opening = spare === undefined ? this.#open() : this.#openAfter(spare)
  }

  async read (): Promise<Feed> {
    const replica = this.#replica
    if (replica === undefined) {
      const error = (this.#awaitedSpare ?? this).#openError
      const isRefused = error !== undefined && isRejection(error)
      return { revision: 0, isCurrent: false, isRefused, problem: error?.message }
    }
    // The status must belong to the values, so no step may come between the two.
    while (this.#isOutdated) await this.#takeSnapshot(replica)
    const { state, revision, confirmedAt, problem } = replica.status
    if (problem !== null && refusals.includes(problem.code)) {
      return { revision, isCurrent: false, isRefused: true, problem: problem.message }
    }
    const isCurrent = state === 'current'
    const isOutage = !isCurrent && Date.now() - Number(confirmedAt) > outageMs
    const outage = isOutage ? 'No node of Changewell confirms the values.' : undefined
    const { collections } = this.consumer
    return { ...this.#snapshot!, collections, revision, isCurrent, problem: outage }
  }

  /** See `Consumer.keepsSealed`. */
  reportKeepsSealed (collections: string[] = []): void {
    this.consumer.keepsSealed = collections
    this.#replica?.reportKeepsSealed(collections)
  }

  /** See `Consumer.isCompared`. It lasts longer than the time between two passes. */
  reportOften (): void {
    this.#replica?.reportOften()
  }

  /** The report is about the values of the last `read`. */
  report (report: Report): void {
    const replica = this.#replica
    if (replica === undefined || this.#snapshot === undefined) return
    const { revision } = this.#snapshot
    const text = JSON.stringify([revision, report])
    if (text === this.#lastReport) return
    this.#lastReport = text
    replica.reportReadiness(report.lacksProbe ? undefined : report.readiness)
    if (report.rejection !== undefined) return replica.reject(revision, report.rejection)
    replica.withdrawRejection()
    if (report.confirms !== true) return
    replica.confirm(revision)
    this.confirmed = revision
  }

  /**
   * Says goodbye until a node has accepted or refused it. Rollouts would take a silent consumer for
   * a controller that is away, and wait for it.
   */
  async leave (): Promise<void> {
    this.#isLeaving = true
    await this.#opening
    while (await this.#replica?.leave(requestMs) === false) {
      this.#replica = undefined
      await sleep(retryMs)
      await this.#open()
    }
  }

  async #openAfter (spare: Subscription): Promise<void> {
    this.#awaitedSpare = spare
    await spare.#opening
    this.#awaitedSpare = undefined
    await this.#open()
  }

  async #open (): Promise<void> {
    const { id, role, tenant, collections, name, instance } = this.consumer
    for (;;) {
      await (lastOpening = lastOpening.then(() => sleep(openGapMs)))
      try {
        return this.#follow(await openReplica({
          ...this.#context.connection,
          tenant,
          inherit: true,
          // A node without a leader can have older values than the ConfigMap.
          needsLeader: true,
          onlyCollections: collections,
          logProblems: false,
          signal: AbortSignal.timeout(requestMs),
          consumer: {
            name,
            instance,
            collections,
            manual: true,
            trials: role === 'spare' ? undefined : false,
            requests: () => this.#context.requestsOf?.(id),
            controlled: { id, role },
          },
        }))
      } catch (error) {
        this.#openError = ChangewellError.from(error)
        if (this.#isLeaving && isRejection(this.#openError)) return
        this.#context.onChange()
        await sleep(retryMs)
      }
    }
  }

  #follow (replica: Replica): void {
    const { onChange } = this.#context
    const outdate = (): void => {
      this.#isOutdated = true
      onChange()
    }
    this.#replica = replica
    this.reportKeepsSealed(this.consumer.keepsSealed)
    this.#stepRevision = replica.status.revision
    // After a restore, a later revision belongs to another history.
    if (this.confirmed <= this.#stepRevision) replica.confirm(this.confirmed)
    replica.on('change', ({ revision }) => {
      this.#stepRevision = revision
      outdate()
    })
    // The last write of a rollout ends the trial without a step.
    replica.on('trial', outdate)
    replica.on('status', outdate)
    onChange()
  }

  async #takeSnapshot (replica: Replica): Promise<void> {
    this.#isOutdated = false
    const revision = this.#stepRevision
    const [view, committedView] = [replica.view(), replica.committedView()]
    const committed = await this.#collectionsIn(committedView)
    const tried = view.trial === null ? committed : await this.#collectionsIn(view)
    this.#snapshot = { revision, committed, tried }
  }

  async #collectionsIn (view: View): Promise<Map<string, Collection>> {
    const collections = new Map<string, Collection>()
    for (const name of this.consumer.collections) {
      const found = view.collections.get(name)
      if (found === undefined) continue
      const stored = [...found.keys()].map((key) => [key, found.entry(key)!.text] as const)
      const opener = new Opener(name, this.#context.keys)
      const values = new Map<string, Value>()
      for (const [key, json] of stored) values.set(key, await valueOf(key, json, opener))
      collections.set(name, { values, digest: digestOf(stored) })
    }
    return collections
  }
}

async function valueOf (key: string, json: string, opener: Opener): Promise<Value> {
  if (!isSealed(json)) return { text: variableText(json), isSealed: false }
  try {
    const opened = await opener.openBytes(key, Buffer.from(json))
    return { text: variableText(opened.toString()), isSealed: true }
  } catch (error) {
    if (!(error instanceof ExplainedError)) throw error
    return { text: '', isSealed: true, fault: error.message }
  }
}
