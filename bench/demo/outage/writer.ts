import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../../clients/node/src/index.ts'
import type { Source } from '../record.ts'

/** Changes records continuously. */
export class Writer {
  readonly #client: Client
  readonly #source: Source
  #isStopped = true
  #writing: Promise<void> = Promise.resolve()
  #writes = 0
  /** Revision of the last write. */
  revision = 0

  constructor (url: string[], source: Source) {
    this.#client = new Client({ url, tenant: source.tenant })
    this.#source = source
  }

  start (): void {
    this.#isStopped = false
    this.#writing = this.#write()
  }

  /** Returns the number of writes since the start. */
  async stop (): Promise<number> {
    this.#isStopped = true
    await this.#writing
    const writes = this.#writes
    this.#writes = 0
    return writes
  }

  async #write (): Promise<void> {
    const { records } = this.#source
    while (!this.#isStopped) {
      const { collection, key, data } = records[this.revision * 7919 % records.length]!
      const value = { ...JSON.parse(data) as object, changedBy: 'ann@example.com', version: this.revision }
      const { revision } = await this.#client.put(collection, key, value)
      this.revision = revision
      this.#writes++
      await sleep(10)
    }
  }
}
