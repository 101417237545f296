import { performance } from 'node:perf_hooks'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Counter } from 'prom-client'
import { readPatch, type Patch, type PatchLimits, type PatchType } from '../../../model/json/patch/index.ts'
import { Problem } from '../../../model/problem.ts'
import type { Compare, Operation, Outcome, WriteDraft } from '../../../model/types.ts'
import { readNewestEffectiveValue } from '../../../storage/read/inheritance.ts'
import type { Origin } from '../../raft/requests/consensus.ts'
import { FairSemaphore } from '../../fairness/fair-semaphore.ts'
import { WaitingRoom } from '../../fairness/waiting-room.ts'
import { Attempts, isConflict } from './attempts.ts'
import { readSources } from './find.ts'
import { expiryOf } from './key-route.ts'

export interface PatchRequest {
  request: FastifyRequest
  origin: Origin
  names: Omit<Compare, 'revision'>
  /** The condition of the caller. */
  revision: Compare['revision'] | undefined
  patch: Patch
  /** True if the patch can start from an inherited value. */
  inherits: boolean
  /** Checks the permissions, and returns a proposal with one put. Each attempt sets its own condition and value. */
  prepare: () => WriteDraft
}

/** Larger values and patches are opened one at a time, because an opened value can need 20 times its size in memory. */
const smallBytesMax = 64 * 1024

/**
 * Reads a value, applies a patch, and proposes a put on the condition that the key is unchanged. Starts again if
 * another write was faster (docs/decisions/0042).
 */
export class Patcher {
  readonly #app: FastifyInstance
  /** Patches of one key on this node wait for each other. They conflict only with other nodes and with puts. */
  readonly #waiting: WaitingRoom
  readonly #busyKeys = new Set<string>()
  /** Limits the values that are in memory for patches. */
  readonly #values: FairSemaphore
  readonly #large: FairSemaphore
  readonly #conflicts: Counter

