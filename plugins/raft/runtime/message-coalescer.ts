import type { Append, AppendResponse, Message, NodeId } from '../core/index.ts'

/** Maximum delay of an append without entries. */
const commitDelayMs = 2

/**
 * Reduces the number of messages to peers, because each message wakes up the process of the peer:
 *
 * - An empty append carries only the commit index. It is sent after a short delay, because a later append with entries
 *   also carries the commit index.
 * - Each peer gets only the last append response of an event loop turn.
 *
 * Raft tolerates the loss of the dropped messages. The order of messages to one node stays the same.
 */
export class MessageCoalescer {
  readonly #send: (message: Message) => void
  /** Delayed empty appends, by receiver. */
  readonly #commits = new Map<NodeId, Append>()
  readonly #responses = new Map<NodeId, AppendResponse>()
  #timer: NodeJS.Timeout | null = null

  constructor (send: (message: Message) => void) {
    this.#send = send
  }

  /** Returns true if responses wait for the end of the current turn of the event loop. */
  get hasPending (): boolean {
    return this.#responses.size > 0
  }

  send (message: Message): void {
    const { type, to } = message
    if (type === 'append-response' && !message.reject) return this.#holdResponse(message)
    const commit = this.#commits.get(to)
    if (commit !== undefined) {
      this.#commits.delete(to)
      if (type !== 'append' || !supersedes(message, commit)) this.#send(commit)
    }
    this.#sendResponse(to)
    if (type === 'append' && message.entries.length === 0) this.#holdCommit(message)
    else this.#send(message)
    // If the timer kept running, it would send the next empty append too early.
    if (this.#commits.size === 0) this.#stopTimer()
  }

  /** Sends the responses of this event loop turn. */
  endTurn (): void {
    if (this.#responses.size === 0) return
    for (const message of this.#responses.values()) this.#send(message)
    this.#responses.clear()
  }

  /** Sends a delayed commit index at once. */
  flushNow (to: NodeId): void {
    const commit = this.#commits.get(to)
    if (commit === undefined) return
    this.#commits.delete(to)
    this.#send(commit)
  }

  close (): void {
    this.#stopTimer()
    this.#commits.clear()
  }

  #stopTimer (): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
  }

  #holdResponse (message: AppendResponse): void {
    const { to, term, index } = message
    const earlier = this.#responses.get(to)
    if (earlier !== undefined && (earlier.term !== term || earlier.index > index)) this.#send(earlier)
    this.#responses.set(to, message)
  }

  #sendResponse (to: NodeId): void {
    if (this.#responses.size === 0) return
    const response = this.#responses.get(to)
    if (response === undefined) return
    this.#responses.delete(to)
    this.#send(response)
  }

  #holdCommit (commit: Append): void {
    this.#commits.set(commit.to, commit)
    this.#timer ??= setTimeout(() => {
      this.#timer = null
      for (const to of [...this.#commits.keys()]) this.flushNow(to)
    }, commitDelayMs)
  }
}

/** Returns true if the append makes the earlier, empty append unnecessary. */
function supersedes (append: Append, earlier: Append): boolean {
  return append.term === earlier.term && append.index >= earlier.index && append.commit >= earlier.commit
}
