import type { Test } from 'tap'
import type { Adapter } from './adapter.ts'
import type { Tenant } from './tenant.ts'

let handles = 0

/** A lease, a contender for a lock or an observer in an adapter process. It is released at the end of the test. */
export class Handle {
  /** The name has characters that a URL must escape. */
  static readonly lock = 'nightly ü&/report'

  readonly #adapter: Adapter
  readonly #parameters: object

  constructor (t: Test, adapter: Adapter, tenant: Tenant, urls = [tenant.node.url]) {
    this.#adapter = adapter
    this.#parameters = { handle: `h${++handles}`, urls, tenant: tenant.name, collection: 'settings', name: Handle.lock }
    // The release waits for its time limit if the test has closed its proxy.
    t.teardown(() => { this.call('release').catch(() => {}) })
  }

  call (name: string, parameters: object = {}): Promise<any> {
    return this.#adapter.call(name, { ...this.#parameters, ...parameters })
  }
}
