import { allMembers, entryTypes, isJoint, isVoter, type NodeId } from '../../../plugins/raft/core/index.ts'
import { jitter, logEvent, type Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import type { SimNode } from '../nodes/node.ts'

const attackMicros = 1_500_000

/** Injects faults until the recovery phase. */
export class Faults {
  readonly #env: Environment
  readonly #cluster: Cluster
  #attacksEndAt = 0

  constructor (env: Environment, cluster: Cluster) {
    this.#env = env
    this.#cluster = cluster
  }

  start (): void {
    const { plan, random, events } = this.#env
    const { partitions, crashes, stalls, fullDisks, lostDisks, leaderAttacks, coreCalls } = plan
    events.after(jitter(this.#env, plan.faultMicros), async () => {
      if (this.#env.faultsEnded) return
      // During attacks on leaders, other faults are rare, because they could prevent the elections of new leaders.
      const isAttacking = events.now < this.#attacksEndAt && random.chance(0.8)
      if (!isAttacking) {
        await random.weighted<() => void | Promise<void>>([
          [partitions, () => { this.#partition() }],
          [partitions / 2, () => { this.#heal() }],
          [crashes, () => this.#crash()],
          [crashes / 4, () => this.#crashAll()],
          [crashes / 2, () => { this.#crashInWrite() }],
          [stalls, () => { this.#stall() }],
          [fullDisks, () => { this.#fillDisk() }],
          [lostDisks, () => this.#loseDisk()],
          [leaderAttacks, () => { this.#attackLeaders() }],
          [coreCalls, () => { this.#callCore() }],
          // Lease reads are unsafe if a node misses its ticks.
          [(plan.expires || plan.rollsOut) && !plan.leaseReads ? 3 : 0, () => { this.#pauseLeader() }],
          [0.5, () => this.#stopRemoved()],
        ])()
      }
      this.start()
    })
  }

  /**
   * Ends all faults. If pre-votes are disabled, restarts all nodes with pre-votes. Without pre-votes, two
   * candidates with different configurations could raise each other's terms forever.
   */
  async end (): Promise<void> {
    this.#env.faultsEnded = true
    this.#cluster.network.heal()
    for (const node of this.#cluster.nodes.values()) {
      node.diskFull = false
      node.disk.stalledUntil = 0
      if (!this.#env.plan.preVote) await node.crash('restart to enable pre-votes')
    }
    logEvent(this.#env, 'faults', () => 'end')
  }

  #count (fault: string): void {
    this.#env.counts.add(fault)
  }

  #partition (): void {
    const { random } = this.#env
    const { network, nodes, leaders } = this.#cluster
    const ids = random.shuffled([...nodes.keys()].filter((id) => this.#cluster.isMember(id)))
    const leader = leaders.at(0)?.id
    const side = random.chance(0.3) && leader !== undefined ? [leader] : ids.slice(0, random.between(1, ids.length))
    const isOneWay = random.chance(0.4)
    const inwards = random.chance(0.5)
    if (random.chance(0.7)) network.heal()
    for (const from of side) {
      for (const to of ids) {
        if (side.includes(to)) continue
        if (!isOneWay || !inwards) network.cut(from, to)
        if (!isOneWay || inwards) network.cut(to, from)
      }
    }
    this.#count(isOneWay ? 'one-way partitions' : 'partitions')
    logEvent(this.#env, 'network', () => `${isOneWay ? inwards ? 'blocks messages to' : 'blocks messages from' : 'isolates'} ` +
      side.map((id) => nodes.get(id)!.name).join(' '))
  }

  #heal (): void {
    this.#cluster.network.heal()
    logEvent(this.#env, 'network', () => 'heals')
  }

  async #crash (): Promise<void> {
    const { random } = this.#env
    const { leaders, up } = this.#cluster
    if (up.length === 0) return
    const node = random.chance(0.4) && leaders.length > 0 ? leaders[0]! : random.pick(up)
    this.#count('crashes')
    await node.crash('crash')
    this.#restartLater(node)
  }

  async #crashAll (): Promise<void> {
    this.#count('power losses')
    for (const node of this.#cluster.up) {
      await node.crash('power loss')
      this.#restartLater(node)
    }
  }

  /** Crashes a node during its next write. The disk may keep a part of this write. */
  #crashInWrite (): void {
    const { random, events, plan } = this.#env
    if (this.#cluster.up.length === 0) return
    const node = random.pick(this.#cluster.up)
    node.onWrite = () => {
      node.onWrite = null
      events.after(random.between(0, plan.syncMicros), async () => {
        if (!node.isUp || this.#env.faultsEnded) return
        this.#count('crashes during writes')
        await node.crash('crash during a write')
        this.#restartLater(node)
      })
    }
  }

  #restartLater (node: SimNode): void {
    const { events, random } = this.#env
    events.after(random.pick([1_000, 50_000, 400_000]), () => {
      if (node.isUp || node.diskLost || this.#env.faultsEnded) return
      node.diskFull = false
      node.start()
    })
  }

  #stall (): void {
    const { random } = this.#env
    if (this.#cluster.up.length === 0) return
    const node = random.pick(this.#cluster.up)
    const micros = random.pick([20_000, 100_000, 500_000])
    this.#count('disk stalls')
    logEvent(this.#env, node.name, () => `disk stalls for ${micros / 1000} ms`)
    node.disk.stall(micros)
  }

  #pauseLeader (): void {
    const leader = this.#cluster.leaders.at(0)
    if (leader === undefined || leader.isPaused) return
    const micros = this.#env.random.pick([50_000, 250_000, 500_000])
    this.#count('pauses')
    logEvent(this.#env, leader.name, () => `pauses for ${micros / 1000} ms`)
    leader.pause(micros)
  }

  /** The next write fails, which stops the node. */
  #fillDisk (): void {
    if (this.#cluster.up.length === 0) return
    const node = this.#env.random.pick(this.#cluster.up)
    this.#count('full disks')
    logEvent(this.#env, node.name, () => 'disk is full')
    node.diskFull = true
    this.#env.events.after(500_000, () => {
      node.diskFull = false
      this.#restartLater(node)
    })
  }

  /**
   * Permanently loses the disk of a member. Does nothing if another member has already lost its disk, or if the other
   * members could not continue without this member. Raft does not tolerate these cases.
   */
  async #loseDisk (): Promise<void> {
    const { random } = this.#env
    const { configuration, nodes, ahead } = this.#cluster
    const { applied } = ahead.machine
    const changing = [...nodes.values()].some(({ disk: { appended } }) => {
      for (let index = applied.index + 1; index <= appended.lastIndex; index++) {
        if (appended.entry(index)?.type === entryTypes.configuration) return true
      }
      return false
    })
    const members = allMembers(configuration)
    if (changing || isJoint(configuration) || members.some((id) => nodes.get(id)?.diskLost === true)) return
    const node = nodes.get(random.pick(members))!
    // A member can still use an older configuration, or return to one after a crash. In each of these configurations,
    // the cluster must be able to work without this node.
    const known = members.flatMap((id) => nodes.get(id)!.machine.configurations)
    const isRequired = known.some(({ configuration: held }) => (
      isVoter(held, node.id) && (held.voters.length < 3 || held.votersOutgoing.length > 0)))
    if (isRequired) return
    this.#count('lost disks')
    logEvent(this.#env, node.name, () => 'loses its disk')
    await node.crash('disk lost')
    node.diskLost = true
  }

  /**
   * For a while, each new leader soon crashes or is isolated with a minority. The last entries of such a leader reach
   * only some of the nodes (Raft paper, figures 7 and 8). Usually, one node stays connected to all of these leaders,
   * and each leader replaces entries in the log of this node.
   */
  #attackLeaders (): void {
    const { events, random, plan } = this.#env
    const { network, nodes } = this.#cluster
    const members = [...nodes.keys()].filter((id) => this.#cluster.isMember(id))
    const slow = members.filter((id) => nodes.get(id)!.disk.isSlow)
    const partner = random.pick(slow.length > 0 ? slow : members)
    let attackedTerm = 0
    const attackNext = (): void => {
      if (this.#env.faultsEnded || events.now > this.#attacksEndAt) return
      const leader = this.#cluster.leaders.at(0)
      if (leader !== undefined && leader.status.term > attackedTerm) {
        attackedTerm = leader.status.term
        const slow = random.weighted([[6, []], [2, [partner]], [2, members]])
        for (const id of slow) network.slow(id, leader.id, random.between(50_000, 400_000))
        const delayMicrosMax = 8 * plan.networkMicros + 3 * plan.syncMicros
        events.after(random.between(0, delayMicrosMax), () => this.#attack(leader, partner))
      }
      events.after(1_000, attackNext)
    }
    this.#attacksEndAt = events.now + attackMicros
    this.#count('leader attack phases')
    network.heal()
    attackNext()
  }

  async #attack (leader: SimNode, partner: NodeId): Promise<void> {
    const { random, faultsEnded } = this.#env
    if (faultsEnded || !leader.isUp) return
    this.#count('attacked leaders')
    if (random.chance(0.25)) {
      await leader.crash('crash')
      this.#restartLater(leader)
      return
    }
    const { network, nodes } = this.#cluster
    const others = random.shuffled([...nodes.keys()].filter((id) => id !== leader.id && this.#cluster.isMember(id)))
    if (others.includes(partner) && random.chance(0.7)) others.unshift(...others.splice(others.indexOf(partner), 1))
    if (random.chance(0.4)) {
      this.#isolateGradually(leader, partner, others)
      return
    }
    // The leader and the nodes that stay connected to it are never a majority.
    const minority = [leader.id, ...others.splice(0, random.below((others.length >> 1) + 1))]
    network.heal()
    for (const id of minority) {
      if (random.chance(0.3)) nodes.get(id)!.disk.stall(500_000)
      for (const other of others) {
        network.cut(id, other)
        network.cut(other, id)
      }
    }
    logEvent(this.#env, 'network', () => `isolates ${minority.map((id) => nodes.get(id)!.name).join(' ')}`)
  }

  /** Isolates the leader from all nodes except `partner`, and shortly afterwards from `partner`. */
  #isolateGradually (leader: SimNode, partner: NodeId, others: readonly NodeId[]): void {
    const { random, events } = this.#env
    const { network, nodes } = this.#cluster
    network.heal()
    const cut = (ids: readonly NodeId[]): void => {
      for (const id of ids) {
        network.cut(leader.id, id)
        network.cut(id, leader.id)
      }
    }
    cut(others.filter((id) => id !== partner))
    logEvent(this.#env, 'network', () => `connects ${leader.name} only to ${nodes.get(partner)!.name}`)
    events.after(random.between(0, 60_000), () => { if (!this.#env.faultsEnded) cut(others) })
  }

  /** Calls the core at random moments, as operators and transports do. */
  #callCore (): void {
    const { random } = this.#env
    const { up, nodes } = this.#cluster
    if (up.length === 0) return
    const node = random.pick(up)
    const other = random.pick([...nodes.keys()])
    this.#count('direct core calls')
    const [name, call] = random.pick([
      ['campaign', (core) => { core.campaign() }],
      ['forget the leader', (core) => { core.forgetLeader() }],
      ['step down', (core) => { core.stepDown() }],
      ['report a node as unreachable', (core) => { core.reportUnreachable(other) }],
    ] satisfies [string, Parameters<SimNode['callCore']>[0]][])
    logEvent(this.#env, node.name, () => `is asked to ${name}`)
    node.callCore(call)
  }

  /** Stops one removed node. Other removed nodes keep running. */
  async #stopRemoved (): Promise<void> {
    const removed = this.#cluster.up.filter((node) => node.wasMember && !this.#cluster.isNeeded(node.id))
    await removed.at(0)?.crash('removed')
  }
}
