import { isDeepStrictEqual } from 'node:util'
import { expectedTenantNames, type Catalog } from '../../storage/rows/catalog.ts'
import { Problem } from '../../model/problem.ts'
import { receiptRequestKey } from '../../model/receipt.ts'
import type { Webhook, WriteCommand } from '../../model/types.ts'
import { FairLimit } from '../fairness/fair-limit.ts'
import { CatchUp } from '../raft/requests/catch-up.ts'
import { callHook, type HookAnswer } from './call.ts'
import { inputFor, renderPayload } from './payload.ts'

export interface HookValidatorOptions {
  hooks: () => readonly Webhook[]
  catalog: () => Catalog
  /** Resolves when this leader has applied everything that earlier leaders committed, including the list of hooks. */
  catchUp: () => Promise<void>
  /** Returns true if a write with one of these identities already has an outcome. */
  hasOutcome: (identities: readonly WriteIdentity[]) => Promise<boolean>
  /** Maximum total size of the payloads of all pending calls, without the reserve. */
  bytesMax: number
  /** Returns the name under which the writes of an author count. */
  ownerOf: (author: string | undefined) => string
  onCalled?: (event: { hook: string, result: HookAnswer['result'], seconds: number }) => void
  /** Called when a hook did not respond. `isRefused` is false if the hook is `fail-open`, which allows the write. */
  onFailed?: (event: { hook: string, reason: string, isRefused: boolean, request: string }) => void
}

/** Identifies a write and its retries. */
export interface WriteIdentity {
  name: string
  /**
   * Hash of the content. Set only if `name` is an idempotency key, because a client can use one key for two different
   * writes.
   */
  fingerprint?: Buffer
}

export interface PendingWrite {
  readonly draft: Pick<WriteCommand, 'compare' | 'then' | 'else' | 'expectedTenantNames' | 'receipt' | 'author'> & { idempotency?: { key: string, fingerprint: Buffer } }
  readonly requestId: string
  /** Returns false if the caller no longer waits for the outcome. */
  isWanted (): boolean
  /** Continues the write. `isStillValid` must be called just before the write is proposed. */
  pass (release?: undefined, isStillValid?: () => boolean): void
  /** The problem is null if the write can be retried on the next leader. */
  refuse (problem: Problem | null): void
}

/** Interval between checks for writes whose callers no longer wait. The validator refuses these writes. */
const sweepMs = 100

/**
 * Calls the validation hooks for each write before it is proposed. All hooks of a write are called in parallel, and
 * writes do not wait for each other.
 */
export class HookValidator {
  readonly #options: HookValidatorOptions
  /** Maps each pending write to the function that refuses the write. */
  readonly #pending = new Map<PendingWrite, (problem: Problem | null) => void>()
  /** Size of the payloads of all pending calls. */
  readonly #bytes: FairLimit
  #sweep: NodeJS.Timeout | null = null
  #catchUp = new CatchUp()

  constructor (options: HookValidatorOptions) {
    this.#options = options
    this.#bytes = new FairLimit(options.bytesMax)
  }

  /** Number of writes that wait for hooks. */
  get size (): number {
    return this.#pending.size
  }

