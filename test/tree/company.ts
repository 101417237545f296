import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { start, type CommandResult } from '../app/command.ts'
import { Fleet } from '../rollouts/fleet.ts'
import type { TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { Repository } from './repository.ts'

/** The values in `env`, by names such as `prod/shop:HOST`. The defaults of the company are `:HOST`. */
export type Values = Record<string, unknown>

export const tenants = ['', 'dev', 'prod/shop', 'prod/mail']

export function tenantOf (name: string): string {
  return name.split(':')[0]!
}

/** The instances of `prod/shop` reject such a value. */
export function isBad (value: unknown): boolean {
  return String(value).includes('typo')
}

/** A repository with shared defaults and three teams. The stage of `prod` lasts until the test ends it. */
export class Company {
  readonly repository: Repository
  /** The values of the newest commit. */
  head: Values = {}
  clone = ''
  readonly #t: Test
  readonly #node: TestNode
  readonly #fleet: Fleet

  private constructor (t: Test, fleet: Fleet) {
    this.#t = t
    this.#node = fleet.node
    this.#fleet = fleet
    this.repository = new Repository(t)
  }

  static async create (t: Test, node: TestNode, values: Values): Promise<Company> {
    const fleet = await Fleet.create(t, node, [])
    const company = new Company(t, fleet)
    company.commit(values)
    const { code, stderr } = await company.job('--force')
    assert.equal(code, 0, stderr)
    const onTrial = (changes: any[]) => changes.some(({ data }) => isBad(data)) ? 'reject' as const : undefined
    // The first wave lasts a minute, and goes to the larger program.
    await fleet.add(3, 'prod/shop', { name: 'shop', onTrial })
    await fleet.add(2, 'prod/mail', { name: 'mail' })
    await node.put(`${company.path('prod')}/protection`, { stages: [{ ring: '50%', seconds: 3600 }] })
    return company
  }

  get top (): string {
    return this.#fleet.tenant
  }

  /** Returns the name of a key as the command prints it. */
  printed (name: string): string {
    const [tenant, key] = name.split(':')
    return `${this.#fullName(tenant!)}/env/${key}`
  }

  path (tenant: string): string {
    return `/tenants/${encodeURIComponent(this.#fullName(tenant))}`
  }

  /** @param changes undefined deletes a key */
  commit (changes: Values, more: Record<string, string> = {}): void {
    this.head = { ...this.head, ...changes }
    const files = tenants.map((tenant) => {
      const own = Object.entries(this.head).filter(([name]) => tenantOf(name) === tenant)
      const values = Object.fromEntries(own.map(([name, value]) => [name.split(':')[1], value]))
      return [`${tenant}/env.json`.replace(/^\//, ''), JSON.stringify({ FIXED: 0, ...values })]
    })
    const settings = `tenant: ${this.top}\nshared: [env]\nschemas: {env: {PORT: {not: {const: invalid}}}}`
    this.clone = this.repository.commit({ ...Object.fromEntries(files), '_tenant.yaml': settings, ...more })
  }

  start (flags = '') {
    const args = ['apply', this.clone, this.top, '--git', '--delete', '--yes', ...flags.split(' ').filter(Boolean)]
    return start(this.#t, args, { CHANGEWELL_URL: this.#node.url })
  }

  job (flags = ''): Promise<CommandResult> {
    return this.start(flags).ended
  }

  /** Commits changes, and runs their job. */
  merge (changes: Values, flags = ''): Promise<CommandResult> {
    this.commit(changes)
    return this.job(flags)
  }

  /** Returns the stored values of all keys that a commit has ever had. */
  async live (): Promise<Values> {
    const read = async (name: string) => [name, (await this.#node.get(this.#keyPath(name))).body.data]
    return Object.fromEntries(await Promise.all(Object.keys(this.head).map(read)))
  }

  /** Returns the keys in which the cluster differs from the newest commit. */
  async differences (): Promise<string[]> {
    const live = await this.live()
    return Object.keys(this.head).filter((name) => live[name] !== this.head[name]).sort()
  }

  /** Returns the keys that the page of a service shows, each with its reason. */
  async leftOut (): Promise<string[]> {
    const { items } = await this.#succeed(this.#node.get(`${this.path('')}/left-out`))
    return items.map(({ tenant, key, reason }: any) => `${tenant.slice(this.top.length + 1)}:${key} ${reason}`).sort()
  }

  async rollouts (): Promise<any[]> {
    return (await this.#node.get(`/rollouts?tenant=${this.top}`)).body.rollouts
  }

  /** Waits for the abort of a bad rollout, and ends a good one. Returns the record. */
  async end (id: number, action = 'finish'): Promise<any> {
    const read = async () => (await this.#node.get(`/proposals/${id}`)).body
    if (!await this.isDoomed(id)) await this.#succeed(this.#node.post(`/rollouts/${id}/${action}`, {}))
    const hasEnded = ({ state, returning }: any) => !['running', 'paused'].includes(state) && returning === undefined
    await waitFor(async () => hasEnded(await read()), `the end of rollout ${id}`, 120)
    return await read()
  }

  async isDoomed (id: number): Promise<boolean> {
    const { changes } = (await this.#node.get(`/proposals/${id}`)).body
    return changes.some(({ tenant, data }: any) => tenant.endsWith('/prod/shop') && isBad(data))
  }

  /** Ends the newest rollout that a job has started. */
  endStarted ({ stderr }: CommandResult, action = 'finish'): Promise<any> {
    const [, id] = [...stderr.matchAll(/Rollout (\d+) has started/g)].at(-1) ?? assert.fail(stderr)
    return this.end(Number(id), action)
  }

  undo (revision: number) {
    return this.#node.post(`/changes/${revision}/undo`, {})
  }

  emergency (name: string, data: unknown) {
    return this.#succeed(this.#node.put(this.#keyPath(name), { data }, { 'changewell-emergency': 'test' }))
  }

  freeze (tenant: string) {
    return this.#succeed(this.#node.put(`${this.path(tenant)}/freeze`, { reason: 'Incident 212' }))
  }

  unfreeze (tenant: string) {
    return this.#succeed(this.#node.delete(`${this.path(tenant)}/freeze`))
  }

  async #succeed (request: ReturnType<TestNode['get']>): Promise<any> {
    const { status, text, body } = await request
    assert.ok(status < 300, text)
    return body
  }

  #fullName (tenant: string): string {
    return tenant === '' ? this.top : `${this.top}/${tenant}`
  }

  #keyPath (name: string): string {
    return `${this.path(tenantOf(name))}/collections/env/keys/${name.split(':')[1]}`
  }
}
