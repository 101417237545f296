import { hash } from 'node:crypto'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { stderr } from 'node:process'
import { isDeepStrictEqual } from 'node:util'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { newInstance, type ConsumerOptions } from '../../../clients/node/src/consumer.ts'
import { ChangewellError, isRejection } from '../../../clients/node/src/error.ts'
import type { Readiness } from '../../../clients/node/src/readiness.ts'
import { Replica, type ReplicaOptions } from '../../../clients/node/src/replica.ts'
import type { Ending } from '../../../clients/node/src/reporter.ts'
import { parseRings, RingChoice } from '../../../clients/node/src/rings.ts'
import type { Status } from '../../../clients/node/src/status.ts'
import type { View } from '../../../clients/node/src/view.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isDecimal } from '../../../model/names.ts'
import { rolloutsIn } from '../../../model/trial.ts'
import { cacheDirectory } from '../../../app/config.ts'
import { nodeTimeoutMs, openCall } from '../../api/call.ts'
import { clientOptionsOf } from '../../api/client-options.ts'
import { tokenFileInUse } from '../../api/connection.ts'
import { missingCollection } from '../../api/subtree.ts'
import type { Target } from '../../api/target.ts'
import { explainRejection } from '../../failures/rejection.ts'
import { unsealOption, type KeyValue, type UnsealOptions } from '../../sealing/opener.ts'
import { inLine } from '../../terminal/guard.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { lacksInheritance } from '../../api/old-node.ts'
import { Credentials } from './credentials.ts'

export interface SubscriptionOptions extends UnsealOptions {
  url: string
  name?: string
  instance?: string
  rings?: string
  cache?: string | false
  once?: true
}

/** The effective values of a collection after a complete write. */
export interface State {
  revision: number
  /** Null if the collection does not exist. */
  values: KeyValue[] | null
  /** The id of the trial in `values`. Null if they equal the committed values, as in a trial of another collection. */
  trial: string | null
  /** The values without the trial. */
  committed: KeyValue[] | null
}

/** With a copy on disk, the command waits this long for a node before it uses the copy. */
const currentMs = 3000

/** Without a copy, `--once` and `--job` wait this long for the data. */
const onceMs = 30_000

/** Adds the options that `sync` and `run` have in common. */
export function addSubscriptionOptions (command: Command, defaultName: string): Command {
  return command
    .addOption(new Option('--name <name>', `Name of the program in reports (default: ${defaultName})`).argParser(checkLabel))
    .option('--instance <name>', 'Name of this instance in reports', checkLabel)
    .option('--rings <list>', 'Read the ring that --instance or the host name picks, or else the tenant. Each percentage includes the rings before it, as in canary=5,early=25.', checkRings)
    .addOption(unsealOption())
    .option('--cache <folder>', 'Folder for the copy that is used while no node responds (default: CHANGEWELL_CACHE or ~/.cache/changewell)')
    .option('--no-cache', 'Keep no copy on disk')
}

function checkLabel (text: string): string {
  if (/^\P{Cc}{1,128}$/u.test(text)) return text
  throw new InvalidArgumentError('Write 1 to 128 characters without control characters.')
}

function checkRings (list: string): string {
  try {
    parseRings(list)
    return list
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message)
  }
}

/** Returns undefined without `--rings`. */
export function ringChoiceOf ({ tenant }: Target, { rings, instance }: SubscriptionOptions): RingChoice | undefined {
  if (rings === undefined) return undefined
  if (isDecimal(tenant)) throw new ExplainedError('--rings needs the name of the tenant, not its id.', 2)
  return new RingChoice(tenant, rings, instance ?? hostname())
}

/** Follows the effective values of a collection with a replica, and reports the results as a consumer. */
export class Subscription {
  /** The folder of the copy on disk. */
  readonly folder: string | undefined
  /** The instance in the list of consumers. */
  readonly instance: string
  readonly #replica: Replica
  readonly #target: Target
  readonly #credentials: Credentials
  /** The replica does not keep the process running. */
  readonly #keepAlive = setInterval(() => {}, 2 ** 30)
  #changed: Promise<void>
  #wake!: () => void
  /** The trial of the last `read`. */
  #trial: string | null = null

