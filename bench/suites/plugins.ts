import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Client } from '../load-generator/client.ts'
import { requestBytes } from '../load-generator/request.ts'
import { cpuRow } from '../measure/cpu-row.ts'
import { underLoad } from '../measure/load-section.ts'
import { describeMachine } from '../measure/machine.ts'
import { fullSchedule, inRounds, quickSchedule } from '../measure/rounds.ts'
import { sendRequest, type BenchServer } from '../servers/bench-server.ts'
import { startChangewell } from '../servers/changewell.ts'
import { keys, value, withDataFolder, type SuiteOptions } from './setup.ts'

const connections = 64
const usedKeys = keys.slice(0, 1000)

/** The body of each plugin. Its hook or check does nothing, so the figures show only the cost in the node. */
const bodies = {
  none: null,
  'a route': "app.get('/hello', async () => 'hello')",
  'a write check': "app.changewell.addWriteCheck('empty', async () => {})",
  'an onRequest hook for all routes': "app.addHook('onRequest', async () => {})",
}

/** Measures what the parts of a plugin add to the cost of a request. */
export async function plugins ({ dist, quick, print }: SuiteOptions): Promise<void> {
  await withDataFolder(async (folder) => {
    const client = new Client()
    const nodes: Array<{ node: BenchServer, headers: Record<string, string> }> = []
    for (const [name, body] of Object.entries(bodies)) {
      const dataDir = resolve(folder, `node-${nodes.length}`)
      const env = body === null ? {} : { CHANGEWELL_PLUGINS: await writePlugin(`${dataDir}.mjs`, body) }
      const node = await startChangewell({ dist, dataDir, env }, name)
      await client.send(node, usedKeys.map((key) => node.put(key, value)))
      const { secret } = JSON.parse(await sendRequest(node, 'POST', '/auth/enable', {})) as { secret: string }
      nodes.push({ node, headers: { authorization: `Bearer ${secret}` } })
    }
    const schedule = quick ? quickSchedule : fullSchedule
    const rows: string[] = []
    for (const [method, parts] of Object.entries({ GET: {}, PUT: { body: JSON.stringify({ data: value }) } })) {
      const measurements = nodes.map(({ node, headers }) => underLoad(client, schedule, node, {
        connections,
        requests: usedKeys.map((key) => requestBytes(method, `/tenants/bench/collections/values/keys/${key}`, { ...parts, headers })),
      }))
      // Warm up the JIT compiler of the nodes.
      for (const { measure } of measurements) await measure()
      const samples = await inRounds(measurements, schedule.rounds)
      for (const [name, list] of samples) rows.push(cpuRow(`${method} | ${name}`, list, samples.get('none')!))
    }
    const page = [
      '# Plugins', '',
      `Measured with \`npm run bench -- plugins\`: single keys on one node, with a token, over ${connections} connections without TLS.`,
      'The hook and the check are empty. A hook for all routes switches off the fast path.', '',
      '| request | plugin | CPU µs per request, median | CPU relative to none, median (min to max) |',
      '| :-- | :-- | --: | --: |', ...rows, '',
      'Machine:', '', ...(await describeMachine(folder)).map((line) => `- ${line}`), '',
    ].join('\n')
    print(page)
    if (quick) return
    await writeFile('bench/results/plugins.md', page)
    print('written to bench/results/plugins.md')
  })
}

async function writePlugin (path: string, body: string): Promise<string> {
  await writeFile(path, `import fp from '${import.meta.resolve('fastify-plugin')}'\nexport default fp(async (app) => { ${body} })`)
  return path
}
