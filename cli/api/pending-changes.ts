/* Reports the rollouts and the open proposals that concern the keys of a command. */
import { buffer } from 'node:stream/consumers'
import { shortList } from '../../lib/amounts.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { RawJson } from '../../model/json/raw-json.ts'
import { isDecimal, isWithin } from '../../model/names.ts'
import { isRolling } from '../../model/proposal-record.ts'
import type { ProposalDetails, ProposalPage, ProposalSummary } from '../../presentation/responses.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { callOf, nullIfRefused, openStreamCall, RejectedError, type StreamCall } from './call.ts'
import { nameOf } from './item.ts'
import { parseWithChanges } from './parse-with-changes.ts'
import { findTenant } from './subtree.ts'
import { isSubmission, type SubmitOptions } from './post-write.ts'
import { findReachedRollouts, type Get } from './tenant-rollouts.ts'
import { lacksProposals } from './old-node.ts'

/** A tenant, a collection or a key. */
export interface Name {
  tenant: string
  collection?: string | undefined
  key?: string | undefined
}

interface Change extends Name {
  type?: string
  data?: Buffer | RawJson | undefined
}

/** Data that a command has compared. */
export interface Scope extends Name {
  hasChildren?: boolean
  inherits?: boolean
  /** Narrows the scope. */
  includes?: (name: Name) => boolean
}

type Pending = ProposalDetails<RawJson>['changes'][number]

/** Each of these tenants needs its own request. */
const tenantsMax = 20

export class PendingChanges {
  readonly #send: StreamCall
  readonly #startedAt = new Date().toISOString()
  readonly #summaries = new Map<number, ProposalSummary>()
  readonly #printed = new Set<string>()
  #failure: ExplainedError | undefined
  #needsProposals = true

  private constructor (send: StreamCall) {
    this.#send = send
  }

  /**
   * Call this before reading or writing the data, because a rollout can end in between.
   *
   * @param isPlan false omits the proposals, so that a direct write of some keys needs only one more request
   */
  static async list (url: string, isPlan = true): Promise<PendingChanges> {
    const pending = new PendingChanges(await openStreamCall(url))
    await pending.#tryToAdd('rollouts')
    if (isPlan) await pending.addProposals()
    return pending
  }

