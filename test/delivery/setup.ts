import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import type { Consumer } from '../../model/consumer.ts'
import { run, start, type CommandResult, type RunningCommand } from '../app/command.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

export const production = '/tenants/acme%2Fproduction'

/** A node on which `acme/production` inherits the collection `config` of `acme`, and a folder that is also HOME. */
export class Site {
  readonly node: TestNode
  readonly folder: string
  readonly #t: Test
  readonly #settings: Record<string, string>

  private constructor (t: Test, node: TestNode) {
    this.#t = t
    this.node = node
    this.folder = tempDir(t)
    this.#settings = { CHANGEWELL_URL: node.url, HOME: this.folder }
  }

  static async start (t: Test, overrides: Partial<Config> = {}): Promise<Site> {
    const node = await startNode(t, overrides)
    for (const name of ['acme', 'acme/production']) await node.post('/tenants', { name })
    for (const path of ['/tenants/acme', production]) await node.post(`${path}/collections`, { name: 'config' })
    await waitFor(async () => (await node.request('PUT', '/tenants/acme/collections/config/sharing')).status === 200, 'sharing')
    return new Site(t, node)
  }

  /** Makes one atomic write, and returns its last revision. Undefined deletes a key. */
  async write (values: Record<string, unknown>, tenant = 'acme/production'): Promise<number> {
    const changes = Object.entries(values).map(([key, data]) => (
      { type: data === undefined ? 'delete' : 'put', tenant, collection: 'config', key, data }))
    const { status, text } = await this.node.post('/changes', { changes })
    if (status >= 300) throw new Error(text)
    return await this.node.revision()
  }

  async consumers (query = ''): Promise<Consumer[]> {
    return (await this.node.get(`/tenants/acme/consumers?descendants=true${query}`)).body.consumers
  }

  /** Waits until the only consumer has applied or rejected the revision, and returns it. */
  async settled (revision: number): Promise<Consumer> {
    let found: Consumer | undefined
    await waitFor(async () => {
      [found] = await this.consumers()
      return Math.max(found?.revision ?? 0, found?.rejected?.revision ?? 0) >= revision
    }, `a report of revision ${revision}`)
    return found!
  }

  readonly start = (args: string[], settings: Record<string, string> = {}): RunningCommand => (
    start(this.#t, args, { ...this.#settings, ...settings }))

  readonly run = (args: string[], settings: Record<string, string> = {}): Promise<CommandResult> => (
    run(this.#t, args, { ...this.#settings, ...settings }))
}

export function isRunning (pid: number): boolean {
  try {
    // A zombie has ended, but still accepts signals.
    return !/^\d+ \(.*\) Z/s.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return false
  }
}
