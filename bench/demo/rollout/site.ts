import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumerList } from '../../../model/consumer.ts'
import { startChild } from '../../children.ts'
import { Instance } from './instance.ts'

export const collection = 'shop/production/env'
export const rings = 'canary=5,early=25'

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

type Caller = 'admin' | 'ann' | 'bob' | 'web'

const waitMsMax = 180_000

/** A production tenant with two rings, its instances, and two people who can change it only together. */
export class Site {
  readonly instances: Instance[] = []
  readonly #options: SiteOptions
  readonly #tokens = new Map<Caller, string>()

  constructor (options: SiteOptions) {
    this.#options = options
  }

  async start (hosts: string[], timeZone: string): Promise<void> {
    this.#tokens.set('admin', await this.run('admin', 'auth enable'))
    for (const tenant of ['shop', 'shop/production', 'shop/production/canary --ring', 'shop/production/early --ring']) {
      await this.run('admin', `tenants create ${tenant}`)
    }
    await this.run('admin', `collections create ${collection}`)
    await this.run('admin', `put ${collection} TIME_ZONE "${timeZone}"`)
    for (const [name, rights] of [['ann', ' --propose shop'], ['bob', ' --approve shop'], ['web', '']] as const) {
      this.#tokens.set(name, await this.run('admin', `tokens create ${name} --expires 1d --read shop${rights}`))
    }
    const { folder, service } = this.#options
    for (const host of hosts) {
      const options = ['--rings', rings, '--name', 'web', '--instance', host, '--cache', join(folder, host)]
      this.instances.push(new Instance(() => this.#spawn('web', ['run', collection, ...options, '--', process.execPath, service])))
    }
    await this.untilAllRun(timeZone)
  }

  /**
   * Runs a command, and returns its standard output.
   *
   * @param line the arguments, with spaces between them
   * @throws Error if the command has another exit code
   */
  async run (caller: Caller, line: string, expectedCode = 0): Promise<string> {
    const child = this.#spawn(caller, line.split(' '))
    const [output, errors, [code]] = await Promise.all([text(child.stdout!), text(child.stderr!), once(child, 'close')])
    if (code !== expectedCode) throw new Error(`changewell ${line} exited with ${code}:\n${errors}`)
    return output.trim()
  }

  /** Waits until all instances serve a value, and the node lists them in the given state. */
  async untilAllRun (value: string, state: 'current' | 'rejected' = 'current'): Promise<void> {
    const deadline = performance.now() + waitMsMax
    const headers = { authorization: `Bearer ${this.#tokens.get('web')}` }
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

  #spawn (caller: Caller, args: string[]): ChildProcess {
    const { program, url, folder } = this.#options
    const token = this.#tokens.get(caller)
    const env = { CHANGEWELL_URL: url, HOME: folder, ...token !== undefined && { CHANGEWELL_TOKEN: token } }
    return startChild(process.execPath, [program, ...args], { env })
  }
}
