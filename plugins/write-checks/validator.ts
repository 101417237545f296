import { isDeepStrictEqual } from 'node:util'
import { expectedTenantNames, type Catalog } from '../../storage/rows/catalog.ts'
import { Problem, type Problems } from '../../model/problem.ts'
import { receiptRequestKey } from '../../model/receipt.ts'
import type { WriteCommand } from '../../model/types.ts'
import { FairLimit } from '../fairness/fair-limit.ts'
import { CatchUp } from '../raft/requests/catch-up.ts'
import { inputFor, renderPayload } from './payload.ts'
import type { CheckAnswer, WriteCheck } from './write-check.ts'

export interface WriteValidatorOptions {
  checks: () => readonly WriteCheck[]
  catalog: () => Catalog
  /**
   * Resolves when this leader has applied everything that earlier leaders committed, including the
   * list of checks.
   */
  catchUp: () => Promise<void>
  /** Returns true if a write with one of these identities already has an outcome. */
  hasOutcome: (identities: readonly WriteIdentity[]) => Promise<boolean>
  /** Maximum total size of the payloads of all pending calls, without the reserve. */
  bytesMax: number
  /** Returns the name under which the writes of an author count. */
  ownerOf: (author: string | undefined) => string
  onCalled?: (event: { hook: string, result: CheckAnswer['result'], seconds: number }) => void
  /** Called when a check has given no verdict. `isRefused` is false if the write continues. */
  onFailed?: (event: Problems['HOOK_FAILED'] & { isRefused: boolean, request: string }) => void
}

/** Identifies a write and its retries. */
export interface WriteIdentity {
  name: string
  /**
   * Hash of the content. Set only if `name` is an idempotency key, because a client can use one key
   * for two different writes.
   */
  fingerprint?: Buffer
}

interface Draft extends Pick<WriteCommand,
  'compare' | 'then' | 'else' | 'expectedTenantNames' | 'receipt' | 'author' | 'attribution'
> {
  idempotency?: { key: string, fingerprint: Buffer }
}

export interface PendingWrite {
  readonly draft: Draft
  readonly requestId: string
  /** Returns false if the caller no longer waits for the outcome. */
  isWanted (): boolean
  /** Continues the write. `isStillValid` must be called just before the write is proposed. */
  pass (release?: undefined, isStillValid?: () => boolean): void
  /** The problem is null if the write can be retried on the next leader. */
  refuse (problem: Problem | null): void
}

/**
 * Interval between checks for writes whose callers no longer wait. The validator refuses these
 * writes.
 */
const sweepMs = 100

/**
 * Runs the checks for each write before it is proposed. All checks of a write run in parallel, and
 * writes do not wait for each other.
 */
export class WriteValidator {
  readonly #options: WriteValidatorOptions
  /** Maps each pending write to the function that refuses the write. */
  readonly #pending = new Map<PendingWrite, (problem: Problem | null) => void>()
  /** Size of the payloads of all pending calls. */
  readonly #bytes: FairLimit
  #sweep: NodeJS.Timeout | null = null
  #catchUp = new CatchUp()

  constructor (options: WriteValidatorOptions) {
    this.#options = options
    this.#bytes = new FairLimit(options.bytesMax)
  }

  /** Number of writes that wait for checks. */
  get size (): number {
    return this.#pending.size
  }

  validate (write: PendingWrite): void {
    if (this.#catchUp.isDone && this.#hasNoChecks()) return write.pass(undefined, this.#hasNoChecks)
    const payloads = this.#catchUp.isDone ? this.#payloadsFor(write) : null
    if (payloads?.size === 0) return write.pass(undefined, () => this.#confirm(payloads, write))
    void this.#runChecks(write, payloads)
  }

  /**
   * Runs the checks for a write that will not be made. Any node can do this after a read barrier.
   *
   * @throws Problem if a check refuses the write
   */
  async dryRun (draft: Draft, requestId: string, marks: { proposed?: true } = {}): Promise<void> {
    const calls = new AbortController()
    await Promise.all(this.#options.checks().map(async (check) => {
      const input = inputFor(check, draft, this.#options.catalog())
      if (input === null) return
      const payload = renderPayload(check.name, requestId, { ...input, ...marks, dryRun: true })
      const problem = await this.#runCheck(check, payload, { draft, requestId }, calls.signal)
      if (problem !== null) throw problem
    })).finally(() => calls.abort())
  }

  /** Returns the names of the checks that apply to a write. */
  namesFor (draft: Draft): string[] {
    const catalog = this.#options.catalog()
    return this.#options.checks()
      .filter((check) => inputFor(check, draft, catalog) !== null)
      .map(({ name }) => name)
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

  readonly #hasNoChecks = (): boolean => this.#options.checks().length === 0

  /** Returns the payload for each check that matches the write. */
  #payloadsFor ({ draft, requestId }: PendingWrite): Map<WriteCheck, Buffer> {
    const payloads = new Map<WriteCheck, Buffer>()
    const checks = this.#options.checks()
    const catalog = this.#options.catalog()
    for (const check of checks) {
      const input = inputFor(check, draft, catalog)
      if (input !== null) payloads.set(check, renderPayload(check.name, requestId, input))
    }
    return payloads
  }

  /**
   * Returns true if the results of the checks are still valid. A check, a tenant name or the
   * sharing may have changed since the calls.
   */
  #isValidated (payloads: ReadonlyMap<WriteCheck, Buffer>, write: PendingWrite): boolean {
    const { draft, requestId } = write
    const checks = this.#options.checks()
    if (checks.length === 0) return true
    const catalog = this.#options.catalog()
    // A payload changes only if the write refers to a renamed tenant by id, or if the check depends
    // on the sharing.
    const usesIds = expectedTenantNames(draft, catalog).length > 0
    return checks.every((check) => {
      const input = inputFor(check, draft, catalog)
      const isStable = !usesIds && check.inherit !== true
      return input === null || [...payloads].some(([calledCheck, payload]) => (
        isDeepStrictEqual(calledCheck, check) &&
        (isStable || payload.equals(renderPayload(check.name, requestId, input)))))
    })
  }

