import { execFile } from 'node:child_process'
import { devNull } from 'node:os'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { Client } from '../../clients/node/src/client.ts'
import { run, start, type CommandResult, type RunningCommand } from '../app/command.ts'
import { tempDir } from '../support/temp-dir.ts'
import type { Access, ControlledNamespace } from './controlled-namespace.ts'
import { waitFor } from './suite/wait-for.ts'

export type Controller = RunningCommand & Access

export type KeptController = Access & Pick<RunningCommand, 'output'>

export type Values = Record<string, string>

/** A namespace and a tenant of the same name. Each ConfigMap follows the collection of its name. */
export class Setup {
  readonly namespace: ControlledNamespace
  readonly client: Client
  readonly #t: Test
  readonly #url: string

  private constructor (t: Test, namespace: ControlledNamespace, url: string) {
    this.#t = t
    this.namespace = namespace
    this.#url = url
    this.client = new Client({ url, tenant: namespace.name })
  }

  static async create (t: Test, namespace: ControlledNamespace, url: string): Promise<Setup> {
    const setup = new Setup(t, namespace, url)
    await setup.#post('/tenants', { name: namespace.name })
    return setup
  }

  async startController (args: string[] = [], access?: Access): Promise<Controller> {
    access ??= await this.namespace.access(this.#t, 'pod')
    const command = start(this.#t, ['controller', ...args], { CHANGEWELL_URL: this.#url, ...access.env })
    this.#t.teardown(() => { if (!this.#t.passing()) process.stderr.write(command.output.stderr) })
    return { ...access, ...command }
  }

  /** Like a kubelet, starts the controller again if it loses its Lease, as on a busy machine. */
  async keepController (args: string[] = [], access?: Access): Promise<KeptController> {
    const kept = { ...access ?? await this.namespace.access(this.#t), output: { stdout: '', stderr: '' } }
    const keep = async (): Promise<void> => {
      const { child, ended } = await this.startController([...args, '--instance', 'only'], kept)
      child.stderr!.on('data', (text: string) => { kept.output.stderr += text })
      void ended.then(({ code, stderr }) => code === 1 && stderr.includes('lost the Lease') ? keep() : undefined)
    }
    await keep()
    return kept
  }

  changewell (...args: string[]): Promise<CommandResult> {
    return run(this.#t, args, { CHANGEWELL_URL: this.#url })
  }

  async kubectl (args: string[], input?: object): Promise<void> {
    const { server: { port, adminToken, certificate }, name } = this.namespace
    const running = promisify(execFile)('kubectl', [
      `--server=https://127.0.0.1:${port}`, `--token=${adminToken}`, `--certificate-authority=${certificate.certPath}`,
      `--namespace=${name}`, ...args,
    ], { env: { PATH: process.env.PATH, HOME: tempDir(this.#t), KUBECONFIG: devNull } })
    running.child.stdin!.end(JSON.stringify(input))
    await running
  }

  /** Creates a collection, and returns the annotations that name it. */
  async collection (name: string, values: Values): Promise<Values> {
    await this.#post(`/tenants/${this.namespace.name}/collections`, { name })
    for (const [key, value] of Object.entries(values)) await this.client.put(name, key, value)
    return { 'changewell.io/collection': `${this.namespace.name}/${name}` }
  }

  /** Creates a collection and a ConfigMap with these values, and waits until the controller manages it. */
  async manage (name: string, data: Values): Promise<void> {
    const annotations = await this.collection(name, data)
    await this.namespace.create('configmaps', { metadata: { name, annotations }, data })
    await this.managed(name)
  }

  managed (name: string): Promise<void> {
    return waitFor(async () => (
      'changewell.io/hash' in (await this.namespace.get(`configmaps/${name}`)).metadata.annotations), `the hash of ${name}`)
  }

  async dataOf (name: string, resource = 'configmaps'): Promise<Values> {
    return (await this.namespace.get(`${resource}/${name}`)).data ?? {}
  }

  /** Writes a key, and waits until the ConfigMap has it. */
  async deliver (name: string, key: string, value: string): Promise<void> {
    await this.client.put(name, key, value)
    await this.arrival(name, key, value)
  }

  arrival (name: string, key: string, value: string | undefined): Promise<void> {
    return waitFor(async () => new Map(Object.entries(await this.dataOf(name))).get(key) === value, `${key} in ${name}`)
  }

  /** Waits for an event about the object of this name. */
  event (name: string, pattern: RegExp): Promise<void> {
    const isWanted = ({ involvedObject, message }: any): boolean => (
      involvedObject.name === name && pattern.test(message))
    return waitFor(async () => (await this.namespace.get('events')).items.some(isWanted), `the event ${pattern} of ${name}`)
  }

  /** Waits until the workload of this name has a report that passes the check. */
  report (name: string, check: (report: any) => boolean): Promise<void> {
    return waitFor(async () => {
      const { consumers } = await this.get(`/tenants/${this.namespace.name}/consumers`)
      return consumers.some((each: any) => each.spare !== true && each.name === name && check(each))
    }, `a report of ${name}`)
  }

  /** Waits until the controller has seen all earlier changes of ConfigMaps, and has acted on them. */
  async settle (): Promise<void> {
    for (let round = 0; round < 2; round++) await this.manage(`probe-${probes++}`, { A: '1' })
  }

  /** Reads from the API of Changewell. */
  async get (path: string): Promise<any> {
    return await (await fetch(this.#url + path)).json()
  }

  async #post (path: string, body: object): Promise<void> {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(this.#url + path, { method: 'POST', headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(await response.text())
  }
}

let probes = 0

export function logged ({ output }: KeptController, pattern: RegExp): Promise<void> {
  return waitFor(async () => pattern.test(output.stderr), `the line ${pattern}`)
}
