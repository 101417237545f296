import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { openReplica, type Replica, type ReplicaOptions } from '../../../clients/node/src/index.ts'
import { bearer, tokenOf } from '../../auth/files.ts'
import { waitFor } from '../../support/wait-for.ts'
import type { Headers, Site } from './site.ts'

/** A sequence of writes. A fault happens at its `yield`. */
export type Scenario = (team: Team) => AsyncGenerator<void>

export const emergency = { 'changewell-emergency': 'overload' }

export function pathOf (tenant: string): string {
  return `/tenants/${encodeURIComponent(tenant)}`
}

/** The tenant of one scenario. It shares the key `env/MODE` with its children `web` and `api`. */
export class Team {
  readonly site: Site
  readonly tenant: string
  readonly web: string
  readonly api: string

  constructor (site: Site, tenant: string) {
    this.site = site
    this.tenant = tenant
    this.web = `${tenant}/web`
    this.api = `${tenant}/api`
  }

  async create (): Promise<void> {
    const { tenant, web, api } = this
    await this.import([
      ...[tenant, web, api].map((name) => ({ type: 'tenant-create', tenant: name })),
      { type: 'collection-create', tenant, collection: 'env' },
      { type: 'collection-update', tenant, collection: 'env', shared: true },
      this.put('MODE', 'old'),
    ])
  }

  put (key: string, data: unknown, tenant = this.tenant): object {
    return { tenant, collection: 'env', key, data }
  }

  /** Sends a request to a route that accepts an idempotency key. */
  write (method: string, path: string, body?: object, headers: Headers = {}): Promise<any> {
    return this.site.send(method, path, body, { 'idempotency-key': randomUUID(), ...headers })
  }

  import (changes: object[], fields: object = {}, headers: Headers = {}): Promise<any> {
    return this.write('POST', '/imports', { changes, ...fields }, headers)
  }

  /** Returns the id of the proposal. */
  async propose (changes: object[], fields: object = {}, headers: Headers = {}): Promise<number> {
    return (await this.import(changes, { propose: true, ...fields }, headers)).id
  }

  /** Returns the id of the rollout. */
  async roll (key: string, stages: object[]): Promise<number> {
    return (await this.import([this.put(key, 'new')], { stages })).id
  }

  approve (id: number): Promise<any> {
    return this.site.send('POST', `/proposals/${id}/approve`, {}, bearer('bob'))
  }

  /** Starts a consumer. It knows the witness, whose address stays the same. */
  async open (tenant: string, options: Partial<ReplicaOptions> = {}): Promise<Replica> {
    const { witness } = this.site
    const instance = randomUUID()
    const consumer = { name: 'app', instance, ...options.consumer }
    const replica = await openReplica({ url: witness.url, token: tokenOf('bob'), tenant, inherit: true, ...options, consumer })
    this.site.replicas.push(replica)
    await waitFor(async () => {
      const { consumers } = await this.site.send('GET', `${pathOf(tenant)}/consumers`)
      return consumers.some((each: { instance: string }) => each.instance === instance)
    }, `the first report in ${tenant}`, 60)
    return replica
  }

  /** Waits until a proposal has an event of this type, or fulfils a condition. */
  async until (id: number, wanted: string | ((proposal: any) => boolean)): Promise<void> {
    let proposal: any
    await waitFor(async () => {
      proposal = await this.site.send('GET', `/proposals/${id}`)
      return typeof wanted === 'string' ? proposal.events.some(({ type }: { type: string }) => type === wanted) : wanted(proposal)
    }, String(wanted), 180).catch((error: Error) => {
      assert.fail(`${this.tenant}: ${error.message}: ${JSON.stringify(proposal?.events)}`)
    })
  }
}
