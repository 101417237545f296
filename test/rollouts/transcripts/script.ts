import { encodeCollectionUpdate } from '../../../model/collection-update.ts'
import {
  isRolling, isWatched, isWithdrawing, type ProposalRecord,
} from '../../../model/proposal-record.ts'
import type { GuardChange } from '../../../model/protection.ts'
import { withoutTrial, type HealthCheck } from '../../../model/rollout-record.ts'
import type { CommandDraft, Operation } from '../../../model/types.ts'
import type { End } from '../../../model/verdict/types.ts'
import type { WantedStage } from '../../../plugins/features/delivery/proposals/stages.ts'
import { abortWrite, stepWrite } from '../../../plugins/features/delivery/proposals/step-writes.ts'
import { Database } from '../../../storage/database/database.ts'
import { startProposal } from '../../support/database/start-proposal.ts'
import { MemoryStore } from '../../support/store/memory-store.ts'
import { Leader, type WriteFault } from './leader.ts'
import type { ScriptedProcess } from './processes.ts'
import type { Transcript } from './transcript.ts'

export const parent = 'acme'
export const canary = 'acme/canary'
export const early = 'acme/early'
/** Inherits the values of the parent, and is not a ring. */
export const shop = 'acme/shop'
/** Exists only if the setup names it. */
export const shopCanary = 'acme/shop/canary'

export const healthCheck: HealthCheck = {
  name: 'errors', url: 'http://127.0.0.1/{instances}', type: 'http', headers: {}, timeoutMs: 1000,
}

const collection = 'env'

const waitMsMax = 3 * 3_600_000

/** A tenant, the processes that have a trial, or those that have none. */
export type Selection = string | 'picked' | 'unpicked'

export interface Setup {
  /** The number of processes, by tenant. */
  processes: Record<string, number>
  clusterVersion?: number
}

/** The actions of a scenario. Each one adds a line to the transcript. Times are in seconds. */
export class Script {
  readonly leader: Leader
  readonly #transcript: Transcript

  private constructor (database: Database, transcript: Transcript) {
    this.leader = new Leader(database, transcript)
    this.#transcript = transcript
  }

  static async open (transcript: Transcript, setup: Setup): Promise<Script> {
    const script = new Script(await Database.open(new MemoryStore()), transcript)
    const { leader } = script
    const rings = [canary, early, ...shopCanary in setup.processes ? [shopCanary] : []]
    const data = encodeCollectionUpdate({ shared: true })
    await leader.apply({ kind: 'bootstrap', clusterId: 'first' })
    await leader.apply({ kind: 'cluster-version', version: setup.clusterVersion ?? 5 })
    await leader.apply({ kind: 'settings', settings: { healthChecks: [healthCheck] } })
    await leader.apply(write(
      { type: 'tenant-create', tenant: parent },
      { type: 'tenant-create', tenant: shop },
      ...rings.map((tenant): Operation => ({ type: 'tenant-create', tenant, ring: true })),
      { type: 'collection-create', tenant: parent, collection },
      { type: 'collection-update', tenant: parent, collection, data },
      put(parent, 'MODE', 'old')
    ))
    const startedAt = leader.now() - 3_600_000
    for (const [tenant, count] of Object.entries(setup.processes)) {
      for (let at = 0; at < count; at++) leader.processes.add(tenant, { startedAt })
    }
    // The actions of a script then fall between two ticks.
    await script.pass(0.1)
    return script
  }

  get record (): ProposalRecord {
    return this.leader.database.proposals.byId.get(1)!
  }

  get hasEnded (): boolean {
    const records = [...this.leader.database.proposals.byId.values()]
    return !records.some((record) => isRolling(record) || isWatched(record) || isWithdrawing(record))
  }

  note (text: string): void {
    this.#transcript.add(this.leader.now(), `-- ${text}`)
  }

  async pass (seconds: number): Promise<void> {
    await this.leader.run(1000 * seconds)
  }

