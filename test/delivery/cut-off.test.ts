import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { FaultProxy, hangUp } from '../../clients/contract/fault-proxy.ts'
import type { Upgrades } from '../../clients/contract/upgrades.ts'
import type { Consumer, ConsumerReport } from '../../model/consumer.ts'
import { start, type RunningCommand } from '../app/command.ts'
import { previousBuild } from '../prepare/releases.ts'
import { freePort } from '../support/free-port.ts'
import { containing, matches } from '../support/matches.ts'
import { spawnNode } from '../support/node-process.ts'
import { programIn } from '../support/release.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

// The tests mostly wait.
t.jobs = 8

/** The advertised addresses lead nowhere, so that a host cannot bypass its firewall. */
async function startHiddenNode (options = {}): Promise<string> {
  const advertised = `127.0.0.1:${await freePort()},127.0.0.1:${await freePort()}`
  return await spawnNode(t, { CHANGEWELL_DATA_DIR: tempDir(t), CHANGEWELL_ADVERTISE: advertised }, options).listening
}

const current = await startHiddenNode()
const skip = previousBuild.missing
const previous = skip ? '' : await startHiddenNode({ program: programIn(previousBuild.folder) })

const isOpen = '! grep -q bad "$HOME/active"'
const probe = ['--ready-exec', isOpen, '--ready-timeout', '3s']
const load = 'cp "$HOME/rules.json" "$HOME/active"'
let tenants = 0

/** A host that reaches no node while its file `active` has a bad rule. */
class Host {
  readonly tenant = `tenant-${++tenants}`
  readonly folder: string
  readonly proxy: FaultProxy
  /** The reports on WebSockets. */
  readonly reports: ConsumerReport[] = []
  readonly #t: Test

  private constructor (t: Test, proxy: FaultProxy) {
    this.#t = t
    this.folder = tempDir(t)
    this.proxy = proxy
    proxy.seesReports = true
    proxy.fault = (exchange) => this.has('bad') ? hangUp(exchange) : proxy.forward(exchange)
    proxy.onReport = (report, link) => {
      if (this.has('bad')) return
      this.reports.push(report)
      link.forward(report)
    }
  }

  static async create (t: Test, url = current, upgrades: Upgrades = 'pass'): Promise<Host> {
    const host = new Host(t, await FaultProxy.open(t, url, upgrades))
    await host.api('/tenants', { name: host.tenant })
    await host.api(`/tenants/${host.tenant}/collections`, { name: 'env' })
    await host.write('old')
    return host
  }

  async api (path: string, body?: object): Promise<any> {
    const post = body && { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(this.proxy.target + path, post)
    if (!response.ok) throw new Error(await response.text())
    return await response.json()
  }

  write (data: string, stages?: object[]): Promise<{ id: number }> {
    return this.api('/imports', { changes: [{ tenant: this.tenant, collection: 'env', key: 'MODE', data }], stages })
  }

  has (rule: string): boolean {
    const path = join(this.folder, 'active')
    return existsSync(path) && readFileSync(path, 'utf8').includes(rule)
  }

  start (command: string, words: string[]): RunningCommand {
    return start(this.#t, [command, `${this.tenant}/env`, ...words], { CHANGEWELL_URL: this.proxy.url, HOME: this.folder })
  }

  sync (...words: string[]): RunningCommand {
    return this.start('sync', [join(this.folder, 'rules.json'), ...words])
  }

  async confirmed (): Promise<Consumer> {
    let found: Consumer | undefined
    await waitFor(async () => {
      [found] = (await this.api(`/tenants/${this.tenant}/consumers`)).consumers
      return found?.state === 'current'
    }, 'a confirmation', 60)
    return found!
  }

  /** Returns the id of the rollout. */
  async cutOff (): Promise<number> {
    await this.confirmed()
    const { id } = await this.write('bad', [{ ring: '5%', seconds: 3600 }])
    await waitFor(() => this.has('bad'), 'the trial', 60)
    this.proxy.disconnect()
    return id
  }

  restored (): Promise<void> {
    return waitFor(() => this.has('old'), 'the committed rule', 60)
  }

  async rejection (): Promise<ConsumerReport> {
    const find = () => this.reports.find(({ rejected }) => rejected !== undefined)
    await waitFor(() => find() !== undefined, 'a rejection', 60)
    return find()!
  }
}

const commands = {
  sync: (host: Host) => host.sync('--exec', load, ...probe),
  run: (host: Host) => host.start('run', [...probe, '--', 'sh', '-c', 'echo "$MODE" > "$HOME/active"; exec sleep 600']),
}

for (const [name, startOn] of Object.entries(commands)) {
  t.test(`${name} leaves a trial that cuts its host off, and rejects it`, async (t) => {
    const host = await Host.create(t)
    const command = startOn(host)
    const id = await host.cutOff()
    await host.restored()
    const report = await host.rejection()
    matches(t, report, { keepsSealed: ['env'], readiness: { state: 'ready' }, rejected: { trial: containing(`${id}.`), cutOff: true } })
    t.equal(report.trial, undefined)
    t.match(command.output.stderr, 'It returns to the committed values.')
  })
}

for (const [name, end] of Object.entries({ fails: 'exit 3', hangs: 'sleep 600' })) {
  t.test(`sync leaves a trial with which --exec ${name} while no node responds`, async (t) => {
    const host = await Host.create(t)
    host.sync('--exec', `${load}; ${isOpen} || ${end}`, '--timeout', '12s')
    const id = await host.cutOff()
    await host.restored()
    matches(t, await host.rejection(), { rejected: { trial: containing(`${id}.`), reason: containing('--exec failed') } })
  })
}

t.test('sync restores the committed files if it starts again while no node responds', async (t) => {
  const host = await Host.create(t)
  const command = host.sync('--exec', load)
  await host.cutOff()
  command.child.kill('SIGKILL')
  await command.ended
  host.proxy.fault = hangUp
  host.sync('--exec', load)
  await t.resolves(host.restored())
})

for (const [transport, upgrades] of [['on a WebSocket', 'pass'], ['in requests', 'drop']] as const) {
  t.test(`sync reports its readiness and its rejection to 0.5.0 ${transport}`, { skip }, async (t) => {
    const host = await Host.create(t, previous, upgrades)
    commands.sync(host)
    matches(t, await host.confirmed(), { readiness: { state: 'ready' } })
    const path = `/rollouts/${await host.cutOff()}`
    await host.restored()
    await waitFor(async () => (await host.api(path)).state === 'aborted', 'the abort', 60)
    t.match((await host.api(path)).reason, 'It has recovered without the trial')
  })
}
