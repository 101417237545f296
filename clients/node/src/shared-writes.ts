import { Attempts } from './attempts.ts'
import { Backoff } from './backoff.ts'
import { ChangewellError, closedConnection, dependsOnNode, isProblem, isTemporary } from './error.ts'
import { linesOf, type Http } from './http.ts'
import { assertRevision, writtenOf, type Written } from './writes.ts'

/** Limits of one request. A single write can be larger. By default, some proxies reject requests of more than 1 MB. */
const linesMax = 1000
const bytesMax = 1_000_000

/**
 * Up to this many writes are not split, because each request has a fixed cost. With more writes, a request takes half
 * of the unfinished keys, so that the node works on one half while this process works on the other.
 */
const shareMin = 16

interface Write {
  key: Key
  line: string
  bytes: number
  attempts: Attempts
  /** Ends the write at its time limit, and keeps the process running. Null after the write has settled. */
  timer: NodeJS.Timeout | null
  resolve: (written: Written) => void
  reject: (problem: ChangewellError) => void
}

/** The unfinished writes of one key, in the order of the calls. */
interface Key {
  name: string
  writes: Write[]
}

/** Sends one request at a time. */
interface Sender {
  keys: Set<Key>
  /** True if each request contains only one key. */
  hasOneKey: boolean
  backoff: Backoff
  isBusy: boolean
}

/**
 * Sends concurrent writes in shared requests. While all senders are busy, new writes wait for the next request, so the
 * requests grow with the load.
 *
 * Writes of the same key are applied once and in the order of the calls, also after failures: a key is in only one
 * request at a time, a failed write is repeated before later writes of its key, and each write has an idempotency key.
 */
export class SharedWrites {
  readonly #http: Http
  readonly #keys = new Map<string, Key>()
  /** Keys that wait for the next request. */
  readonly #waiting = new Set<Key>()
  /** Keys that may have caused a failed request. They are repeated one by one, so that they do not block other keys. */
  readonly #suspects = new Set<Key>()
  readonly #senders: readonly Sender[]
  /** The reason why the last request failed, or null. */
  #problem: ChangewellError | null = null
  #isStartQueued = false

  constructor (http: Http) {
    this.#http = http
    const create = (keys: Set<Key>, hasOneKey: boolean): Sender => (
      { keys, hasOneKey, backoff: new Backoff(http.pauses), isBusy: false })
    this.#senders = [create(this.#waiting, false), create(this.#waiting, false), create(this.#suspects, true)]
  }

  /**
   * @param name identifies the key within the tenant
   * @param line a line for `POST /changes`, with an idempotency key and a line feed
   * @throws ChangewellError
   */
  send (name: string, line: string, timeoutMs: number): Promise<Written> {
    return new Promise((resolve, reject) => {
      const key = this.#keyOf(name)
      const write: Write = {
        key, line, bytes: Buffer.byteLength(line), attempts: new Attempts(true), timer: null, resolve, reject,
      }
      write.timer = setTimeout(this.#expire, timeoutMs, write)
      key.writes.push(write)
      this.#queueStart()
    })
  }

  readonly #expire = (write: Write): void => settle(write, write.attempts.timeout(this.#problem))

  /** Starts the senders after the current turn, so that the writes of this turn share a request. */
  #queueStart (): void {
    if (this.#isStartQueued) return
    this.#isStartQueued = true
    queueMicrotask(() => {
      this.#isStartQueued = false
      this.#startSenders()
    })
  }

  #keyOf (name: string): Key {
    let key = this.#keys.get(name)
    if (key === undefined) {
      key = { name, writes: [] }
      this.#keys.set(name, key)
      this.#waiting.add(key)
    }
    return key
  }

