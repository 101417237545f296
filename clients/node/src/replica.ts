import { EventEmitter, once } from 'node:events'
import { hostname } from 'node:os'
import { assertDelay, assertInteger, assertName } from './checks.ts'
import { TenantRequests } from './client.ts'
import { Collection } from './collection.ts'
import { Consumer, type ConsumerOptions, type Report } from './consumer.ts'
import { Copy } from './copy.ts'
import { CopyFile } from './disk/copy-file.ts'
import type { Election } from './election.ts'
import { ChangewellError, isRejection, reasonOf } from './error.ts'
import { Follower } from './follower.ts'
import { Http, type ConnectionOptions } from './http.ts'
import type { Lease, LeaseInfo, LeaseOptions } from './lease.ts'
import type { Call } from './listeners.ts'
import type { Lock, LockOptions } from './lock.ts'
import { isLasting, ProblemLog } from './problem-log.ts'
import type { Readiness } from './readiness.ts'
import { Reporter, type Ending } from './reporter.ts'
import type { CountRequests } from './request-counts.ts'
import { RingChoice } from './rings.ts'
import type { State, Status } from './status.ts'
import type { Change, Step } from './step.ts'
import { StepBuffer } from './step-buffer.ts'
import { openValue, type Decrypt } from './sealed.ts'
import type { Trial } from './trial.ts'
import { TrialLease } from './trial-lease.ts'
import { copyNameOf, Update } from './update.ts'
import { Validation, type Validate } from './validation.ts'
import { View } from './view.ts'
import { keepAlive } from './wait.ts'
import { warn, warnOnce } from './warn.ts'
import type { PutOptions, Transaction, TransactionOptions, TransactionResult, WriteOptions, Written } from './writes.ts'

/** Options of `openReplica`. */
export interface ReplicaOptions extends ConnectionOptions {
  /**
   * Name or id of the tenant. If the tenant is renamed later, the replica continues to follow it. Update this option
   * then, because writes use this name while the replica is not connected.
   */
  tenant: string
  /** If true, the replica also contains the values that ancestors share. The nearest tenant wins. Default: false. */
  inherit?: boolean | undefined
  /**
   * Rings of the tenant with rising percentages of all hosts, such as `canary=5,early=25`. The replica reads the ring
   * that `consumer.instance` or else the host name picks, or the tenant itself. Writes and locks always use the tenant.
   * Implies `inherit`.
   */
  rings?: string | undefined
  /** The replica reports its revision, so that writers can see that a change has arrived. False turns this off. */
  consumer?: false | ConsumerOptions | undefined
  /**
   * Folder for the copy on disk. With a copy on disk, the replica opens even if no node responds. Several processes and
   * tenants can use the same folder. Without a folder, the copy exists only in memory.
   */
  folder?: string | undefined
  /**
   * If there is a copy on disk, waits up to this many milliseconds until the copy is `current`. After this time, or if
   * a node rejects the request, the replica opens as `stale`. With 0, the first reads return the stored data.
   * Default: 2 seconds, or until each URL has failed once.
   */
  waitForCurrentMs?: number | undefined
  /** Decrypts sealed values for `Replica.unseal`, for example with the package `jose`. */
  decrypt?: Decrypt | undefined
  /**
   * Checks each new state, and the copy on disk, before the program sees it. If the function throws, the replica keeps
   * the last accepted state, is `stale`, and reports the message of the error to all readers of the tenant. If it
   * rejects only a trial, the replica stays `current` without this trial.
   */
  validate?: Validate | undefined
  /** With `clear`, the replica deletes its copy when the server denies access (403). Default: `keep`. */
  onForbidden?: 'keep' | 'clear' | undefined
  /**
   * The replica emits a process warning when a lasting problem starts, and when it ends. Set false if your program
   * logs the event `status` itself.
   */
  logProblems?: boolean | undefined
  /**
   * Refuses a first copy from a node without a leader.
   *
   * @internal
   */
  needsLeader?: boolean | undefined
  /**
   * Drops all other collections, for a replica with `needsLeader` and without a folder.
   *
   * @internal
   */
  onlyCollections?: readonly string[] | undefined
  /** Limits the time to wait for the first copy, and for `current`. It has no effect after the replica is open. */
  signal?: AbortSignal | undefined
}

