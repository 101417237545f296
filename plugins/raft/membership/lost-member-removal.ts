import type { FastifyBaseLogger } from 'fastify'
import { repeat } from '../../../lib/periodic.ts'
import type { Outcome, CommandDraft } from '../../../model/types.ts'
import type { NodeId } from '../core/index.ts'
import type { MemberView } from '../node-options.ts'

export interface MemberRemovalOptions {
  /** Grace period before a lost member is removed. */
  seconds: number
  /** Returns true only if the node is certainly gone and cannot return. */
  isGone: (id: NodeId, signal: AbortSignal) => Promise<boolean>
  isLeader: () => boolean
  members: () => readonly MemberView[]
  propose: (draft: CommandDraft) => Promise<Outcome>
  log: Pick<FastifyBaseLogger, 'warn'>
}

const checkIntervalMaxMs = 10_000

/**
 * On the leader, removes lost members. A member is lost if it stays disconnected during the whole grace period and the
 * discovery provider always reports it as gone. A reconnect, an error or an unknown state restarts the grace period. As
 * with a manual removal, a majority must commit the change.
 */
export class LostMemberRemoval {
  readonly close: () => Promise<void>
  readonly #options: MemberRemovalOptions
  /** For each member without a pod, the value of `now` in the first check that found no pod. */
  readonly #goneSince = new Map<NodeId, number>()
  /** The last logged error for each disconnected member. */
  readonly #loggedErrors = new Map<NodeId, string>()

  constructor (options: MemberRemovalOptions) {
    this.#options = options
    const intervalMs = Math.min(options.seconds * 1000 / 10, checkIntervalMaxMs)
    this.close = repeat(intervalMs, (signal) => this.check(performance.now(), signal))
  }

  /** @param now a monotonic clock, in milliseconds */
  async check (now: number, signal: AbortSignal = new AbortController().signal): Promise<void> {
    const disconnected = this.#disconnected()
    for (const byMember of [this.#goneSince, this.#loggedErrors]) {
      for (const id of byMember.keys()) if (!disconnected.includes(id)) byMember.delete(id)
    }
    for (const id of disconnected) {
      try {
        await this.#removeIfGone(id, now, signal)
      } catch (error) {
        this.#goneSince.delete(id)
        const { message } = error as Error
        if (!signal.aborted && message !== this.#loggedErrors.get(id)) {
          this.#options.log.warn({ err: error, id }, 'failed to remove unreachable member, retrying')
        }
        this.#loggedErrors.set(id, message)
      }
    }
  }

  #disconnected (): NodeId[] {
    const { isLeader, members } = this.#options
    if (!isLeader()) return []
    return members().filter(({ state, peer }) => state !== 'leaving' && peer?.connected === false).map(({ id }) => id)
  }

  async #removeIfGone (id: NodeId, now: number, signal: AbortSignal): Promise<void> {
    const { isGone, propose, seconds, log } = this.#options
    if (!await isGone(id, signal)) {
      this.#goneSince.delete(id)
      return
    }
    const since = this.#goneSince.get(id) ?? now
    this.#goneSince.set(id, since)
    // The member may have reconnected during the call.
    if (now - since < seconds * 1000 || !this.#disconnected().includes(id)) return
    const outcome = await propose({ kind: 'node-remove', id })
    if (!outcome.ok) throw new Error(outcome.code)
    log.warn({ id, seconds }, 'removed member, its pod no longer exists')
  }
}