  /** Waits for the next event of this type in the first rollout, and then for some more time. */
  async after (type: string, seconds = 0): Promise<void> {
    const known = this.record.events.length
    const hasHappened = (): boolean => (
      this.record.events.slice(known).some((each) => each.type === type))
    await this.leader.run(waitMsMax, () => hasHappened() || this.hasEnded)
    if (!hasHappened()) this.note(`there was no event ${type}`)
    if (seconds > 0) await this.pass(seconds)
  }

  /** Waits for the end of all rollouts, and says what the driver has asked. */
  async finish (): Promise<void> {
    const { asked, targets } = this.leader
    await this.leader.run(waitMsMax, () => this.hasEnded)
    await this.pass(1)
    const counts = Object.entries(asked).filter(([, count]) => count > 0)
    this.note(`asked for ${counts.map(([kind, count]) => `${count} ${kind}`).join(', ')}`)
    if (targets.size > 0) this.note(`checked ${[...targets].sort().join(', ')}`)
  }

  /** @param stages such as `canary:20 50%:10:errors`, with seconds and a health check */
  async start (stages: string | WantedStage[], key = 'MODE', tenants = [parent]): Promise<void> {
    const requests = typeof stages === 'string' ? stagesOf(stages) : stages
    const puts = tenants.map((tenant) => put(tenant, key, 'new'))
    const names = requests.map(({ ring, seconds, check }) => (
      [ring, seconds, check ?? []].flat().join(':')))
    const draft = await startProposal(this.leader.database, puts, requests)
    await this.#apply(`start ${names.join(' ')}`, draft)
  }