  constructor (app: FastifyInstance) {
    this.#app = app
    const { lockWaitSeconds, lockWaitersMax } = app.config
    this.#waiting = new WaitingRoom({
      waitersMax: lockWaitersMax,
      waitSeconds: lockWaitSeconds,
      refusal: (cause) => cause === 'full'
        ? new Problem('TOO_MANY_WAITERS', { limit: lockWaitersMax })
        : new Problem('LOCK_TIMEOUT', { waitSeconds: lockWaitSeconds }),
    })
    const waitSeconds = app.config.requestTimeoutSeconds
    this.#values = new FairSemaphore({ turns: 8, resource: 'patches at a time', waitSeconds })
    this.#large = new FairSemaphore({ turns: 1, resource: 'large patch at a time', waitSeconds })
    this.#conflicts = new Counter({
      name: 'changewell_patch_conflicts_total',
      help: 'Attempts of patches that started again because another write had changed the key',
      registers: [app.metrics.registry],
    })
  }

  /** @throws Problem as `readPatch`; SHARE_EXCEEDED */
  read (request: FastifyRequest, type: PatchType, limits: PatchLimits): Promise<Patch> {
    const body = request.body as Buffer
    return this.#open(request, body.length, () => readPatch(type, body, limits))
  }

  /** @throws Problem as `Consensus.propose` and `Patch.apply`; KEY_NOT_FOUND, PRECONDITION_FAILED, LOCK_TIMEOUT */
  async write (task: PatchRequest): Promise<Outcome> {
    const { config: { lockWaitSeconds }, database, raft } = this.#app
    const { tenant, collection, key } = task.names
    const { idempotency } = task.prepare()
    const attempts = idempotency === undefined ? null : new Attempts(this.#app, idempotency)
    // Later attempts need no barrier, because this node has applied the write that caused the conflict.
    await raft.readBarrier()
    const deadline = performance.now() + lockWaitSeconds * 1000
    const endTurn = await this.#takeTurn(`${database.catalog.tenant(tenant)?.id}\n${collection}\n${key}`, task.request.owner)
    let pauseMs = 0
    try {
      for (;;) {
        const start = performance.now()
        const outcome = await this.#attempt(task, attempts)
        if (!isConflict(outcome)) {
          if (outcome.ok && database.nodes.size > 1) pauseMs = pauseMsAfter(performance.now() - start)
          return outcome
        }
        this.#conflicts.inc()
        attempts?.skip(outcome)
        if (performance.now() > deadline) throw new Problem('LOCK_TIMEOUT', { waitSeconds: lockWaitSeconds })
      }
    } finally {
      if (pauseMs === 0) endTurn()
      else setTimeout(endTurn, pauseMs)
    }
  }

  /** Waits for the earlier patches of a key. Returns the function that ends the turn. */
  async #takeTurn (key: string, owner: string): Promise<() => void> {
    if (this.#busyKeys.has(key)) await this.#waiting.wait(owner, key)
    else this.#busyKeys.add(key)
    return () => {
      const admit = this.#waiting.firstOf(key)
      if (admit === undefined) this.#busyKeys.delete(key)
      else admit()
    }
  }

  async #attempt (task: PatchRequest, attempts: Attempts | null): Promise<Outcome> {
    const draft = task.prepare()
    const [patched] = await Promise.allSettled([this.#values.run(task.request.owner, () => this.#patched(task))])
    // The value may already contain an earlier attempt, so the patch may no longer fit. Look for this attempt after the
    // value is read: an attempt that is applied later causes a conflict, or has the same idempotency key.
    const known = await attempts?.findOutcome() ?? null
    if (known !== null) return known
    if (patched.status === 'rejected') throw patched.reason
    draft.compare = [{ ...task.names, revision: patched.value.revision }]
    const put = draft.then[0]!
    put.data = patched.value.data
    if (put.ttlSeconds === undefined && put.lease === undefined) Object.assign(put, patched.value.kept)
    if (attempts !== null) draft.idempotency = attempts.next
    if (draft.repair !== undefined) await this.#app.seams.plans.addAborts(task.request, draft)
    return await this.#app.raft.propose(draft, task.origin)
  }

  /** Returns the new value, the revision that it is based on, and the fields that keep the expiry of the key. */
  async #patched (task: PatchRequest): Promise<{ data: Buffer, revision: number, kept: Partial<Operation> }> {
    const { request, names: { collection, key }, revision, patch, inherits } = task
    const { names, current } = await readSources(this.#app, request, inherits, async ({ tenant, sources }) => ({
      names: { tenant: tenant.name, collection, key },
      current: await readNewestEffectiveValue(this.#app.database, sources, key),
    }))
    const holds = revision === undefined || (revision === 'exists' ? current !== null : revision === (current?.revision ?? 0))
    if (!holds) throw new Problem('PRECONDITION_FAILED', { ...names, revision: current?.revision ?? 0 })
    if (current === null) throw new Problem('KEY_NOT_FOUND', names)
    // A new override does not end with the inherited value.
    const isKept = current.from === names.tenant && (current.ttlSeconds ?? current.lease) !== undefined
    const kept = isKept ? { ...expiryOf(current), keepsExpiry: true as const } : {}
    const data = await this.#open(request, current.data.length + patch.text.length, () => patch.apply(current.data))
    return { data, revision: current.revision, kept }
  }

  /** Runs a task that opens this many bytes of JSON. */
  #open<Result> (request: FastifyRequest, bytes: number, task: () => Promise<Result>): Promise<Result> {
    return bytes > smallBytesMax ? this.#large.run(request.owner, task) : task()
  }
}

/**
 * The node of the last write learns the new value first, so it would win every conflict while it has more patches. It
 * therefore delays its next patch of the key about once in 100 ms, for long enough that another node can succeed.
 */
function pauseMsAfter (attemptMs: number): number {
  return Math.random() < Math.min(attemptMs / 100, 0.5) ? Math.min(2 * attemptMs, 1000) : 0
}