  validate (write: PendingWrite): void {
    if (this.#catchUp.isDone && this.#hasNoHooks()) return write.pass(undefined, this.#hasNoHooks)
    const payloads = this.#catchUp.isDone ? this.#payloadsFor(write) : null
    if (payloads?.size === 0) return write.pass(undefined, () => this.#confirm(payloads, write))
    void this.#callHooks(write, payloads)
  }

  /**
   * Calls the hooks for a write that will not be made. Any node can do this after a read barrier.
   *
   * @throws Problem if a hook refuses the write
   */
  async dryRun (draft: PendingWrite['draft'], requestId: string, marks: { proposed?: true } = {}): Promise<void> {
    const calls = new AbortController()
    await Promise.all(this.#options.hooks().map(async (hook) => {
      const input = inputFor(hook, draft, this.#options.catalog())
      if (input === null) return
      const payload = renderPayload(hook.name, requestId, { ...input, ...marks, dryRun: true })
      const problem = await this.#callHook(hook, payload, requestId, calls.signal)
      if (problem !== null) throw problem
    })).finally(() => calls.abort())
  }

  /** Refuses all pending writes, because this node is no longer the leader or shuts down. */
  abandon (): void {
    this.#catchUp = new CatchUp()
    for (const refuse of this.#pending.values()) refuse(null)
  }

  #refuseUnwanted (): void {
    for (const [write, refuse] of this.#pending) if (!write.isWanted()) refuse(null)
    if (this.#pending.size > 0 || this.#sweep === null) return
    clearInterval(this.#sweep)
    this.#sweep = null
  }

  readonly #hasNoHooks = (): boolean => this.#options.hooks().length === 0

  /** Returns the payload for each hook that matches the write. */
  #payloadsFor ({ draft, requestId }: PendingWrite): Map<Webhook, Buffer> {
    const payloads = new Map<Webhook, Buffer>()
    const hooks = this.#options.hooks()
    const catalog = this.#options.catalog()
    for (const hook of hooks) {
      const input = inputFor(hook, draft, catalog)
      if (input !== null) payloads.set(hook, renderPayload(hook.name, requestId, input))
    }
    return payloads
  }

  /**
   * Returns true if the results of the hook calls are still valid. A hook, a tenant name or the sharing may have
   * changed since the calls.
   */
  #isValidated (payloads: ReadonlyMap<Webhook, Buffer>, { draft, requestId }: PendingWrite): boolean {
    const hooks = this.#options.hooks()
    if (hooks.length === 0) return true
    const catalog = this.#options.catalog()
    // A payload changes only if the write refers to a renamed tenant by id, or if the hook depends on the sharing.
    const usesIds = expectedTenantNames(draft, catalog).length > 0
    return hooks.every((hook) => {
      const input = inputFor(hook, draft, catalog)
      const isStable = !usesIds && hook.inherit !== true
      return input === null || [...payloads].some(([calledHook, payload]) => (
        isDeepStrictEqual(calledHook, hook) &&
        (isStable || payload.equals(renderPayload(hook.name, requestId, input)))))
    })
  }

  /**
   * Checks again that the results of the hook calls are valid. At this time, the write holds its locks, which prevent
   * further renames. Returns false if the hooks must validate the write again.
   */
  #confirm (payloads: ReadonlyMap<Webhook, Buffer>, write: PendingWrite): boolean {
    if (!this.#isValidated(payloads, write)) return false
    const { draft } = write
    if (this.#options.hooks().length === 0 || draft.expectedTenantNames !== undefined) return true
    // If no tenant has this id yet, there is no name that a hook could match. If such a tenant is created before the
    // write is applied, the state machine rejects the write.
    const unknown = expectedTenantNames(draft, this.#options.catalog()).filter(({ name }) => name === null)
    if (unknown.length > 0) draft.expectedTenantNames = unknown
    return true
  }

  /** @param known the payloads, or null if this leader has to catch up first */
  async #callHooks (write: PendingWrite, known: Map<Webhook, Buffer> | null): Promise<void> {
    const { draft, requestId } = write
    const calls = new AbortController()
    const owner = this.#options.ownerOf(draft.author)
    let bytes = 0
    let isSettled = false
    const settle = (respond: () => void): void => {
      if (isSettled) return
      isSettled = true
      this.#pending.delete(write)
      this.#bytes.remove(owner, bytes)
      calls.abort()
      respond()
    }
    const refuse = (problem: Problem | null): void => settle(() => write.refuse(problem))
    this.#pending.set(write, refuse)
    this.#sweep ??= setInterval(() => this.#refuseUnwanted(), sweepMs).unref()
    const isCaughtUp = known !== null || await this.#catchUp.run(this.#options.catchUp).then(() => true, () => false)
    if (!isCaughtUp) return refuse(null)
    if (isSettled) return
    const payloads = known ?? this.#payloadsFor(write)
    const passUnlessChanged = (): void => write.pass(undefined, () => this.#confirm(payloads, write))
    if (payloads.size === 0) return settle(passUnlessChanged)
    const { bytesMax } = this.#options
    // A write above the limit is accepted if it is the only one.
    const payloadBytes = Math.min(bytesMax, [...payloads.values()].reduce((sum, { length }) => sum + length, 0))
    if (!this.#bytes.hasRoom(owner, payloadBytes)) {
      return refuse(new Problem('TOO_MUCH_UNCOMMITTED', { limitBytes: bytesMax }))
    }
    bytes = payloadBytes
    this.#bytes.add(owner, bytes)
    const identities = identitiesOf(draft)
    // A retry returns the outcome of the first attempt, even if a hook would now decide differently.
    if (identities.length > 0 && await this.#options.hasOutcome(identities).catch(() => false)) {
      return settle(() => write.pass())
    }
    await Promise.all([...payloads].map(async ([hook, payload]) => {
      const problem = await this.#callHook(hook, payload, requestId, calls.signal)
      if (problem !== null) refuse(problem)
    }))
    settle(passUnlessChanged)
  }

  /** Returns the reason to refuse the write, or null. */
  async #callHook (hook: Webhook, payload: Buffer, requestId: string, signal: AbortSignal): Promise<Problem | null> {
    const { onCalled, onFailed } = this.#options
    const { name, onFailure } = hook
    const start = performance.now()
    const answer = await callHook(hook, payload, signal)
    // The write was already refused, for example by another hook.
    if (signal.aborted) return null
    onCalled?.({ hook: name, result: answer.result, seconds: (performance.now() - start) / 1000 })
    if (answer.result === 'passed') return null
    const { reason } = answer
    if (answer.result === 'rejected') return new Problem('WRITE_REJECTED', { hook: name, reason })
    const isRefused = onFailure === 'fail-closed'
    onFailed?.({ hook: name, reason, isRefused, request: requestId })
    return isRefused ? new Problem('HOOK_FAILED', { hook: name, reason }) : null
  }
}

/** Returns the identities by which the state machine detects a retry of the write. */
function identitiesOf ({ idempotency, receipt }: PendingWrite['draft']): WriteIdentity[] {
  const identities: WriteIdentity[] = []
  if (idempotency !== undefined) identities.push({ name: idempotency.key, fingerprint: idempotency.fingerprint })
  if (receipt?.isDeduplicated === true) identities.push({ name: receiptRequestKey(receipt.id) })
  return identities
}