  /**
   * Checks again that the results of the checks are valid. At this time, the write holds its locks,
   * which prevent further renames. Returns false if the checks must validate the write again.
   */
  #confirm (payloads: ReadonlyMap<WriteCheck, Buffer>, write: PendingWrite): boolean {
    if (!this.#isValidated(payloads, write)) return false
    const { draft } = write
    if (this.#options.checks().length === 0 || draft.expectedTenantNames !== undefined) return true
    // If no tenant has this id yet, there is no name that a check could match. If such a tenant is
    // created before the write is applied, the state machine rejects the write.
    const unknown = expectedTenantNames(draft, this.#options.catalog())
      .filter(({ name }) => name === null)
    if (unknown.length > 0) draft.expectedTenantNames = unknown
    return true
  }

  /** @param known the payloads, or null if this leader has to catch up first */
  async #runChecks (write: PendingWrite, known: Map<WriteCheck, Buffer> | null): Promise<void> {
    const { draft } = write
    const calls = new AbortController()
    const owner = this.#options.ownerOf(draft.author)
    let isSettled = false
    const settle = (respond: () => void): void => {
      if (isSettled) return
      isSettled = true
      this.#pending.delete(write)
      respond()
    }
    const refuse = (problem: Problem | null): void => settle(() => {
      calls.abort()
      write.refuse(problem)
    })
    this.#pending.set(write, refuse)
    this.#sweep ??= setInterval(() => this.#refuseUnwanted(), sweepMs).unref()
    const isCaughtUp = known !== null ||
      await this.#catchUp.run(this.#options.catchUp).then(() => true, () => false)
    if (!isCaughtUp) return refuse(null)
    if (isSettled) return
    const payloads = known ?? this.#payloadsFor(write)
    const isStillValid = (): boolean => this.#confirm(payloads, write)
    const passUnlessChanged = (): void => write.pass(undefined, isStillValid)
    if (payloads.size === 0) return settle(passUnlessChanged)
    const { bytesMax } = this.#options
    const totalBytes = [...payloads.values()].reduce((sum, { length }) => sum + length, 0)
    // A write above the limit is accepted if it is the only one.
    const payloadBytes = Math.min(bytesMax, totalBytes)
    if (!this.#bytes.hasRoom(owner, payloadBytes)) {
      return refuse(new Problem('TOO_MUCH_UNCOMMITTED', { limitBytes: bytesMax }))
    }
    this.#bytes.add(owner, payloadBytes)
    const identities = identitiesOf(draft)
    // A retry returns the outcome of the first attempt, even if a check would now decide
    // differently.
    if (identities.length > 0 && await this.#options.hasOutcome(identities).catch(() => false)) {
      this.#bytes.remove(owner, payloadBytes)
      return settle(() => write.pass())
    }
    await Promise.all([...payloads].map(async ([check, payload]) => {
      const problem = await this.#runCheck(check, payload, write, calls.signal)
      if (problem !== null) refuse(problem)
    }))
    // A check that waits for its turn keeps the payload of a refused write.
    this.#bytes.remove(owner, payloadBytes)
    settle(passUnlessChanged)
  }

  /** Returns the reason to refuse the write, or null. */
  async #runCheck (
    check: WriteCheck,
    payload: Buffer,
    { draft, requestId }: Pick<PendingWrite, 'draft' | 'requestId'>,
    signal: AbortSignal
  ): Promise<Problem | null> {
    const { onCalled, onFailed, ownerOf } = this.#options
    const { name, plugin, onFailure } = check
    const start = performance.now()
    const answer = await check.ask(payload, signal, ownerOf(draft.author))
    // The write was already refused, for example by another check.
    if (signal.aborted) return null
    onCalled?.({ hook: name, result: answer.result, seconds: (performance.now() - start) / 1000 })
    if (answer.result === 'passed') return null
    const { result, ...details } = answer
    const facts = { hook: name, ...details, ...plugin !== undefined && { plugin } }
    if (result === 'rejected') return new Problem('WRITE_REJECTED', facts)
    // A faulty plugin must not keep a bad value in effect. Only a restart would remove its check.
    const isRescue = plugin !== undefined && draft.attribution?.review?.automatic === true
    const isRefused = onFailure === 'fail-closed' && !isRescue
    onFailed?.({ ...facts, isRefused, request: requestId })
    return isRefused ? new Problem('HOOK_FAILED', facts) : null
  }
}

/** Returns the identities by which the state machine detects a retry of the write. */
function identitiesOf ({ idempotency, receipt }: Draft): WriteIdentity[] {
  const identities: WriteIdentity[] = []
  if (idempotency !== undefined) {
    identities.push({ name: idempotency.key, fingerprint: idempotency.fingerprint })
  }
  if (receipt?.isDeduplicated === true) identities.push({ name: receiptRequestKey(receipt.id) })
  return identities
}
