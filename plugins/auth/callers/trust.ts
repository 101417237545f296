import { Problem } from '../../../model/problem.ts'

/** The parts of the Raft node that access control needs. */
export interface TrustCluster {
  readBarrier: () => Promise<void>
  /** True if this node is the only voter. */
  readonly isCurrent: boolean
  readonly hasJoinedSecured: boolean
  readonly clock: { readonly now: number }
}

/**
 * Limits the time for which a node trusts its copy of the tokens and rules. Each read barrier renews the trust, because
 * the copy then contains all revocations before the start of the barrier.
 */
export class Trust {
  /** Null until Raft has started. */
  cluster: TrustCluster | null = null
  readonly #seconds: number
  /** A value of `performance.now()`. A node that starts does not know how old its copy is. */
  #until = 0

  constructor (seconds: number) {
    this.#seconds = seconds
  }

  get isValid (): boolean {
    return performance.now() < this.#until || this.cluster?.isCurrent === true
  }

  /** The time of the cluster, in milliseconds since 1970. */
  get now (): number {
    return this.cluster?.clock.now ?? Date.now()
  }

  /** The error for callers that depend on the copy. Clients treat it as an outage of this node. */
  get problem (): Problem {
    return new Problem('NOT_READY', {
      reason: 'it cannot check the credentials, because no leader has confirmed that its tokens and rules are up to date',
    })
  }

  /** Resolves to false if no leader responds in time. */
  async renew (): Promise<boolean> {
    const start = performance.now()
    const isCurrent = await this.cluster?.readBarrier().then(() => true, () => false) ?? false
    if (isCurrent) this.#until = Math.max(this.#until, start + this.#seconds * 1000)
    return isCurrent
  }
}