  /** A person pauses or resumes the first rollout. */
  async decide (type: 'paused' | 'resumed'): Promise<void> {
    const { record } = this
    const clusterId = this.leader.database.clusterId!
    const { isHeld, waitedMs, ...stored } = record.rollout!
    const isRestored = stored.clusterId !== clusterId
    const released = isRestored ? { ...withoutTrial(stored), clusterId } : stored
    await this.#apply(`${type} by a person`, stepWrite(record, {
      state: type === 'paused' ? 'paused' : 'running',
      event: { type, identity: 'bob' },
      rollout: type === 'paused' ? { ...stored, isHeld: true } : released,
    }))
  }

  abort (): Promise<void> {
    return this.#apply('aborted by a person', abortWrite(this.record, { reason: 'unwanted' }))
  }

  async put (tenant: string, key = 'MODE'): Promise<void> {
    const { catalog } = this.leader.database
    const lacksCollection = !catalog.tenantByName(tenant)!.collections.has(collection)
    const operations = [put(tenant, key, 'other')]
    if (lacksCollection) operations.unshift({ type: 'collection-create', tenant, collection })
    await this.#apply(`put ${key} in ${tenant}`, write(...operations))
  }

  async guard (tenant: string, change: GuardChange): Promise<void> {
    await this.#apply(`${change.action} ${tenant}`, { kind: 'guard', tenant, change })
  }

  freeze (tenant = parent, reason = 'an incident'): Promise<void> {
    return this.guard(tenant, { action: 'freeze', reason })
  }

  unfreeze (tenant = parent): Promise<void> {
    return this.guard(tenant, { action: 'unfreeze' })
  }

  protect (tenant: string, stages: string): Promise<void> {
    return this.guard(tenant, { action: 'protect', stages: stagesOf(stages), exempt: [] })
  }

  async setHealthChecks (healthChecks: HealthCheck[]): Promise<void> {
    const draft: CommandDraft = { kind: 'settings', settings: { healthChecks } }
    await this.#apply(`set ${healthChecks.length} health checks`, draft)
  }

  health (...results: Leader['health']): void {
    this.note(`health is ${results.join(', then ')}`)
    this.leader.health = results
  }

  delay (kind: keyof Leader['delaysMs'], seconds: number): void {
    this.note(`each ${kind} call takes ${seconds} s`)
    this.leader.delaysMs[kind] = 1000 * seconds
  }

  failWrite (fault: WriteFault): void {
    if (fault.commits === true) this.note(`the step with ${fault.code} will commit`)
    this.leader.writeFaults.push({ ...fault })
  }

  elect (seconds = 2): void {
    this.note(`no leader for ${seconds} s`)
    this.leader.term++
    this.leader.electedAt = this.leader.now() + 1000 * seconds
  }

  stall (seconds: number): void {
    this.note(`the leader stalls for ${seconds} s`)
    this.leader.stalledUntil = this.leader.now() + 1000 * seconds
  }

  skipDays (days: number): void {
    this.note(`${days} days pass`)
    this.leader.skippedMs += days * 86_400_000
  }

  /** A restored database has the same records, and another id. */
  restore (): void {
    const { database } = this.leader
    this.note('the cluster is restored')
    const value = `${database.clusterId}+`
    Object.defineProperty(database, 'clusterId', { value, configurable: true })
    this.elect()
  }

  refuseAuthor (): void {
    this.note('the author loses the role')
    this.leader.authorRefusal = 'the author may no longer write'
  }

  setCluster (fields: { isNodeSilent?: boolean, isReturning?: boolean }): void {
    this.note(`the cluster has ${textOf(fields)}`)
    Object.assign(this.leader.processes, fields)
  }

  setProcesses (selection: Selection, fields: Partial<ScriptedProcess>): void {
    this.note(`${selection} processes have ${textOf(fields)}`)
    for (const process of this.#select(selection)) Object.assign(process, fields)
  }

  /** @param awaitedSeconds the time for which the processes seem to reconnect */
  end (selection: Selection, how: End['how'], count = Infinity, awaitedSeconds = 0): void {
    const at = this.leader.now()
    const ended = this.#select(selection).slice(0, count)
    this.note(`${ended.length} ${selection} processes are ${how}`)
    const end = { how, at, quietSince: at, awaitedUntil: at + 1000 * awaitedSeconds }
    for (const process of ended) process.end = end
  }

  reconnect (): void {
    this.note('the ended processes reconnect')
    for (const process of this.leader.processes.all) process.end = undefined
    this.leader.processes.deliverTrials()
  }

  /** The rosters lose all processes of a tenant. */
  forget (tenant: string): void {
    const { all } = this.leader.processes
    this.note(`the processes of ${tenant} are forgotten`)
    all.splice(0, all.length, ...all.filter((process) => process.tenant !== tenant))
  }

  /** New processes ask the leader for a look. */
  launch (tenant: string, count = 1): void {
    const { processes, driver } = this.leader
    this.note(`${count} processes start in ${tenant}`)
    for (let at = 0; at < count; at++) processes.add(tenant)
    void driver.nextLook(1).then(() => this.leader.noteSoon('nextLook resolves'))
  }

  #select (selection: Selection): ScriptedProcess[] {
    return this.leader.processes.running.filter(({ tenant, trial }) => (
      selection === tenant || selection === (trial === undefined ? 'unpicked' : 'picked')))
  }

  async #apply (text: string, draft: CommandDraft): Promise<void> {
    const outcome = await this.leader.apply(draft)
    this.note(outcome.ok ? text : `${text} => ${outcome.code}`)
  }
}

export function stagesOf (text: string): WantedStage[] {
  return text.split(' ').map((stage) => {
    const [ring, seconds, check] = stage.split(':')
    return { ring: ring!, seconds: Number(seconds), ...check !== undefined && { check } }
  })
}

function textOf (fields: object): string {
  return Object.entries(fields).map(([name, value]) => `${name}=${value?.state ?? value}`).join(' ')
}

function put (tenant: string, key: string, value: string): Operation {
  return { type: 'put', tenant, collection, key, data: Buffer.from(JSON.stringify(value)) }
}

function write (...then: Operation[]): CommandDraft {
  return { kind: 'write', compare: [], then }
}
