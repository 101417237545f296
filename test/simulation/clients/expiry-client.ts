import { encodeCommand } from '../../../model/command.ts'
import type { Operation, SingleCommand } from '../../../model/types.ts'
import { entryTypes } from '../../../plugins/raft/core/index.ts'
import { ExpiryHistory } from '../../support/consistency/expiry-history.ts'
import { Violation } from '../../support/consistency/violation.ts'
import { timelyExpiry } from '../checks/expiry.ts'
import { jitter, logEvent, type Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import { expiryMillis } from '../nodes/expiry.ts'
import { collection, tenant } from '../nodes/initial-state.ts'
import type { SimNode } from '../nodes/node.ts'
import { clockOf } from './receipts.ts'

const keys = 6
const leasesMax = 3
const thinkMicros = 10_000

/** After the faults, each leader steps down after this time, which is shorter than any lease with its grace period. */
const termMicros = 150_000
const termsMax = 25

interface HeldLease {
  id: string
  ttlSeconds: number
}

/**
 * Writes keys that expire, and grants, renews, abandons and revokes leases. Sends its requests to any node that
 * considers itself the leader. Abandons everything when the faults end.
 */
export class ExpiryClient {
  readonly #env: Environment
  readonly #cluster: Cluster
  readonly #history = new ExpiryHistory(0)
  readonly #held = new Set<HeldLease>()
  #granted = 0

  constructor (env: Environment, cluster: Cluster) {
    this.#env = env
    this.#cluster = cluster
    cluster.checks.add(timelyExpiry(env, cluster.committedLog, this.#history))
  }

  start (): void {
    const { random, events } = this.#env
    events.after(jitter(this.#env, thinkMicros), () => {
      if (this.#env.faultsEnded) return random.chance(0.7) ? this.#repeatElections(0, 0) : undefined
      this.start()
      const { leaders } = this.#cluster
      if (leaders.length === 0) return
      const node = random.pick(leaders)
      const held = this.#held.size === 0 ? null : random.pick([...this.#held])
      if (held === null || (this.#held.size < leasesMax && random.chance(0.1))) return this.#grant(node)
      random.weighted<() => void>([
        [30, () => this.#renew(node, held)],
        [8, () => this.#put(node, { ttlSeconds: random.between(1, 3) })],
        [4, () => this.#put(node, { lease: held.id })],
        [2, () => this.#put(node, {})],
        [1, () => { this.#held.delete(held) }],
        [0.3, () => this.#revoke(node, held)],
      ])()
    })
  }

  /** Describes what has not ended yet. Null if no lease and no key with a time is left. */
  get blocker (): string | null {
    const [lease] = this.#cluster.ahead.machine.database.leases.byId.keys()
    if (lease !== undefined) return `lease ${lease} has not ended`
    const [key] = this.#history.temporary.keys()
    return key === undefined ? null : `${key} has not expired`
  }

  addCounts (): void {
    const { expiredKeys, endedLeases, renewals } = this.#history.counts
    this.#env.counts.addAll({ 'expired keys': expiredKeys, 'ended leases': endedLeases, renewals })
  }

  #timestamp (node: SimNode): number {
    return clockOf(node, this.#env.events.now)
  }

  #grant (node: SimNode): void {
    const lease = { id: String(++this.#granted).padStart(16, '0'), ttlSeconds: this.#env.random.between(1, 3) }
    const sentAt = expiryMillis(this.#env)
    node.requestWrite({ kind: 'lease-grant', timestamp: this.#timestamp(node), lease }, ({ result }) => {
      if (result !== 'applied') return
      this.#history.renewed(lease.id, sentAt, lease.ttlSeconds)
      if (this.#held.size < leasesMax) this.#held.add(lease)
    })
  }

  #renew (node: SimNode, lease: HeldLease): void {
    const sentAt = expiryMillis(this.#env)
    node.expiry!.renew(lease.id, (isRenewed) => {
      logEvent(this.#env, node.name, () => `${isRenewed ? 'renews' : 'does not find'} lease ${lease.id}`)
      if (!isRenewed) this.#held.delete(lease)
      this.#env.events.after(0, () => {
        if (isRenewed) this.#history.renewed(lease.id, sentAt, lease.ttlSeconds)
        else this.#history.ended(lease.id, expiryMillis(this.#env))
      })
    })
  }

  #revoke (node: SimNode, lease: HeldLease): void {
    this.#held.delete(lease)
    this.#history.revoking(lease.id)
    node.requestWrite({ kind: 'lease-revoke', timestamp: this.#timestamp(node), id: lease.id }, () => {})
  }

  /** Reads the expiry clock and appends the entry in one step, as `WriteQueue` does. */
  #put (node: SimNode, expiry: Pick<Operation, 'ttlSeconds' | 'lease'>): void {
    const time = node.expiry!.leaderTime
    if (time === null || node.isPaused) return
    const data = Buffer.from(String(expiryMillis(this.#env)))
    const put: Operation = { type: 'put', tenant, collection, key: `temporary-${this.#env.random.below(keys)}`, data, ...expiry }
    const command: SingleCommand = { kind: 'write', timestamp: this.#timestamp(node), compare: [], then: [put] }
    if (expiry.ttlSeconds !== undefined) command.expiryClock = time.clock
    node.propose([{ type: entryTypes.command, data: encodeCommand(command) }])
  }

  /** Replaces one leader after the other until everything has ended. */
  #repeatElections (terms: number, lastTerm: number): void {
    const { events, counts } = this.#env
    const leader = this.#cluster.leaders.at(0)
    const term = leader?.expiry!.leaderTime?.term ?? 0
    if (term <= lastTerm) return events.after(thinkMicros, () => this.#repeatElections(terms, lastTerm))
    events.after(termMicros, () => {
      const { blocker } = this
      if (blocker === null) return
      if (terms === termsMax) throw new Violation('no endless life', `${blocker} after ${terms} elections`)
      counts.add('repeated elections')
      if (leader!.isUp) leader!.callCore((core) => { core.stepDown() })
      this.#repeatElections(terms + 1, term)
    })
  }
}
