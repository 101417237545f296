import { CommittedLog } from '../support/consistency/committed-log.ts'
import { History } from '../support/consistency/history.ts'
import { checkAcknowledged, checkKeys } from '../support/consistency/key-checks.ts'
import { Violation } from '../support/consistency/violation.ts'
import { Random } from '../support/random.ts'
import { Auditor } from './checks/receipt-auditor.ts'
import { checkReceipts } from './checks/receipt-outcomes.ts'
import { Recovery } from './checks/recovery.ts'
import { Client } from './clients/client.ts'
import { ExpiryClient } from './clients/expiry-client.ts'
import { FeedReader } from './clients/feed-reader.ts'
import { RolloutClient } from './clients/rollout-client.ts'
import type { CodeUnderTest } from './environment/code-under-test.ts'
import { Counts } from './environment/counts.ts'
import { Trace, type Environment } from './environment/environment.ts'
import { Events } from './environment/events.ts'
import { planOf } from './environment/plan.ts'
import { changeAccess } from './faults/access-changes.ts'
import { Faults } from './faults/faults.ts'
import { Operator } from './faults/operator.ts'
import type { Mutant } from './mutants/mutant.ts'
import { Cluster } from './nodes/cluster.ts'

export interface Result {
  seed: number
  steps: number
  /** Virtual time. */
  micros: number
  counts: Record<string, number>
  /** Identical runs have the same fingerprint. */
  fingerprint: string
  violation: { invariant: string, message: string } | null
  trace: readonly string[]
}

/** The invariant that code violates if it uses a name or a field that does not exist. */
const noCrash = 'no crash'

export interface SimulationOptions {
  code: CodeUnderTest
  /** Whether to collect a readable trace. */
  trace?: boolean
}

/** Runs one seed until the cluster has recovered or an invariant is violated. */
export async function simulate (seed: number, { code, trace = false }: SimulationOptions): Promise<Result> {
  const random = new Random(seed)
  const env: Environment = {
    code,
    plan: planOf(random, seed),
    random,
    events: new Events(),
    trace: new Trace(trace),
    counts: new Counts(),
    faultsEnded: false,
  }
  const violation = await run(env)
  const { events, counts } = env
  return {
    seed,
    steps: events.steps,
    micros: events.now,
    counts: counts.all,
    fingerprint: env.trace.fingerprint,
    violation,
    trace: env.trace.lines,
  }
}

async function run (env: Environment): Promise<Result['violation']> {
  try {
    const committedLog = new CommittedLog()
    const history = new History()
    const cluster = new Cluster(env, committedLog)
    await cluster.startMembers(env.plan.voters, env.plan.learners)
    const clients = Array.from({ length: env.plan.clients }, (_, at) => (
      new Client(env, cluster, history, `client-${at + 1}`, new FeedReader(env, cluster, committedLog))))
    for (const client of clients) client.start()
    const auditor = new Auditor(env, cluster, history)
    auditor.start()
    const operator = new Operator(env, cluster)
    operator.start()
    if (env.plan.changesAccess) changeAccess(env, cluster)
    const expiry = env.plan.expires ? new ExpiryClient(env, cluster) : null
    expiry?.start()
    const rollouts = env.plan.rollsOut ? new RolloutClient(env, cluster) : null
    rollouts?.start()
    const faults = new Faults(env, cluster)
    faults.start()
    let recovery: Recovery | undefined
    env.events.after(env.plan.faultsEndMicros, async () => {
      await faults.end()
      const background = expiry ?? rollouts
      recovery = new Recovery(env, committedLog, cluster, { clients, operator, auditor, background })
      await recovery.check()
    })
    while (recovery?.isComplete !== true) await step(env)
    checkAcknowledged(history, committedLog)
    checkKeys(history, committedLog)
    const databases = recovery.members.map(({ machine }) => machine.database)
    await checkReceipts(history, committedLog, databases, env.code.readReceipt)
    expiry?.addCounts()
    env.counts.add('entries', committedLog.lastIndex)
    for (const { machine } of cluster.up) env.trace.mix(machine.checksum)
    return null
  } catch (error) {
    if (error instanceof Violation) return { invariant: error.invariant, message: error.message }
    const isCrash = error instanceof ReferenceError || error instanceof TypeError
    const message = error instanceof Error ? error.stack ?? error.message : String(error)
    return { invariant: isCrash ? noCrash : 'code assertions', message }
  }
}

async function step ({ events, trace }: Environment): Promise<void> {
  const { micros, action } = events.next()
  trace.mix(micros)
  const result = action()
  if (result !== undefined) await result
}

/** The command that runs a seed again and prints its trace. */
export function replayCommand (seed: number): string {
  return `npm run simulate -- --seed ${seed}`
}

/**
 * Returns true if a run with a mutant has detected the mutant.
 *
 * @throws Error after a crash, which shows that the mutant does not fit the code, and not that the checks work
 */
export function detectsMutant ({ seed, violation }: Result, { invariant }: Mutant): boolean {
  if (violation?.invariant === noCrash) throw new Error(`seed ${seed} crashed: ${violation.message}`)
  return violation !== null && (invariant === undefined || invariant === violation.invariant)
}
