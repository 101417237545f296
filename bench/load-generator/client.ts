import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { endChild, startNode } from '../children.ts'
import type { Target } from './connect.ts'
import type { LoadJob, LoadResult } from './load.ts'
import type { JobResult } from './process.ts'

/** The load client, which runs in its own process and does one job at a time. */
export class Client {
  readonly #child: ChildProcess

  constructor () {
    this.#child = startNode([fileURLToPath(new URL('./process.ts', import.meta.url))])
  }

  load (job: LoadJob): Promise<LoadResult> {
    return this.#run(job)
  }

  /** Sends each request once. */
  async send ({ port, ca }: Target, requests: Buffer[]): Promise<void> {
    const target = ca === undefined ? { port } : { port, ca }
    await this.#run({ ...target, requests, connections: 64, warmupSeconds: 0, seconds: Infinity, once: true })
  }

  async close (): Promise<void> {
    await endChild(this.#child)
  }

  async #run (job: LoadJob): Promise<LoadResult> {
    this.#child.send(job)
    const controller = new AbortController()
    const { signal } = controller
    const exited = once(this.#child, 'exit', { signal }).then(() => { throw new Error('the load client exited') })
    exited.catch(() => {})
    try {
      const [message] = await Promise.race([once(this.#child, 'message', { signal }), exited]) as [JobResult]
      if ('error' in message) throw new Error(message.error)
      return message.result
    } finally {
      controller.abort()
    }
  }
}