  #startSenders (): void {
    for (const sender of this.#senders) {
      if (!sender.isBusy && sender.keys.size > 0) void this.#run(sender)
    }
  }

  async #run (sender: Sender): Promise<void> {
    const { backoff } = sender
    sender.isBusy = true
    for (let writes = this.#take(sender); writes.length > 0; writes = this.#take(sender)) {
      const problem = await this.#exchange(writes)
      this.#release(writes)
      this.#startSenders()
      this.#problem = problem
      if (problem === null) backoff.succeeded()
      else await backoff.pause(problem.retryAfterMs)
    }
    sender.isBusy = false
  }

  /** Lets the keys of a finished request wait for the next one if they have unfinished writes. */
  #release (writes: readonly Write[]): void {
    // The first write without an outcome may have caused the failure.
    const suspect = writes.find(isOpen)?.key
    let previous: Key | null = null
    for (const { key } of writes) {
      if (key === previous) continue
      previous = key
      if (key === suspect) this.#suspects.add(key)
      else if (key.writes.some(isOpen)) this.#waiting.add(key)
      else this.#keys.delete(key.name)
    }
  }

  /** Returns the writes for the next request. Removes their keys, so that no other request contains them. */
  #take ({ keys, hasOneKey }: Sender): Write[] {
    const taken: Write[] = []
    let bytes = 0
    const share = Math.max(shareMin, this.#keys.size / 2)
    for (const key of keys) {
      if (taken.length >= share) break
      if (!key.writes.every(isOpen)) key.writes = key.writes.filter(isOpen)
      for (const write of key.writes) {
        bytes += write.bytes
        if (taken.length === linesMax || (taken.length > 0 && bytes > bytesMax)) return taken
        taken.push(write)
        keys.delete(key)
      }
      if (key.writes.length === 0) {
        keys.delete(key)
        this.#keys.delete(key.name)
      } else if (hasOneKey) break
    }
    return taken
  }

  /**
   * Sends the writes in one request, and settles those that have a final outcome.
   *
   * @returns null, or the problem if no write has a final outcome
   */
  async #exchange (writes: readonly Write[]): Promise<ChangewellError | null> {
    const { nodes } = this.#http
    const node = nodes.current
    let answered = 0
    let hasOutcome = false
    /** True if the node has reported that it did not apply the other writes. */
    let isRefused = false
    const fail = (write: Write, problem: ChangewellError): void => {
      if (isRefused || isTemporary(problem)) return write.attempts.failed(problem, isRefused ? false : undefined)
      settle(write, write.attempts.rejection(problem))
      hasOutcome = true
    }
    try {
      const response = await this.#http.send(node, '/changes', {
        method: 'POST',
        headers: { 'content-type': 'application/x-ndjson' },
        body: () => {
          // If its time limit has ended while the client was connecting, a write was reported as not applied.
          writes = writes.filter(isOpen)
          for (const { attempts } of writes) attempts.sent()
          return writes.map(({ line }) => line).join('')
        },
      })
      for await (const lines of linesOf(response)) {
        for (const line of lines.toString().trimEnd().split('\n')) {
          const outcome = JSON.parse(line)
          isRefused = isProblem(outcome?.problem)
          if (isRefused) throw ChangewellError.fromProblem(outcome.problem)
          if (isProblem(outcome)) fail(writes[answered++]!, ChangewellError.fromProblem(outcome))
          else {
            assertRevision(outcome)
            settle(writes[answered++]!, writtenOf(outcome))
            hasOutcome = true
          }
        }
      }
      if (answered < writes.length) throw closedConnection()
      return null
    } catch (error) {
      const problem = ChangewellError.from(error)
      if (dependsOnNode(problem)) nodes.skip(node)
      for (const write of writes.slice(answered)) fail(write, problem)
      return hasOutcome ? null : problem
    }
  }
}

function isOpen ({ timer }: Write): boolean {
  return timer !== null
}

function settle (write: Write, outcome: Written | ChangewellError): void {
  if (write.timer === null) return
  clearTimeout(write.timer)
  write.timer = null
  if (outcome instanceof ChangewellError) write.reject(outcome)
  else write.resolve(outcome)
}
