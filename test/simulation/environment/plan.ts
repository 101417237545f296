import type { Random } from '../../support/random.ts'

/** All parameters of a simulation, derived from its seed. Times are in microseconds of virtual time. */
export interface Plan {
  /** True if an administrator changes tokens, rules and issuers. */
  changesAccess: boolean
  /** True if a client uses leases and keys that expire. */
  expires: boolean
  /** True if a client starts rollouts. */
  rollsOut: boolean
  /** True if these rollouts have percentages, and processes accept their trials. */
  hasTrials: boolean
  voters: number
  learners: number
  clients: number
  keys: number
  /** Average time between two operations of a client. */
  thinkMicros: number
  tickMicros: number
  /** Maximum error of the clock rate, in percent. */
  tickSpread: number
  electionTicks: number
  heartbeatTicks: number
  preVote: boolean
  checkQuorum: boolean
  /** Lease reads are safe only if all clocks run at the same rate. */
  leaseReads: boolean
  appendBytesMax: number
  inflightMessagesMax: number
  inflightBytesMax: number
  learnerAppendsMax: number
  uncommittedBytesMax: number
  applyingBytesMax: number
  /** Delay between an event and the driver turn that processes it. 0 for no delay. */
  turnMicros: number
  /** Number of log entries in memory. Older entries must be loaded from the disk. */
  memoryEntries: number
  /** Number of flushed entries to keep in the log. */
  keepEntries: number
  /** With 0, the simulator compares the rows of all nodes after each entry. */
  pendingValuesMax: number
  /** Time between flushes of the state machine. Each flush is followed by a log compaction. */
  flushMicros: number
  /** Whether appended entries are readable before they are durable, as in the real log. */
  readsUnsynced: boolean
  /** Whether the disk skips the sync when a write only updates the commit index. */
  unsyncedCommits: boolean
  syncMicros: number
  applyMicros: number
  networkMicros: number
  loss: number
  duplication: number
  /**
   * Share of messages that take up to 20 times as long as others. Some of these messages take up to 200 times as
   * long. Later messages can arrive before such a slow message.
   */
  straggling: number
  /** Share of snapshot transfers that fail. */
  snapshotLoss: number
  /** Average time between two faults. The next fields, up to `coreCalls`, are the relative frequencies of faults. */
  faultMicros: number
  partitions: number
  crashes: number
  stalls: number
  fullDisks: number
  lostDisks: number
  /** Frequency of periods in which each new leader crashes or is isolated soon after its election. */
  leaderAttacks: number
  coreCalls: number
  /**
   * Average time between two membership changes or leadership transfers. `membership` and `transfers` are the relative
   * frequencies of these operations.
   */
  operatorMicros: number
  membership: number
  transfers: number
  /** When the faults end. */
  faultsEndMicros: number
  /** Whether clients use receipts to query the outcomes of their writes. */
  receipts: boolean
  /** Whether clients pause after the faults until all nodes have applied the same entries. */
  pauseClients: boolean
}

/** Simulations use receipts if their seed is a multiple of this number. */
const receiptsEvery = 8

export function usesExpiry (seed: number): boolean {
  return seed % 9 === 4
}

export function usesRollouts (seed: number): boolean {
  return seed % 18 === 10
}

export function usesTrials (seed: number): boolean {
  return seed % 18 === 17
}

/** A quarter of the seeds batch the appends for learners. */
function learnerAppendsMaxOf (seed: number): number {
  const limits: Record<number, number> = { 9: 0, 11: 3, 12: 32, 15: 0 }
  return limits[seed % 16] ?? Infinity
}

