import { gapsOf, type Consumer } from '../../model/consumer.ts'
import { judge } from '../../model/verdict/judge.ts'
import type { End, Habit, Process, Verdict } from '../../model/verdict/types.ts'
import type { Call } from '../api/call.ts'
import { listConsumers } from '../api/consumers.ts'
import { lacksRoute } from '../api/old-node.ts'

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
  habits: Habit[] | undefined
}

/** Asks for the verdict on one write. For a node of 0.3.0 or 0.2.0, judges its lists of consumers instead. */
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
    const { tenants, since, until, collection, habits } = request
    const now = performance.now()
    const writtenAt = now - request.waitedSeconds * 1000
    const lists = []
    for (const id of tenants) lists.push(await listConsumers(this.#call, id, `limit=100000&until=${until}${since < until ? `&since=${since}` : ''}`))
    const gaps = [...new Set(lists.flatMap(gapsOf))]
    const absent = new Map(this.#listed)
    for (const consumer of lists.flatMap(({ consumers }) => consumers)) {
      if (collection !== undefined && consumer.collections?.includes(collection) === false) continue
      const { tenantId = consumer.tenant, identity, name, instance, revoked } = consumer
      const key = JSON.stringify([tenantId, identity, name, instance, revoked])
      const known = this.#listed.get(key)
      const hasEnded = consumer.state === 'silent' || consumer.state === 'failed'
      const end = known?.end ?? endAt(consumer.state === 'failed' ? 'failed' : 'lost', known === undefined ? -1e9 : now)
      absent.delete(key)
      this.#listed.set(key, { ...processOf(consumer, request, now), program: `${tenantId} ${name}`, end: hasEnded ? end : undefined })
    }
    if (gaps.length === 0) for (const process of absent.values()) process.end ??= endAt('left', now)
    const isReturning = lists.some(({ restarted, busy = [], incompleteSeconds }) => (
      incompleteSeconds > 0 && (restarted?.length !== 0 || busy.length > 0)))
    const processes = [...this.#listed.values()]
    return judge({ now, writtenAt, isRepeat: since === until, processes, gaps, isReturning }, {
      bakeMs: request.bakeSeconds * 1000,
      watchedMs: request.watchedSeconds * 1000,
      consumersMin: request.minConsumers,
      // These lists show no crash loops, so a lost instance is the only sign.
      isStrict: request.strict || request.bakeSeconds > 0,
      habits,
    })
  }
}

function processOf (consumer: Consumer, { since, until }: VerdictRequest, now: number): Omit<Process, 'program'> {
  const { tenant, name, instance, state, lag, revision, rejected, revoked, causedByWrite, replaced } = consumer
  const { ageSeconds = (Date.now() - Date.parse(consumer.reportedAt)) / 1000 } = consumer
  // A node of 0.2.0 also reports the rejection of a later write.
  const rejects = causedByWrite === true || (state === 'rejected' && (lag > 0 || rejected!.revision <= until)) ||
    (state === 'failed' && since === until)
  return {
    tenant,
    name,
    instance,
    revision,
    rejected,
    revoked,
    startedAt: -2e9,
    reportedAt: now - ageSeconds * 1000,
    values: rejects ? 'rejected' : replaced ? 'skipped' : lag > 0 ? 'late' : 'applied',
    wasUnwell: rejected !== undefined && rejected.revision <= since,
  }
}

function endAt (how: End['how'], at: number): End {
  return { how, at, quietSince: at, awaitedUntil: at }
}
