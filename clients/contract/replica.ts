import type { Adapter } from './adapter.ts'
import { listEntries, type Entry } from './entries.ts'

export type Answer = 'pass' | 'false' | 'throw' | 'garble' | 'slow' | 'hang'

export interface OpenOptions {
  urls: string[]
  tenant: string
  folder?: string
  inherit?: boolean
  rings?: string
  consumer?: false | { name?: string, instance?: string, collections?: string[], manual?: true, job?: true }
  /** Gives the consumer a probe. */
  answers?: Answer[]
  readyTimeoutMs?: number
  /** Gives the consumer a function for its request counters: see README.md. */
  requests?: string
  /** File with the bearer token. The client reads it before each request. */
  tokenFile?: string
  /** Paths of PEM files. */
  ca?: string
  cert?: string
  key?: string
  onForbidden?: 'clear'
  rejectText?: string
  waitForCurrentMs?: number
  timeoutMs?: number
}

export interface Status {
  state: 'starting' | 'current' | 'stale' | 'gone' | 'closed'
  revision: number
  /** ISO 8601. */
  confirmedAt: string | null
  problem: { code: string, message: string } | null
  storageProblem: string | null
}

export interface Step {
  revision: number
  changes: {
    type: 'put' | 'delete'
    collection: string
    key: string
    text?: string
    /** Milliseconds since 1970. */
    expiresAt?: number
    lease?: string
    expired?: true
  }[]
}

/** Long enough for 500 replicas on a busy machine. */
const timeoutMs = 120_000

/** A replica in an adapter process. */
export class Replica {
  readonly #adapter: Adapter
  readonly #name: string

  constructor (adapter: Adapter, name: string) {
    this.#adapter = adapter
    this.#name = name
  }

  open (options: OpenOptions): Promise<Status> {
    return this.call('open', { timeoutMs, ...options })
  }

  status (): Promise<Status> {
    return this.call('status')
  }

  /** Returns all entries at one revision. */
  async dump (): Promise<Entry[]> {
    return listEntries((await this.call('dump')).collections)
  }

  /** Returns the steps since the last call. */
  steps (): Promise<Step[]> {
    return this.call('steps')
  }

  reached (revision: number): Promise<Status> {
    return this.call('reached', { revision, timeoutMs })
  }

  close (): Promise<null> {
    return this.call('close')
  }

  /** Sends any other call of the adapter protocol. */
  call (name: string, parameters: object = {}): Promise<any> {
    return this.#adapter.call(name, { replica: this.#name, ...parameters })
  }
}