interface Events {
  /** The state or a problem has changed. */
  status: [Status]
  /** The copy has changed. The replica confirms the step after all listeners, and rejects it if one fails. */
  change: [Step]
  /** The copy has another trial, or none (null). There is no step if all values stay the same. */
  trial: [string | null]
}

/** If the first copy takes longer, the replica prints the reason. */
const openWarningMs = 5000
/** Without this wait, a bad value on disk could end each start of a program before the undo arrives. */
const waitForCurrentMsDefault = 2000

/**
 * A local copy of a tenant that follows all changes. Reading needs no network. Open it with `openReplica`.
 *
 * An open replica does not keep the process running, except while it opens, and while you await one of its methods.
 */
export class Replica extends EventEmitter<Events> {
  /** The full name of the ring that the option `rings` has picked, or null. */
  readonly ring: string | null
  readonly #options: ReplicaOptions
  readonly #copy = new Copy()
  readonly #file: CopyFile | null
  readonly #requests: TenantRequests
  readonly #follower: Follower
  readonly #consumer: Consumer | null
  readonly #reporter: Reporter
  readonly #validation: Validation | null
  readonly #log: ProblemLog | null
  readonly #closing = new AbortController()
  readonly #collections = new Map<string, Collection>()
  /** Open change streams. */
  readonly #buffers = new Set<StepBuffer<unknown>>()
  /** The change streams that a `for await` loop reads. */
  readonly #loops = new WeakSet<StepBuffer<unknown>>()
  /** Functions that check whether a promise can settle. */
  readonly #waiters = new Set<() => void>()
  readonly #trialLease = new TrialLease({
    isFailing: () => this.#consumer?.failsWith(this.#copy.trial?.id) === true,
    report: () => this.#consumer!.report(this.#copy.revision),
    onExpiry: () => { this.#leaving = this.#leaveTrial().finally(() => { this.#leaving = null }) },
    onRejection: () => this.#reporter.request(),
  })

  /** Set during `#leaveTrial`, because calls of the validator must not overlap. */
  #leaving: Promise<void> | null = null
  #state: State = 'starting'
  #problem: ChangewellError | null = null
  /** The id in the last event `trial`. */
  #trialId: string | null = null
  /** The results of the last listeners on which no report depends. */
  #unreported: Array<Promise<unknown>> = []
  #haveAllUrlsFailed = false
  #hasUsedLearntNode = false

  private constructor (options: ReplicaOptions, picked: RingChoice | undefined, http = new Http(options)) {
    super()
    assertName('The option "tenant"', options.tenant)
    assertDelay('waitForCurrentMs', options.waitForCurrentMs ?? 0)
    const rings = picked ?? ringChoiceOf(options)
    const inherit = options.inherit === true || rings !== null
    this.ring = rings?.own ?? null
    const copyName = copyNameOf(this.ring ?? options.tenant, inherit)
    this.#options = options
    this.#log = options.logProblems === false ? null : new ProblemLog(this.ring ?? options.tenant)
    this.#consumer = options.consumer === false
      ? null
      : new Consumer(options.consumer ?? {}, inherit, {
        copyRevision: () => this.#copy.revision,
        requestReport: () => this.#reporter.request(),
      })
    this.#reporter = new Reporter(http, this.#consumer?.headers ?? {}, {
      next: () => this.#nextReport(),
      requests: () => this.#consumer?.requests(),
    })
    const { validate, decrypt } = options
    this.#validation = validate === undefined ? null : new Validation(this.#copy, validate, decrypt)
    this.#file = options.folder === undefined
      ? null
      : new CopyFile(options.folder, copyName, this.#copy, () => this.#handleStorageProblem())
    // The id remains valid if the tenant is renamed. But in another cluster, it can belong to a different tenant, so it
    // is used only while the node of the copy is connected.
    this.#requests = new TenantRequests(http, () => {
      // All hosts must take their locks in the same tenant.
      if (this.ring !== null) return [options.tenant]
      return this.#state === 'current' ? [this.#copy.tenant!.id, options.tenant] : [options.tenant, this.#copy.tenant?.id]
    }, inherit)
    this.#follower = new Follower({
      http,
      headers: this.#consumer?.streamHeaders ?? {},
      copy: this.#copy,
      tenant: options.tenant,
      rings,
      copyName,
      inherit,
      collections: options.onlyCollections,
      needsLeader: options.needsLeader === true,
      signal: this.#closing.signal,
      onConnect: () => this.#validation?.forget(),
      onUpgrade: () => this.#reporter.hold(),
      onArrival: (socket) => this.#reporter.restart(socket),
      onPause: () => {
        this.#haveAllUrlsFailed = true
        for (const check of this.#waiters) check()
      },
      onProgress: (revision, update, trial) => this.#receive(revision, update, trial),
      onStaleCopy: (revision, update, problem) => this.#receive(revision, update, null, problem),
      onProblem: (problem) => this.#handleProblem(problem),
      onLearntNode: ({ base }) => this.#warnOfLearntNode(base),
      onGone: () => this.#publish('gone', this.#problem, this.#clear()),
    })
  }

  /**
   * See `openReplica`.
   *
   * @param picked replaces the option `rings`
   */
  static async open (options: ReplicaOptions, picked?: RingChoice): Promise<Replica> {
    const replica = new Replica(options, picked)
    try {
      await keepAlive(replica.#open())
      // The first check runs in a later turn of the event loop, so it can use the replica.
      replica.#consumer?.probe?.start()
      return replica
    } catch (error) {
      const rejection = replica.#validation?.rejection
      await (rejection == null ? replica.close() : replica.fail(rejection.revision, rejection.reason))
      throw error
    }
  }

  /**
   * See `localReplica`. The replica has no data until the first call of `apply`.
   *
   * @param http receives all writes
   */
  static local (
    options: ReplicaOptions, http: Http
  ): { replica: Replica, apply: (revision: number, update: Update) => Promise<Array<Promise<unknown>>> } {
    const replica = new Replica({ ...options, consumer: false }, undefined, http)
    return { replica, apply: (revision, update) => replica.#applyLocal(revision, update) }
  }

  /** Returns the results of the listeners. */
  async #applyLocal (revision: number, update: Update): Promise<Array<Promise<unknown>>> {
    await this.#validation?.check(revision, update, null)
    const rejection = this.#validation?.rejection
    this.#validation?.forget()
    if (this.#state === 'closed') throw closedReplica()
    if (rejection != null) throw rejection.problem
    this.#unreported = []
    this.#apply(revision, update, null)
    return this.#unreported
  }

  async #open (): Promise<void> {
    await this.#file?.load()
    await this.#validation?.checkStored()
    if (this.#copy.tenant !== null) this.#state = 'stale'
    this.#log?.setState(this.#state, null)
    this.#consumer?.start(this.#copy.revision)
    void this.#follower.run()
    await (this.#state === 'stale' ? this.#waitForCurrent() : this.#waitForFirstCopy())
    this.#log?.flush()
  }

  async #waitForCurrent (): Promise<void> {
    const { waitForCurrentMs, signal } = this.#options
    if (waitForCurrentMs === 0 || signal?.aborted === true) return
    const isSettled = (): boolean => this.#state !== 'stale' || isLasting(this.#problem) ||
      (waitForCurrentMs === undefined && this.#haveAllUrlsFailed)
    const limit = new AbortController()
    const stop = (): void => limit.abort()
    const timer = setTimeout(stop, waitForCurrentMs ?? waitForCurrentMsDefault)
    signal?.addEventListener('abort', stop)
    // The end of the time is no error, because the copy from the disk is usable.
    await this.#until(isSettled, limit.signal).catch(() => {})
    // A program that crashes right after the open must not find the old values again.
    if (!limit.signal.aborted) await Promise.race([this.#file?.flush(), once(limit.signal, 'abort')])
    signal?.removeEventListener('abort', stop)
    clearTimeout(timer)
  }

  async #waitForFirstCopy (): Promise<void> {
    const { tenant, signal } = this.#options
    const storedReason = this.#validation?.storedReason
    const stored = storedReason == null ? '' : `\nThe program rejects the stored copy: ${storedReason}`
    const timer = setTimeout(() => {
      const reason = this.#problem?.message ?? 'No node has responded.'
      warn(`The replica of tenant "${tenant}" is waiting for its first copy. ${reason}${stored}`)
    }, openWarningMs)
    try {
      await this.#until(() => {
        if (this.#state !== 'starting') return true
        if (isLasting(this.#problem)) throw this.#problem
        return false
      }, signal)
    } catch (error) {
      if (signal?.aborted !== true) throw error
      const { code = 'UNREACHABLE', message = 'no node has responded' } = this.#problem ?? {}
      throw new ChangewellError({
        code, message: `The replica of tenant "${tenant}" did not open in time: ${message}${stored}`, cause: this.#problem ?? error,
      })
    } finally {
      clearTimeout(timer)
    }
  }

  /** The current state. The event `status` reports changes of the state and new problems. */
  get status (): Status {
    const { revision, confirmedAt } = this.#copy
    return {
      state: this.#state,
      revision,
      confirmedAt: confirmedAt === 0 ? null : new Date(confirmedAt),
      problem: this.#problem === null ? null : { code: this.#problem.code, message: this.#problem.message },
      storageProblem: this.#file?.problem ?? null,
    }
  }

  /**
   * Returns the current keys of a collection, as a map that always has the newest data. The map is empty while the
   * collection does not exist.
   */
  collection<Value = unknown> (name: string): Collection<Value> {
    assertName('The name of the collection', name)
    let collection = this.#collections.get(name)
    if (collection === undefined) this.#collections.set(name, collection = new Collection(this.#copy.table(name)))
    return collection as Collection<Value>
  }

  /** Returns all collections at the current revision. The first call for a collection sorts its keys. */
  view (): View {
    return new View(this.#copy.revision, this.#copy.sortedCollections(), this.#options.decrypt, this.#copy.trial?.id)
  }

  /** Like `view`, but without the values of a trial. Use it for data that outlasts the process. */
  committedView (): View {
    return new View(this.#copy.revision, this.#copy.committedCollections(), this.#options.decrypt)
  }

  /**
   * Returns the value of a key, and opens it with the option `decrypt` if it is sealed. Needs no network. The replica
   * keeps only the sealed value, in memory and on disk.
   *
   * @param view reads the key at the revision of this view
   * @returns undefined if the key does not exist
   * @throws ChangewellError `UNSEAL_FAILED` if the value was moved or changed, or is sealed for other recipients
   */
  async unseal<Value = unknown> (collection: string, key: string, view?: View): Promise<Value | undefined> {
    const stored = (view === undefined ? this.collection(collection) : view.collection(collection)).entry(key)
    return stored && await openValue(stored, { collection, key }, this.#options.decrypt) as Value
  }

  /**
   * Returns all steps from now on. If several steps arrive while you process one, you get them as one step. The
   * iteration ends when the signal aborts or the replica closes. The replica confirms a step when the body of a
   * `for await` loop has finished it. An iterator cannot see an error of that body, so catch it and call `reject`.
   *
   * @param options.collection returns only the changes of this collection
   */
  changes<Value = unknown> (
    { collection, signal }: { collection?: string, signal?: AbortSignal } = {}
  ): AsyncIterableIterator<Step<Value>, undefined> {
    const buffer = new StepBuffer<Value>(collection)
    this.#buffers.add(buffer)
    let taken = 0
    const finishStep = (): void => {
      const listeners = this.#consumer?.listeners
      if (listeners?.release(buffer) !== true) return
      if (this.#buffers.has(buffer) && !buffer.isEmpty) listeners.hold(buffer, taken)
      this.#handleApplied()
    }
    const end = async (): Promise<IteratorReturnResult<undefined>> => {
      this.#buffers.delete(buffer)
      finishStep()
      return { done: true, value: undefined }
    }
    const take = (): IteratorYieldResult<Step<Value>> => {
      const value = buffer.take()
      taken = value.revision
      return { value }
    }
    const iterator: AsyncIterableIterator<Step<Value>, undefined> = {
      next: () => {
        if (!this.#buffers.has(buffer)) return end()
        finishStep()
        return keepAlive(this.#until(() => !buffer.isEmpty, signal)).then(take, end)
      },
      return: end,
      [Symbol.asyncIterator]: () => {
        // A program that calls `next` itself may never call it again.
        this.#loops.add(buffer)
        return iterator
      },
    }
    return iterator
  }

  /**
   * Waits until the copy contains all changes up to a revision, for example to read your own write.
   *
   * @param options.signal limits the time to wait
   * @throws TypeError if the revision is not a number
   * @throws the reason of the signal when it aborts; ChangewellError `CLOSED` when the replica closes
   */
  async reached (revision: number, { signal }: { signal?: AbortSignal } = {}): Promise<void> {
    assertInteger('The revision', revision)
    await keepAlive(this.#until(() => this.#copy.revision >= revision, signal))
  }

  /**
   * Reports that the program has applied all changes up to a revision, and withdraws a rejection up to this revision.
   * With `consumer: { manual: true }`, call it for the first copy (`status.revision`) and for each step.
   *
   * @throws TypeError if the revision is not a number
   */
  confirm (revision: number): void {
    assertInteger('The revision', revision)
    this.#consumer?.confirm(revision)
    this.#handleApplied()
  }

  /**
   * Reports that the program cannot use the data of a revision. The copy does not change. The rejection lasts until the
   * next step, or with `consumer: { manual: true }` until `confirm`.
   *
   * @param reason everyone who can read the tenant sees its first 1,000 characters
   * @throws TypeError if the revision is not a number
   */
  reject (revision: number, reason: string): void {
    assertInteger('The revision', revision)
    this.#consumer?.reject(revision, String(reason))
    this.#reporter.request()
  }

  /**
   * Reports that the program ends because of an error, and closes the replica. The consumer stays listed as `failed`.
   *
   * @param revision the revision of the data with which the program has failed
   * @param reason everyone who can read the tenant sees its first 1,000 characters
   * @throws TypeError if the revision is not a number
   */
  fail (revision: number, reason: string): Promise<void>
  /** @internal */
  fail (revision: number, reason: string, ending: Ending): Promise<void>
  async fail (revision: number, reason: string, ending?: Ending): Promise<void> {
    this.reject(revision, reason)
    const reported = this.#reporter.close({ failed: true, endedBy: ending?.endedBy })
    await Promise.all([reported, this.close()])
  }

  /**
   * Sets the readiness in the reports of a manual consumer that runs its own probe.
   *
   * @internal
   */
  reportReadiness (readiness: Readiness | undefined): void {
    if (this.#consumer?.setReadiness(readiness) === true) this.#reporter.request()
  }

  /**
   * Sets the collections whose sealed values the program gets as ciphertext, or not at all.
   *
   * @internal
   */
  reportKeepsSealed (collections: readonly string[]): void {
    if (this.#consumer?.setKeepsSealed(collections) === true) this.#reporter.request()
  }

  /**
   * Lets the workload of a controller report at the usual interval, as after a change.
   *
   * @internal
   */
  reportOften (): void {
    if (this.#consumer?.stayActive() === true) this.#reporter.request()
  }

  /**
   * Sets `consumer.requests` of an open replica. Has no effect without a consumer.
   *
   * @internal
   */
  countRequestsWith (count: CountRequests): void {
    this.#consumer?.countRequestsWith(count)
  }

  /**
   * Ends the rejection of a manual consumer that cannot confirm yet.
   *
   * @internal
   */
  withdrawRejection (): void {
    if (this.#consumer?.withdrawRejection() === true) this.#reporter.request()
  }

  /** See `Client.put`. */
  put (collection: string, key: string, value: unknown, options?: PutOptions): Promise<Written> {
    return this.#requests.put(collection, key, value, options)
  }

  /** See `Client.patch`. */
  patch (collection: string, key: string, patch: object, options?: PutOptions): Promise<Written> {
    return this.#requests.patch(collection, key, patch, options)
  }

  /** See `Client.delete`. */
  delete (collection: string, key: string, options?: WriteOptions): Promise<Written> {
    return this.#requests.delete(collection, key, options)
  }

  /** See `Client.transaction`. */
  transaction (transaction: Transaction, options?: TransactionOptions): Promise<TransactionResult> {
    return this.#requests.transaction(transaction, options)
  }

  /** See `Client.lease`. */
  lease (options?: LeaseOptions): Promise<Lease> {
    return this.#requests.lease(options)
  }

  /** See `Client.leases`. */
  leases (): Promise<LeaseInfo[]> {
    return this.#requests.leases()
  }

  /** See `Client.lock`. A lock never uses the copy, which can be out of date. */
  lock (collection: string, name: string, options?: LockOptions & { wait?: true | undefined }): Promise<Lock>
  lock (collection: string, name: string, options: LockOptions): Promise<Lock | undefined>
  lock (collection: string, name: string, options: LockOptions = {}): Promise<Lock | undefined> {
    return this.#requests.lock(collection, name, options)
  }

  /** See `Client.election`. */
  election<Value = unknown> (collection: string, name: string): Election<Value> {
    return this.#requests.election(collection, name)
  }

  /**
   * Stops following changes, and finishes writing the copy to disk. You can still read the copy and write. Leases and
   * locks continue until you end them.
   */
  close (): Promise<void>
  /** @internal */
  close (ending: Ending): Promise<void>
  async close (ending?: Ending): Promise<void> {
    // As a callback, this method can get any argument, such as null.
    const reported = this.#reporter.close({ endedBy: ending?.endedBy })
    this.#consumer?.probe?.stop()
    this.#trialLease.stop()
    this.#closing.abort()
    this.#publish('closed', this.#problem)
    await Promise.all([this.#file?.close(), reported])
  }

  /**
   * Like `close` after a request, for a consumer whose silence would hold up rollouts. Returns true if a node has
   * accepted its goodbye within the limit.
   *
   * @internal
   */
  async leave (limitMs: number): Promise<boolean> {
    const [isAccepted] = await Promise.all([this.#reporter.close({ endedBy: 'request' }, limitMs), this.close()])
    return isAccepted
  }

  [Symbol.asyncDispose] (): Promise<void> {
    return this.close()
  }

  /** Returns null while no node is connected. */
  #nextReport (): { tenantId: string, report: Report } | null {
    if (this.#consumer === null) return null
    const rejection = this.#validation?.rejection
    if (rejection != null) return { tenantId: rejection.tenantId, report: this.#consumer.reportOf(rejection) }
    if (this.#state !== 'current') return null
    const report = this.#consumer.report(this.#copy.revision, this.#validation?.rejectedTrial)
    const left = this.#trialLease.rejection
    if (left !== null && left.revision >= (report.rejected?.revision ?? 0)) report.rejected = left
    return { tenantId: this.#copy.tenant!.id, report }
  }

  /** Returns to the committed values without a node. */
  async #leaveTrial (): Promise<void> {
    if (await this.#validation?.acceptsCommitted() === false) return
    const { trial, revision } = this.#copy
    if (trial === null || this.#state === 'closed') return
    warn('The program fails with a trial, and no node responds. It returns to the committed values.')
    this.#trialLease.leave(trial.id, revision)
    // No report may confirm this trial any longer.
    this.#consumer!.trials.clear()
    this.#publish(this.#state, this.#problem, this.#copy.apply(new Update(), revision), revision)
  }

  /** @param problem the reason why the data may be out of date */
  async #receive (revision: number, update: Update, sent: Trial | null, problem?: ChangewellError): Promise<void> {
    if (this.#leaving !== null) await this.#leaving
    const trial = this.#trialLease.renew(revision, sent)
    if (this.#validation === null || this.#closing.signal.aborted) return this.#apply(revision, update, trial, problem)
    const { rejection, rejectedTrial } = this.#validation
    const accepted = await this.#validation.check(revision, update, trial)
    if (this.#validation.rejectedTrial !== rejectedTrial) {
      this.#reporter.request()
      if (this.#validation.rejectedTrial !== null) this.#log?.rejectTrial(this.#validation.rejectedTrial.reason)
    }
    if (accepted !== null) return this.#apply(revision, accepted.update, accepted.trial, problem)
    if (this.#validation.rejection === rejection || this.#state === 'closed') return
    this.#reporter.request()
    this.#publish(this.#state === 'current' ? 'stale' : this.#state, this.#validation.rejection!.problem)
  }

  #apply (revision: number, update: Update, trial: Trial | null, problem?: ChangewellError): void {
    // The last data of a connection can arrive after the replica was closed.
    if (this.#state === 'closed') return
    const { isEmpty } = update
    const before = this.#copy.revision
    const wasCurrent = this.#state === 'current'
    const isOtherTrial = trial?.id !== this.#copy.trial?.id
    let changes: Change[] = []
    // While the replica opens, there are no listeners and no collections that refer to tables.
    if (this.#state === 'starting') {
      this.#copy.load(update, revision)
      this.#copy.apply(new Update(), revision, trial)
      this.#consumer?.start(revision)
    } else changes = this.#copy.apply(update, revision, trial)
    this.#consumer?.trials.add(revision, trial?.id)
    const { hasWrite } = update
    this.#copy.confirmedAt = Date.now()
    // The first update is not needed, because the file starts with the complete copy.
    if (!isEmpty) this.#file?.save(this.#state === 'starting' ? new Update() : update)
    this.#publish(problem === undefined ? 'current' : 'stale', problem ?? null, changes, before)
    // A report before the listeners have finished would only delay the confirmation.
    const hasNews = hasWrite || isOtherTrial
    if (!wasCurrent || (hasNews && this.#consumer?.listeners.isBusy !== true)) this.#reporter.request()
  }

  #handleProblem (problem: ChangewellError): void {
    this.#validation?.forget()
    if (this.#copy.trial !== null) this.#trialLease.loseContact()
    const isForbidden = problem.status === 403 && isRejection(problem)
    const changes = isForbidden && this.#options.onForbidden === 'clear' ? this.#clear() : []
    this.#publish(this.#state === 'current' ? 'stale' : this.#state, problem, changes)
  }

  /** The status does not show this problem, so `logProblems` does not apply. */
  #warnOfLearntNode (url: string): void {
    if (this.#hasUsedLearntNode || this.#state === 'closed') return
    this.#hasUsedLearntNode = true
    warn(`The replica of tenant "${this.ring ?? this.#options.tenant}" uses the member at ${url}, because no configured URL ` +
      'works. If the nodes were replaced, update the URLs before the next start.')
  }

  #handleStorageProblem (): void {
    this.#log?.setStorageProblem(this.#file!.problem)
    this.#notify('status', this.status)
  }

  /** Deletes the copy, in memory and on disk. */
  #clear (): Change[] {
    const changes = this.#copy.clear()
    this.#file?.save(new Update())
    return changes
  }

  /**
   * Changes the status, and reports everything that is new.
   *
   * @param before the revision of the copy before the changes
   */
  #publish (state: State, problem: ChangewellError | null, changes: readonly Change[] = [], before = 0): void {
    const isSameProblem = problem?.code === 'REJECTED' ? this.#problem === problem : this.#problem?.code === problem?.code
    const isSameStatus = this.#state === state && isSameProblem
    this.#state = state
    this.#problem = problem
    this.#log?.setState(state, problem)
    if (changes.length > 0) {
      const step: Step = { revision: this.#copy.revision, changes }
      const call = this.#consumer?.add(step, before) ?? null
      for (const buffer of this.#buffers) {
        buffer.add(step)
        if (call === null || !this.#loops.has(buffer) || !buffer.accepts(call)) continue
        this.#consumer!.listeners.hold(buffer, call.applied)
      }
      const results = this.#notify('change', step)
      if (call === null) this.#unreported = results
      else void this.#awaitListeners(call, results)
    }
    const trialId = this.#copy.trial?.id ?? null
    if (trialId !== this.#trialId) this.#notify('trial', this.#trialId = trialId)
    if (!isSameStatus) this.#notify('status', this.status)
    for (const check of this.#waiters) check()
  }

  /** Calls all listeners. A listener that fails must not stop the other listeners or the replica. */
  #notify<Name extends keyof Events> (name: Name, ...args: Events[Name]): Array<Promise<unknown>> {
    return (this.rawListeners(name) as Array<(...args: Events[Name]) => unknown>).map((listener) => {
      const result = (async () => listener.apply(this, args))()
      result.catch((error) => warnOnce(listener, `A listener for "${name}" failed`, error))
      return result
    })
  }

  async #awaitListeners (call: Call, results: Array<Promise<unknown>>): Promise<void> {
    const { listeners } = this.#consumer!
    await Promise.allSettled(results.map((result) => result.catch((error) => {
      listeners.fail(call, `A listener failed: ${reasonOf(error)}`)
      this.#reporter.request()
    })))
    listeners.end(call)
    this.#handleApplied()
  }

  #handleApplied (): void {
    this.#consumer?.probe?.checkChange()
    this.#reporter.request()
  }

  /** Waits until the condition is true. Rejects when the signal aborts, the replica closes, or the condition throws. */
  #until (condition: () => boolean, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        try {
          if (condition()) resolve()
          else if (this.#state === 'closed') throw closedReplica()
          else if (signal?.aborted === true) throw signal.reason
          else return
        } catch (error) {
          reject(error)
        }
        this.#waiters.delete(check)
        signal?.removeEventListener('abort', check)
      }
      this.#waiters.add(check)
      signal?.addEventListener('abort', check)
      check()
    })
  }
}

function closedReplica (): ChangewellError {
  return new ChangewellError({ code: 'CLOSED', message: 'The replica was closed' })
}

/** Picks a ring, and prints the choice. */
function ringChoiceOf ({ tenant, rings, consumer }: ReplicaOptions): RingChoice | null {
  if (rings === undefined) return null
  assertName('The option "rings"', rings)
  const instance = consumer === false ? undefined : consumer?.instance
  const choice = new RingChoice(tenant, rings, instance ?? hostname())
  console.error(`changewell: ${choice.description}`)
  return choice
}

/**
 * Opens a replica of a tenant. If the folder contains a copy, the replica opens even if no node responds, after at most
 * `waitForCurrentMs`. Otherwise, it waits for the first copy.
 *
 * @throws ChangewellError if there is no copy, and the server rejects the request (for example with
 *   `TENANT_NOT_FOUND`), `validate` rejects the data (`REJECTED`), or the signal aborts
 */
export function openReplica (options: ReplicaOptions): Promise<Replica> {
  return Replica.open(options)
}