  private constructor (
    replica: Replica, target: Target, folder: string | undefined, instance: string, credentials: Credentials
  ) {
    this.#credentials = credentials
    this.folder = folder
    this.instance = instance
    this.#replica = replica
    this.#target = target
    this.#changed = new Promise((resolve) => { this.#wake = resolve })
    replica.on('change', ({ changes }) => {
      if (changes.some(({ collection }) => collection === target.collection)) this.#wake()
    })
    // The last write of a rollout ends the trial without a step.
    replica.on('trial', () => {
      if (this.#currentState().trial !== this.#trial) this.#wake()
    })
  }

  /** @throws ExplainedError if there is neither a usable node nor a copy, or no such collection */
  static async open (
    target: Target, options: SubscriptionOptions, consumer: ConsumerOptions & { name: string }
  ): Promise<Subscription> {
    const folder = folderOf(options)
    const instance = options.instance ?? consumer.instance ?? newInstance()
    const name = options.name ?? consumer.name
    const rings = ringChoiceOf(target, options)
    if (rings !== undefined) stderr.write(`changewell: ${inLine(rings.description)}\n`)
    // Node.js would print the warnings of the client library with its process id and a hint for programmers.
    process.removeAllListeners('warning').on('warning', ({ message }) => printWarning(message))
    const credentials = new Credentials(await clientOptionsOf(options.url))
    const isSingleRead = options.once === true || consumer.job === true
    const replica = await openReplica({
      ...credentials.options,
      tenant: target.tenant,
      folder,
      waitForCurrentMs: currentMs,
      logProblems: false,
      // With --no-cache, a job fails instead of getting old values.
      needsLeader: isSingleRead && options.cache === false,
      signal: isSingleRead ? AbortSignal.timeout(onceMs) : undefined,
      // A command that ignores later changes must not delay writers that wait for consumers.
      consumer: options.once
        ? false
        : { ...consumer, instance, name, collections: [target.collection], manual: true },
    }, rings)
    if (options.unseal === undefined) replica.reportKeepsSealed([target.collection])
    const subscription = new Subscription(replica, target, folder, instance, credentials)
    if (subscription.#currentState().committed === null) {
      await subscription.close()
      throw await missingCollection(await openCall(options.url, { timeoutMs: nodeTimeoutMs }), target)
    }
    logStatus(replica, target.tenant)
    return subscription
  }

  /** Returns the newest state, and prints a line for a new trial. */
  read (): State {
    const state = this.#currentState()
    if (state.trial !== null && state.trial !== this.#trial) {
      const rollouts = rolloutsIn(state.trial)
      stderr.write(`changewell: the values are a trial of ${rollouts.length === 1 ? 'rollout' : 'rollouts'} ${rollouts.join(', ')}\n`)
    }
    this.#trial = state.trial
    this.#changed = new Promise((resolve) => { this.#wake = resolve })
    return state
  }

  /** Resolves when the collection or its trial has changed since the last `read`. */
  get changed (): Promise<void> {
    return this.#changed
  }

  /** Waits for `changed`, and returns the newest state. Several writes can arrive as one. */
  async next (): Promise<State> {
    await this.#changed
    return this.read()
  }

  /** The credentials of this command. */
  get secrets (): string[] {
    return this.#credentials.secrets
  }

  reportReadiness (readiness: Readiness): void {
    this.#replica.reportReadiness(readiness)
  }

  confirm (revision: number): void {
    this.#replica.confirm(revision)
  }

  /** Prints and reports why the program does not use a revision. */
  reject (revision: number, reason: string): void {
    stderr.write(`changewell: rejected revision ${revision}: ${reason}\n`)
    this.#replica.reject(revision, reason)
  }

  /**
   * Closes the subscription, and reports that the program has failed with the values of a revision.
   *
   * @param lastGood the revision of the last values with which it has run well. Each write since then can be the cause.
   */
  fail (revision: number, reason: string, lastGood = revision): Promise<void> {
    // Withdraws the confirmations after that revision.
    if (lastGood < revision) this.#replica.reject(lastGood + 1, reason)
    return this.#replica.fail(revision, reason)
  }

  /** Like `fail`, but does not blame the values. */
  crash (revision: number, reason: string): Promise<void> {
    return this.#replica.fail(revision, reason, { endedBy: 'program' })
  }

  close (endedBy?: Ending['endedBy']): Promise<void> {
    return this.#replica.close({ endedBy }).finally(() => clearInterval(this.#keepAlive))
  }

  #currentState (): State {
    const view = this.#replica.view()
    const values = this.#valuesIn(view)
    const committed = view.trial === null ? values : this.#valuesIn(this.#replica.committedView())
    const trial = isDeepStrictEqual(values, committed) ? null : view.trial
    return { revision: view.revision, values, trial, committed }
  }

