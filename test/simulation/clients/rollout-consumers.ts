import type { Consumer } from '../../../model/consumer.ts'
import type { Facts, Process } from '../../../model/verdict/types.ts'
import type { Scope, VerdictQuery } from '../../../plugins/features/delivery/consumers/inquiries.ts'
import type { Member } from '../../../plugins/features/delivery/consumers/members.ts'
import type { Catalog, TenantNode } from '../../../storage/rows/catalog.ts'
import type { CommittedLog } from '../../support/consistency/committed-log.ts'
import { badValue, harmDelayMsOf, parent, rings, type Change } from '../checks/rollouts.ts'
import type { Environment } from '../environment/environment.ts'
import { rolloutMillis } from '../nodes/rollouts.ts'

const tenants = [parent, ...rings.map((ring) => `${parent}/${ring}`)]

/** One consumer in the parent and one in each ring. They never end, and receive each revision at the same time. */
export class RolloutConsumers {
  readonly #env: Environment
  readonly #log: CommittedLog
  /** By revision, on the clock of rollouts. */
  readonly #receivedAt = [0]

  constructor (env: Environment, log: CommittedLog) {
    this.#env = env
    this.#log = log
  }

  get #revision (): number {
    return this.#receivedAt.length - 1
  }

  /** Returns true if the consumer of a ring rejects one of the new changes. */
  receive (revision: number): boolean {
    const since = this.#revision
    while (this.#revision < revision) this.#receivedAt.push(rolloutMillis(this.#env))
    return this.#changes(since, revision).some(({ data }) => data === badValue)
  }

  list (catalog: Catalog, scope: Scope): Consumer[] {
    const fields = { name: 'web', instance: '', inherit: true, reportedAt: '', ageSeconds: 0, lag: 0, lagSeconds: 0 }
    return tenantsIn(catalog, scope).map(({ name }) => ({ ...fields, tenant: name, state: 'current', revision: this.#revision }))
  }

  /** They do not accept trials. */
  members (catalog: Catalog, scope: Scope): Member[] {
    const fields = { name: 'web', instance: '', inherit: true, collections: undefined, trial: undefined, refused: [] }
    const progress = { startedAt: 0, reportedAt: rolloutMillis(this.#env), revision: this.#revision, wasUnwell: false }
    return tenantsIn(catalog, scope).map(({ id, name }) => (
      { ...fields, ...progress, key: name, tenant: name, tenantId: id, program: `${id} web`, values: 'applied' }))
  }

  /** Returns the input of the real verdict. */
  facts (catalog: Catalog, query: VerdictQuery): Facts {
    const now = rolloutMillis(this.#env)
    const processes = tenantsIn(catalog, query).map(({ name: tenant }): Process => {
      const values = this.valuesIn(tenant, query.since, query.until)
      const progress = values === 'rejected'
        ? { revision: query.since, rejected: { revision: query.until, reason: 'invalid' } }
        : { revision: this.#revision }
      const identity = { tenant, name: 'web', instance: '', program: tenant }
      return { ...identity, startedAt: 0, reportedAt: now, wasUnwell: false, values, ...progress }
    })
    return { now, writtenAt: this.#receivedAt[query.until] ?? now, isRepeat: false, processes, gaps: [] }
  }

  /** A rejection stays after a later write, like the report of a consumer that has crashed. */
  valuesIn (tenant: string, since: number, until: number): Process['values'] {
    const receivedAt = this.#receivedAt[until]
    if (receivedAt === undefined) return 'late'
    const written = this.#changes(since, until)
    if (tenant !== parent) return written.some(({ data }) => data === badValue) ? 'rejected' : 'applied'
    const ageMs = rolloutMillis(this.#env) - receivedAt
    if (written.some(({ data }) => ageMs >= (harmDelayMsOf(data) ?? Infinity))) return 'rejected'
    return this.#changes(until, this.#revision).some((change) => change.tenant === parent) ? 'superseded' : 'applied'
  }

  /** Omits the changes of the other clients. */
  #changes (since: number, until: number): Change[] {
    return this.#log.feed.slice(since + 1, until + 1).filter((text) => text.includes(parent))
      .map((text) => JSON.parse(text))
  }
}

function tenantsIn (catalog: Catalog, { includes = () => true }: Scope): TenantNode[] {
  return tenants.map((name) => catalog.tenant(name)!).filter(({ id }) => includes(id))
}
