import type { ChildProcess } from 'node:child_process'
import { createInterface } from 'node:readline'
import { startChild } from '../children.ts'
import type { LoadResult } from '../load-generator/load.ts'

/** Several callers send requests at the same time. Each caller waits for its response before the next request. */
export interface GoJob {
  callers: number
  /** Duration of the load before the measurement. */
  warmupSeconds: number
  seconds: number
  server: 'changewell' | 'etcd'
  /**
   * `batch` writes 100 keys atomically. `expiring` puts a key with its own TTL, and `renew` renews a lease. With
   * `renew-apart`, each caller of etcd has its own connection.
   */
  operation: 'put' | 'batch' | 'get' | 'list' | 'create' | 'mixed' | 'expiring' | 'renew' | 'renew-apart'
  /** If true, each write creates a key. By default, the requests use the same 10,000 keys. */
  hasNewKeys?: boolean
  /** If true, each request to Changewell has its own `X-Request-Id`. */
  hasRequestId?: boolean
}

/**
 * Opens streams, sends changes to all of them, or closes them. `filter` is the query of a stream in Changewell.
 * `resume` is `deliver` after a restart of etcd.
 */
export type ReadersJob =
  { operation: 'connect', readers: number, callers: number, filter: string } |
  { operation: 'deliver' | 'resume', changes: number } |
  { operation: 'disconnect' }

/** The load client in Go, which runs in its own process and does one job at a time. */
export class GoClient {
  readonly #child: ChildProcess
  readonly #results: AsyncIterator<string>

  /**
   * @param value JSON text to write
   * @param certificateFolder enables mutual TLS with the files of `makeCertificates`
   */
  constructor (program: string, changewellPort: number, etcdPort: number, value: string, certificateFolder?: string) {
    const args = [String(changewellPort), String(etcdPort), value]
    if (certificateFolder !== undefined) args.push(certificateFolder)
    this.#child = startChild(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#results = createInterface({ input: this.#child.stdout! })[Symbol.asyncIterator]()
  }

  kill (signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** @throws Error when a request fails; the program has then printed the reason */
  async load (job: GoJob | (ReadersJob & Pick<GoJob, 'server'>)): Promise<LoadResult> {
    this.#child.stdin!.write(JSON.stringify(job))
    const { done, value } = await this.#results.next()
    if (done === true) throw new Error('the Go client exited')
    return JSON.parse(value) as LoadResult
  }
}