  /** Lists the proposals, unless that is done. This list also has a rollout that has started since the first one. */
  async addProposals (): Promise<void> {
    if (this.#needsProposals) await this.#tryToAdd('proposals')
    this.#needsProposals = false
  }

  /**
   * Prints the rollouts and proposals that the changes end, and the other rollouts that change a scope. Call this
   * after the cluster has accepted the changes or their dry run. It never fails, because they may be written.
   */
  async warn (scopes: Scope[], changes: Iterable<Change> = [], options: SubmitOptions = {}): Promise<void> {
    try {
      if (this.#failure !== undefined) throw this.#failure
      const named = await this.#named(scopes)
      if (this.#summaries.size > 0) await this.#warnOfListed(named, await this.#named([...changes]), options)
      await this.#warnOfReaching(named)
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      this.#print(`a rollout may be about to change these keys. The rollouts cannot be read: ${error.message}`)
    }
  }

  readonly #get: Get = async <Body>(path: string) => (await callOf(this.#send)<Body>('GET', path)).body

  async #tryToAdd (kind: 'rollouts' | 'proposals'): Promise<void> {
    try {
      await this.#add(kind)
    } catch (error) {
      if (!(error instanceof RejectedError)) throw error
      this.#needsProposals = false
      // A caller who can only write sees none.
      if (error.problem.status! >= 500 && !lacksProposals(error)) this.#failure = error
    }
  }

  async #add (kind: 'rollouts' | 'proposals'): Promise<void> {
    for (let query = ''; ;) {
      const page = await this.#get<Pick<ProposalPage, 'next'> & Record<typeof kind, ProposalSummary[]>>(`/${kind}${query}`)
      for (const each of page[kind]) if (each.state !== 'outdated') this.#summaries.set(each.id, each)
      if (page.next === null) return
      query = `?before=${page.next}`
    }
  }

  /** Replaces the ids of tenants, because proposals have names. */
  async #named<Item extends Name> (items: Item[]): Promise<Item[]> {
    const names = new Map<string, string | undefined>()
    for (const id of new Set(items.map(({ tenant }) => tenant).filter(isDecimal))) {
      names.set(id, (await findTenant(callOf(this.#send), id).catch(nullIfRefused))?.tenant)
    }
    return names.size === 0 ? items : items.map((item) => ({ ...item, tenant: names.get(item.tenant) ?? item.tenant }))
  }

  async #warnOfListed (scopes: Scope[], changes: Change[], options: SubmitOptions): Promise<void> {
    const own = new Map(changes.map((change) => [idOf(change), change]))
    const changed = [...new Set(changes.map(({ tenant }) => tenant))]
    for (const summary of this.#summaries.values()) {
      const { id } = summary
      const tenants = isRolling(summary) ? [...changed, ...scopes.map(({ tenant }) => tenant)] : changed
      if (!summary.tenants.some((name) => tenants.some((tenant) => isWithin(name, tenant)))) continue
      const response = await this.#send('GET', `/proposals/${id}`).catch(nullIfRefused)
      if (response === null) continue
      const theirs = parseWithChanges<ProposalDetails<RawJson>>(await buffer(response.body)).changes
      // A repeated submission gets the existing proposal or rollout.
      if (isSubmission(options) && theirs.every((change) => isSame(change, own.get(idOf(change))))) continue
      const ended = theirs.filter((change) => conflicts(change, own))
      if (!isRolling(summary)) {
        const subject = isSubmission(options) ? 'once applied, this write' : 'this write'
        if (ended.length > 0) this.#print(`${subject} outdates the open proposal ${id}, which changes ${listOf(ended)}.`)
      } else if (ended.length > 0 && !isSubmission(options)) {
        this.#print(`this write aborts rollout ${id}, which changes ${listOf(ended)}.`)
      } else {
        this.#printRollout(id, [...ended, ...theirs.filter((change) => scopes.some((scope) => covers(scope, change)))])
      }
    }
  }

  /** Finds the rollouts of ancestors, and those that the lists omit because they also change a hidden tenant. */
  async #warnOfReaching (scopes: Scope[]): Promise<void> {
    for (const tenant of [...new Set(scopes.map(({ tenant }) => tenant))].slice(0, tenantsMax)) {
      for (const rollout of await findReachedRollouts(this.#get, [tenant], { since: this.#startedAt })) {
        if (!isRolling(rollout)) continue
        const isHidden = !this.#summaries.has(rollout.id)
        const keys = rollout.keys.filter(({ from, ...name }) => scopes.some((scope) => (
          (from === tenant ? isHidden : scope.inherits) && covers(scope, { ...name, tenant }))))
        this.#printRollout(rollout.id, keys.map(({ from, ...name }) => ({ ...name, tenant: from })))
      }
    }
  }

  #printRollout (id: number, names: Name[]): void {
    if (names.length > 0) this.#print(`rollout ${id} is about to change ${listOf(names)}. To see it, run: changewell rollouts show ${id}`)
  }

  #print (warning: string): void {
    if (!this.#printed.has(warning)) printWarning(warning)
    this.#printed.add(warning)
  }
}

function idOf ({ tenant, collection, key }: Name): string {
  return JSON.stringify([tenant, collection, key])
}

function listOf (names: Name[]): string {
  return shortList([...new Set(names.map(({ tenant, collection, key }) => nameOf(tenant, collection, key)))])
}

function covers (scope: Scope, name: Name): boolean {
  const fits = (part: 'collection' | 'key'): boolean => (scope[part] ?? name[part]) === (name[part] ?? scope[part])
  const isInside = scope.hasChildren === true ? isWithin(name.tenant, scope.tenant) : name.tenant === scope.tenant
  return isInside && fits('collection') && fits('key') && scope.includes?.(name) !== false
}

/** Follows `findProposalConflict`: a change depends on its key, on the value that it overrides, and on its places. */
function conflicts (change: Pending, own: ReadonlyMap<string, Change>): boolean {
  const { tenant, collection, inheritedFrom } = change
  if (own.has(idOf(change))) return true
  if (inheritedFrom !== undefined && own.has(idOf({ ...change, tenant: inheritedFrom }))) return true
  return [{ tenant, collection }, { tenant }].some((place) => /-(delete|rename)$/.test(own.get(idOf(place))?.type ?? ''))
}

/** Compares only the values of keys, because commands describe schemas in other fields. */
function isSame (theirs: Pending, own: Change | undefined): boolean {
  if (theirs.key === undefined) return own !== undefined
  const data = own?.data instanceof RawJson ? own.data.bytes : own?.data
  return theirs.type === own?.type && theirs.data?.bytes.toString() === data?.toString()
}
