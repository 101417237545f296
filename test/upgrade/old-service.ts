import type { Test } from 'tap'
import { start, type RunningCommand } from '../app/command.ts'
import type { Cluster } from '../support/cluster/cluster.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { send } from './features-in-use.ts'

/** Prints its value at each start, fails with a bad one, and ends with its parent. */
const script = 'echo "$MODE"; case $MODE in bad*) exit 1; esac; while kill -0 $PPID; do sleep 1; done'

export interface OldService {
  /** Returns the values with which each instance has started its program, such as "old new". */
  starts: () => string[]
  /** Waits until all instances are current, starts a rollout of the value, and returns its path. */
  rollOut: (value: string, stages: object[]) => Promise<string>
  stored: () => Promise<unknown>
}

interface Options {
  /** The program of an earlier release. */
  old: string
  tenant: string
  count: number
}

/** Creates a tenant with the value "old", and starts instances under the `run` of an earlier release. */
export async function startOldService (t: Test, cluster: Cluster, options: Options): Promise<OldService> {
  const { old, tenant, count } = options
  const node = cluster.nodes[0]!
  const place = { tenant, collection: 'env' }
  const put = (data: string): object => ({ ...place, key: 'MODE', data })
  const changes = [{ type: 'tenant-create', tenant }, { type: 'collection-create', ...place }, put('old')]
  await send(node, 'POST', '/imports', { changes })

  const settings = { CHANGEWELL_URL: cluster.nodes.map(({ url }) => url).join() }
  const program: [string, string] = [process.execPath, old]
  const instances = Array.from({ length: count }, (_, index): RunningCommand => {
    const args = ['run', `${tenant}/env`, '--instance', `web-${index}`, '--restart', '--cache', '.']
    return start(t, [...args, '--', 'sh', '-c', script], settings, { program, cwd: tempDir(t) })
  })
  const waitForInstances = (): Promise<void> => waitFor(async () => {
    const ended = instances.find(({ child }) => child.exitCode !== null)
    if (ended !== undefined) throw new Error(`run has exited: ${ended.output.stderr}`)
    const { counts } = (await send(node, 'GET', `/tenants/${tenant}/consumers`)).body as { counts: { current: number } }
    return counts.current === count
  }, `${count} current instances of ${tenant}`, 180)
  await waitForInstances()

  return {
    starts: () => instances.map(({ output }) => output.stdout.trim().replaceAll('\n', ' ')),
    async rollOut (value, stages) {
      await waitForInstances()
      return `/rollouts/${(await send(node, 'POST', '/imports', { changes: [put(value)], stages })).body.id}`
    },
    stored: async () => (await send(node, 'GET', `/tenants/${tenant}/collections/env/keys/MODE`)).body.data,
  }
}
