import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumerList } from '../../../model/consumer.ts'
import { startChild } from '../../children.ts'
import { Instance } from './instance.ts'

/** The shared collection that all services inherit. */
export const defaults = 'shop/production/env'

export interface SiteOptions {
  /** The main file of the command line. */
  program: string
  /** The path of service.js. */
  service: string
  /** The URL of a new node. */
  url: string
  /** An empty folder. */
  folder: string
}

const waitMsMax = 180_000

/** Services in the layout of docs/start/many-services.md, and two people who can change them only together. */
export class Site {
  /** The instances of each service. */
  readonly services = new Map<string, Instance[]>()
  readonly #options: SiteOptions
  readonly #tokens = new Map<string, string>()

  constructor (options: SiteOptions) {
    this.#options = options
  }

  get instances (): Instance[] {
    return [...this.services.values()].flat()
  }

  /** @param sizes the number of instances of each service */
  async start (sizes: Record<string, number>, timeZone: string): Promise<void> {
    this.#tokens.set('admin', await this.run('admin', 'auth enable'))
    for (const line of [
      'tenants create shop',
      'tenants create shop/production',
      `collections create ${defaults}`,
      `collections share ${defaults}`,
      `put ${defaults} TIME_ZONE --text ${timeZone}`,
    ]) await this.run('admin', line)
    await this.#createToken('ann', '--read shop --propose shop')
    await this.#createToken('bob', '--read shop --approve shop')
    for (const [name, size] of Object.entries(sizes)) await this.#startService(name, size)
    await this.untilAllRun(timeZone)
  }

  async storedValue (): Promise<string> {
    return JSON.parse(await this.run('ann', `get ${defaults} TIME_ZONE`)) as string
  }

  /**
   * Runs a command, and returns its standard output.
   *
   * @param caller the name of a token
   * @param line the arguments, with spaces between them
   * @throws Error if the command has another exit code
   */
  async run (caller: string, line: string, expectedCode = 0): Promise<string> {
    const child = this.#spawn(caller, line.split(' '))
    const [output, errors, [code]] = await Promise.all([text(child.stdout!), text(child.stderr!), once(child, 'close')])
    if (code !== expectedCode) throw new Error(`changewell ${line} exited with ${code}:\n${errors}`)
    return output.trim()
  }

  /** Waits until all instances serve a value, and the node lists them in the given state. */
  async untilAllRun (value: string, state: 'current' | 'rejected' = 'current'): Promise<void> {
    const deadline = performance.now() + waitMsMax
    const headers = { authorization: `Bearer ${this.#tokens.get('ann')}` }
    for (;;) {
      const response = await fetch(`${this.#options.url}/tenants/shop/consumers?descendants=true`, { headers })
      const { counts } = await response.json() as Partial<ConsumerList>
      const other = this.instances.find((instance) => !instance.runsWith(value))
      if (other === undefined && counts?.[state] === this.instances.length) return
      if (performance.now() > deadline) {
        throw new Error(`not all instances are ${state} with ${value}: ${JSON.stringify(counts)}\n${other?.log ?? ''}`)
      }
      await sleep(500)
    }
  }

  async stop (): Promise<void> {
    await Promise.all(this.instances.map((instance) => instance.stop()))
  }

  async #startService (name: string, size: number): Promise<void> {
    const { folder, service } = this.#options
    const tenant = `shop/production/${name}`
    await this.run('admin', `tenants create ${tenant}`)
    await this.#createToken(name, `--read ${tenant}`)
    this.services.set(name, Array.from({ length: size }, (_, at) => {
      const host = `${name}-${at + 1}`
      // All instances share this machine, so each needs its own name and copy.
      const options = ['--instance', host, '--cache', join(folder, host)]
      return new Instance(() => this.#spawn(name, ['run', `${tenant}/env`, ...options, '--', process.execPath, service]))
    }))
  }

  async #createToken (name: string, rights: string): Promise<void> {
    this.#tokens.set(name, await this.run('admin', `tokens create ${name} --expires 1d ${rights}`))
  }

  #spawn (caller: string, args: string[]): ChildProcess {
    const { program, url, folder } = this.#options
    const token = this.#tokens.get(caller)
    const env = { CHANGEWELL_URL: url, HOME: folder, ...token !== undefined && { CHANGEWELL_TOKEN: token } }
    return startChild(process.execPath, [program, ...args], { env })
  }
}
