import { rejects } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewell, startChangewellCluster } from '../servers/changewell.ts'
import { Caller } from './caller.ts'
import { CountedNode, counters, countingArgs, probeArgs, type Costs, type Counts } from './counted-node.ts'
import { operations, type Operation, type Setup, type Steps } from './operations.ts'

/** The counts for one run, by the name of the operation. */
export type Figures = Record<string, Costs>

/** Each figure is the minimum of these windows, because the first ones also compile code and fill caches. */
const windows = 5
const timeoutSeconds = 120

/** A busy computer must not cause the log of a slow write, or outlast the trust in the tokens. */
const env = { CHANGEWELL_SLOW_WRITE_MS: '3600000', CHANGEWELL_AUTH_STALE_SECONDS: '3600' }

/**
 * Starts one node or three nodes of a build, and counts the work of these operations.
 *
 * @param folder prefix of the data directories
 */
export async function count (dist: string, folder: string, size: 1 | 3, names: string[]): Promise<Figures> {
  const server = size === 1
    ? await startChangewell({ dist, dataDir: `${folder}-1`, nodeArgs: countingArgs, env })
    : await startChangewellCluster({ dist, folder, nodeArgs: (n) => n === 1 ? countingArgs : probeArgs, env })
  const { port, pids } = server
  const nodes = pids.map((pid, at) => new CountedNode(pid, `${folder}-${at + 1}`))
  const ended = Promise.race(nodes.map((node) => node.ended))
  if (size === 3) await keepLeader(server)
  const admin = JSON.parse(await sendRequest(server, 'POST', '/auth/enable', {})) as { secret: string }
  const token = await createToken(new Caller(port, admin.secret))
  await renewTrust(new Caller(port, 'cw_unknown'))
  for (const node of nodes) await node.command('stopTimers')
  const figures: Figures = {}
  for (const name of names) {
    const failure = Promise.race([ended, timeout()]).then((cause) => { throw new Error(`cannot count ${name}: ${cause}`) })
    const setup = { nodes, port, caller: new Caller(port, token) }
    figures[name] = await Promise.race([countOperation(operations[name]!, setup), failure])
  }
  return figures
}

/** On a busy computer, another node can have won an election since the start. */
async function keepLeader (server: BenchServer): Promise<void> {
  await sendRequest(server, 'PUT', '/cluster/settings', { electionMs: 600_000 })
  const view = JSON.parse(await sendRequest(server, 'GET', '/cluster')) as { members: Array<{ id: string, apiAddress: string }> }
  const { id } = view.members.find(({ apiAddress }) => apiAddress.endsWith(`:${server.port}`))!
  await sendRequest(server, 'PUT', '/cluster/leader', { id })
}

/** A program has rights for its own tenant only. */
async function createToken (admin: Caller): Promise<string> {
  const rights = JSON.stringify({ name: 'checkout', read: ['bench'], write: ['bench'], expiresSeconds: 86_400 })
  const { secret } = await admin.send<{ secret: string }>('POST', '/tokens', rights)
  admin.close()
  return secret
}

/**
 * A node confirms its copy of the tokens once a second, and after an unknown token. Before the first confirmation, each
 * request has more work.
 */
async function renewTrust (unknown: Caller): Promise<void> {
  await rejects(unknown.send('GET', '/tenants'), /status 401/)
  unknown.close()
}

function timeout (): Promise<string> {
  const cause = `no result within ${timeoutSeconds} seconds. If the node waits for a timer, adapt bench/budget/timers.js.`
  return sleep(timeoutSeconds * 1000, cause, { ref: false })
}

/** Each run starts on an idle node without timers, so the speed of the computer cannot change what the node does. */
async function countOperation ({ runs, open }: Operation, setup: Setup): Promise<Costs> {
  const { nodes, caller } = setup
  const node = nodes[0]!
  const steps = await open(setup)
  const samples: Counts[] = []
  while (samples.length < windows) {
    await steps.prepare?.()
    await node.command('flush')
    const sample = await node.count(async () => {
      for (let at = 0; at < runs; at++) {
        await steps.run(at)
        await node.idle()
      }
      await node.command('flush')
      for (const each of nodes.toReversed()) await each.idle()
    })
    if (sample !== null) samples.push(sample)
  }
  const retained = await measureRetained(node, steps)
  steps.close?.()
  caller.close()
  const perRun = counters.map((counter) => {
    const total = Math.min(...samples.map((sample) => sample[counter]))
    return [counter, Number((total / runs).toPrecision(4))]
  })
  return { ...Object.fromEntries(perRun) as Counts, retained }
}

const retainedRuns = 20

/** Returns the median of the windows, because slabs and tables grow in rare, large steps. */
async function measureRetained (node: CountedNode, steps: Steps): Promise<number> {
  const growths: number[] = []
  let before = await node.command('reachableBytes') as number
  while (growths.length < windows) {
    await steps.prepare?.()
    for (let at = 0; at < retainedRuns; at++) {
      await steps.run(at)
      await node.command('useUpPool')
    }
    await node.command('flush')
    const after = await node.command('reachableBytes') as number
    growths.push(after - before)
    before = after
  }
  return Math.max(0, Math.round(growths.sort((a, b) => a - b)[windows >> 1]! / retainedRuns))
}
