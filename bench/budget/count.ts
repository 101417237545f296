import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { sendRequest } from '../servers/bench-server.ts'
import { startChangewell, startChangewellCluster } from '../servers/changewell.ts'
import { withDataFolder } from '../suites/setup.ts'
import { Caller } from './caller.ts'
import { CountedNode, counters, countingArgs, probeArgs, type Counts } from './counted-node.ts'
import { operations, type Operation, type Setup } from './operations.ts'

/** The counts for one run, by the name of the operation. */
export type Figures = Record<string, Counts>

/** Each figure is the minimum of these windows, because the first ones also compile code and fill caches. */
const windows = 5
const timeoutSeconds = 120

/** Starts one node or three nodes of a build, and counts the work of these operations. */
export async function count (dist: string, size: 1 | 3, names: string[]): Promise<Figures> {
  return await withDataFolder(async (parent) => {
    const folder = join(parent, 'node')
    // A busy computer must not cause the log of a slow write, or a disk timeout.
    const env = { CHANGEWELL_SLOW_WRITE_MS: '3600000', CHANGEWELL_DISK_SECONDS: '3600' }
    const server = size === 1
      ? await startChangewell({ dist, dataDir: `${folder}-1`, nodeArgs: countingArgs, env })
      : await startChangewellCluster({ dist, folder, nodeArgs: (n) => n === 1 ? countingArgs : probeArgs, env })
    const { port, pids } = server
    const nodes = pids.map((pid, at) => new CountedNode(pid, `${folder}-${at + 1}`))
    try {
      const admin = JSON.parse(await sendRequest(server, 'POST', '/auth/enable', {})) as { secret: string }
      const token = await createToken(new Caller(port, admin.secret))
      const figures: Figures = {}
      for (const name of names) {
        const setup = { nodes, port, caller: new Caller(port, token) }
        figures[name] = await Promise.race([countOperation(operations[name]!, setup), timeoutOf(name)])
      }
      return figures
    } finally {
      for (const node of nodes) node.close()
    }
  })
}

/** A program has rights for its own tenant only. */
async function createToken (admin: Caller): Promise<string> {
  const rights = JSON.stringify({ name: 'checkout', read: ['bench'], write: ['bench'], expiresSeconds: 86_400 })
  const { secret } = await admin.send<{ secret: string }>('POST', '/tokens', rights)
  admin.close()
  return secret
}

async function timeoutOf (name: string): Promise<never> {
  await sleep(timeoutSeconds * 1000, null, { ref: false })
  throw new Error(`${name} did not end within ${timeoutSeconds} seconds. If it waits for a timer, adapt bench/budget/probe.js.`)
}

/** Each run starts on an idle node without timers, so the speed of the computer cannot change what the node does. */
async function countOperation ({ runs, open }: Operation, setup: Setup): Promise<Counts> {
  const { nodes, caller } = setup
  const node = nodes[0]!
  const steps = await open(setup)
  for (const each of nodes) await each.command('pause')
  const samples: Counts[] = []
  for (let window = 0; window < windows; window++) {
    await steps.prepare?.()
    await node.command('flush')
    samples.push(await node.count(async () => {
      for (let at = 0; at < runs; at++) {
        await steps.run(at)
        await node.idle()
      }
      await node.command('flush')
      for (const each of nodes.toReversed()) await each.idle()
    }))
  }
  for (const each of nodes) await each.command('resume')
  steps.close?.()
  caller.close()
  const perRun = counters.map((counter) => {
    const total = Math.min(...samples.map((sample) => sample[counter]))
    return [counter, Number((total / runs).toPrecision(4))]
  })
  return Object.fromEntries(perRun) as Counts
}