  #valuesIn ({ collections }: View): KeyValue[] | null {
    const found = collections.get(this.#target.collection)
    if (found === undefined) return null
    return [...found.keys()].map((key) => {
      const { text, from } = found.entry(key)!
      return { key, data: text, from }
    })
  }
}

/** Returns the state with only the committed values. */
export function withoutTrial (state: State): State {
  return { ...state, values: state.committed, trial: null }
}

async function openReplica (options: ReplicaOptions, rings: RingChoice | undefined, inherit = true): Promise<Replica> {
  try {
    const replica = await Replica.open({ ...options, inherit }, rings)
    const { problem } = replica.status
    // The copy is for outages. It must not hide a wrong token or a deleted tenant.
    if (problem === null || !refusals.includes(problem.code)) return replica
    await replica.close()
    throw new ChangewellError({ ...problem, status: 400 })
  } catch (error) {
    if (!(error instanceof ChangewellError)) throw error
    if (lacksInheritance(error) && rings === undefined) return await openReplica(options, rings, false)
    if (isRejection(error)) throw new ExplainedError(explain(error, options.tenant))
    throw new ExplainedError(`${error.message}\nThere is no copy on disk yet.${error.status === 429 ? '' : ' Check --url.'}`)
  }
}

function explain ({ code, message }: NonNullable<Status['problem']>, tenant: string): string {
  // The later sentences advise readers that do not move by themselves.
  if (code === 'NODE_STALE' || code === 'DRAINING') return `${message.replace(/\. .*$/s, '.')} Reconnecting.`
  return explainRejection({ code, detail: message, tenant }, 'GET', tokenFileInUse())!
}

const refusals = ['UNAUTHENTICATED', 'FORBIDDEN', 'TENANT_NOT_FOUND', 'INHERITANCE_UNSUPPORTED']

/** Each cluster has its own default folder, because clusters can have tenants with the same name. */
function folderOf ({ url, cache }: SubscriptionOptions): string | undefined {
  if (cache !== undefined) return cache === false ? undefined : cache
  const directory = cacheDirectory()
  if (directory !== null) return join(directory, hash('sha256', url.split(',').sort().join()).slice(0, 16))
  printWarning('HOME is not set, so there is no copy for a start during an outage. Set --cache.')
  return undefined
}

/** Prints the start and the end of an outage, and a refusal during it. */
function logStatus (replica: Replica, tenant: string): void {
  let last: Partial<Status> = { state: 'current', storageProblem: null }
  function log (status: Status): void {
    const { state, revision, problem, storageProblem } = status
    const isNewRefusal = problem !== null && problem.code !== last.problem?.code && refusals.includes(problem.code)
    if (storageProblem !== null && last.storageProblem === null) printWarning(storageProblem)
    if (storageProblem === null && last.storageProblem !== null) stderr.write('changewell: the copy is saved again\n')
    if (state === 'current' && last.state !== 'current') stderr.write('changewell: connected again\n')
    if (state === 'stale' && (last.state !== 'stale' || isNewRefusal)) {
      printWarning(`using the copy of revision ${revision}. ${problem === null ? 'No node has responded.' : explain(problem, tenant)}`)
    }
    last = status
  }
  log(replica.status)
  replica.on('status', log)
}