export function planOf (random: Random, seed: number): Plan {
  const plan = {
    ...anyPlan(random),
    receipts: seed % receiptsEvery === 0,
    pendingValuesMax: seed % 4 === 3 ? 3 : 0,
    learnerAppendsMax: learnerAppendsMaxOf(seed),
    changesAccess: seed % 20 === 7,
    expires: usesExpiry(seed),
    rollsOut: usesRollouts(seed) || usesTrials(seed),
    hasTrials: usesTrials(seed),
  }
  // A second attempt follows only after a long wait.
  if (plan.hasTrials) plan.faultsEndMicros += 1_500_000
  return random.chance(0.25) ? leaderAttackPlan(plan, random) : plan
}

/** Returns a plan with five voters, short election timeouts and frequent attacks on leaders. */
function leaderAttackPlan (plan: Plan, random: Random): Plan {
  return {
    ...plan,
    voters: 5,
    electionTicks: random.between(4, 6),
    heartbeatTicks: 1,
    appendBytesMax: random.pick([1, 1_000_000]),
    inflightMessagesMax: random.pick([1, 256]),
    networkMicros: random.pick([300, 1500]),
    syncMicros: random.pick([200, 1000, 6000]),
    loss: 0,
    membership: 0,
    leaderAttacks: 20,
    faultsEndMicros: 3_000_000,
  }
}

function anyPlan (random: Random): Omit<Plan, 'receipts' | 'pendingValuesMax' | 'learnerAppendsMax' | 'changesAccess' | 'expires' | 'rollsOut' | 'hasTrials'> {
  const limit = (small: number): number => random.weighted([[2, 1_000_000], [1, small], [1, 1]])
  const weight = (): number => random.weighted([[1, 0], [2, 1], [1, 4]])
  const electionTicks = random.between(4, 10)
  const checkQuorum = random.chance(0.75)
  const leaseReads = checkQuorum && random.chance(0.2)
  return {
    voters: random.weighted([[1, 1], [1, 2], [10, 3], [3, 4], [5, 5]]),
    learners: random.weighted([[3, 0], [1, 1]]),
    clients: random.between(2, 5),
    keys: random.between(1, 4),
    thinkMicros: random.pick([5_000, 20_000, 60_000]),
    tickMicros: 10_000,
    tickSpread: leaseReads ? 0 : 15,
    electionTicks,
    heartbeatTicks: random.between(1, Math.min(3, electionTicks - 2)),
    preVote: random.chance(0.75),
    checkQuorum,
    leaseReads,
    appendBytesMax: limit(300),
    inflightMessagesMax: random.pick([1, 2, 8, 256]),
    inflightBytesMax: limit(500),
    uncommittedBytesMax: random.weighted([[3, 1_000_000], [1, 600]]),
    applyingBytesMax: limit(400),
    turnMicros: random.weighted([[2, 0], [1, 200], [1, 2000]]),
    memoryEntries: random.pick([1, 5, 30, 1_000_000]),
    keepEntries: random.pick([0, 1, 5, 30]),
    flushMicros: random.pick([50_000, 200_000, 1_000_000]),
    readsUnsynced: random.chance(0.75),
    unsyncedCommits: random.chance(0.5),
    syncMicros: random.pick([200, 1000, 6000, 25_000]),
    applyMicros: random.pick([50, 1000, 8000]),
    networkMicros: random.pick([300, 1500, 5000]),
    loss: random.pick([0, 0.01, 0.05, 0.15]),
    duplication: random.pick([0, 0.02, 0.1]),
    straggling: random.pick([0, 0.02, 0.1]),
    snapshotLoss: random.pick([0, 0.2, 0.5]),
    faultMicros: random.pick([60_000, 150_000, 400_000]),
    partitions: weight(),
    crashes: weight(),
    stalls: weight(),
    fullDisks: weight() / 3,
    lostDisks: weight() / 3,
    leaderAttacks: weight() / 3,
    coreCalls: weight() / 2,
    operatorMicros: random.pick([60_000, 150_000, 500_000]),
    membership: weight(),
    transfers: weight(),
    faultsEndMicros: random.between(1_000_000, 3_500_000),
    pauseClients: random.chance(0.5),
  }
}
