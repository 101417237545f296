import { gapsOf, type Consumer, type ConsumerList } from '../../model/consumer.ts'
import { judge } from '../../model/verdict/judge.ts'
import type { End, Baseline, Process, Verdict } from '../../model/verdict/types.ts'
import type { Call } from '../api/call.ts'
import { listConsumers } from '../api/consumers.ts'
import { lacksRoute, rejectsUpTo } from '../api/old-node.ts'
import { reads } from './other-values.ts'

/** The body of `POST /verdicts`. */
export interface VerdictRequest {
  tenants: string[]
  since: number
  until: number
  collection: string | undefined
  bakeSeconds: number
  watchedSeconds: number
  waitedSeconds: number
  minConsumers: number
  strict: boolean
  habits: Baseline[] | undefined
}

/** Asks for the verdict on one write. If the node lacks the route, judges its consumer lists. */
export class VerdictSource {
  readonly #call: Call
  /** The consumers that an older node has listed so far. */
  readonly #listed = new Map<string, Process>()

  constructor (call: Call) {
    this.#call = call
  }

  async ask (request: VerdictRequest): Promise<Verdict> {
    try {
      return (await this.#call<Verdict>('POST', '/verdicts', request)).body
    } catch (error) {
      if (!lacksRoute(error)) throw error
      return await this.#judgeLists(request)
    }
  }

  async #judgeLists (request: VerdictRequest): Promise<Verdict> {
    const { since, until, habits } = request
    const now = performance.now()
    const lists = await this.#readLists(request)
    const gaps = [...new Set(lists.flatMap(gapsOf))]

    const absent = new Map(this.#listed)
    for (const consumer of lists.flatMap(({ consumers }) => consumers)) {
      if (reads(consumer, request.collection)) absent.delete(this.#remember(consumer, request, now))
    }
    if (gaps.length === 0) {
      for (const process of absent.values()) process.end ??= endAt('left', now)
    }

    return judge({
      now,
      writtenAt: now - request.waitedSeconds * 1000,
      isRepeat: since === until,
      processes: [...this.#listed.values()],
      gaps,
      isReturning: lists.some(awaitsConsumers),
    }, {
      bakeMs: request.bakeSeconds * 1000,
      watchedMs: request.watchedSeconds * 1000,
      consumersMin: request.minConsumers,
      // These lists show no crash loops, so a lost instance is the only sign.
      isStrict: request.strict || request.bakeSeconds > 0,
      habits,
    })
  }

  async #readLists ({ tenants, since, until }: VerdictRequest): Promise<ConsumerList[]> {
    const query = `limit=100000&until=${until}${since < until ? `&since=${since}` : ''}`
    const lists: ConsumerList[] = []
    for (const id of tenants) lists.push(await listConsumers(this.#call, id, query))
    return lists
  }

  /** Returns the key of the consumer in `#listed`. */
  #remember (consumer: Consumer, request: VerdictRequest, now: number): string {
    const { tenantId = consumer.tenant, identity, name, instance, revoked } = consumer
    const key = JSON.stringify([tenantId, identity, name, instance, revoked])
    this.#listed.set(key, {
      ...processOf(consumer, request, now),
      program: `${tenantId} ${name}`,
      end: endOf(consumer, this.#listed.get(key), now),
    })
    return key
  }
}

/** Returns true if consumers are missing only because a node has restarted or is busy. */
function awaitsConsumers ({ restarted, busy = [], incompleteSeconds }: ConsumerList): boolean {
  return incompleteSeconds > 0 && (restarted?.length !== 0 || busy.length > 0)
}

function processOf (
  consumer: Consumer, request: VerdictRequest, now: number
): Omit<Process, 'program'> {
  const { tenant, name, instance, revision, rejected, revoked } = consumer
  const { ageSeconds = (Date.now() - Date.parse(consumer.reportedAt)) / 1000 } = consumer
  return {
    tenant,
    name,
    instance,
    revision,
    rejected,
    revoked,
    startedAt: -2e9,
    reportedAt: now - ageSeconds * 1000,
    values: valuesOf(consumer, request),
    wasUnwell: rejected !== undefined && rejected.revision <= request.since,
  }
}

function valuesOf (consumer: Consumer, { since, until }: VerdictRequest): Process['values'] {
  const { state, lag, causedByWrite, replaced } = consumer
  const failsWithoutWrite = state === 'failed' && since === until
  if (causedByWrite === true || rejectsUpTo(consumer, until) || failsWithoutWrite) return 'rejected'
  if (replaced) return 'skipped'
  return lag > 0 ? 'late' : 'applied'
}

/** @param known the same consumer in the previous lists */
function endOf ({ state }: Consumer, known: Process | undefined, now: number): End | undefined {
  if (state !== 'silent' && state !== 'failed') return undefined
  // A consumer that has ended in the first list counts as ended long before the write.
  const at = known === undefined ? -1e9 : now
  return known?.end ?? endAt(state === 'failed' ? 'failed' : 'lost', at)
}

function endAt (how: End['how'], at: number): End {
  return { how, at, quietSince: at, awaitedUntil: at }
}
