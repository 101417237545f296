import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { startNode } from '../../app/start-node.ts'
import { start } from '../app/command.ts'
import { envOf, example } from '../extensions/support.ts'
import { program } from '../support/build.ts'
import { containing, matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

test('joins with the documented list of addresses, and creates no cluster', async (t) => {
  let list: unknown = []
  let lookups = 0
  const inventory = createServer((_request, response) => {
    lookups++
    response.end(JSON.stringify(list))
  }).listen(0, '127.0.0.1')
  t.teardown(() => inventory.close())
  await once(inventory, 'listening')
  const env = envOf(t, {
    CHANGEWELL_DISCOVERY: await example(t, 'inventory.mjs'),
    CHANGEWELL_DISCOVERY_OPTIONS: JSON.stringify({ url: `http://127.0.0.1:${(inventory.address() as AddressInfo).port}` }),
  })
  const first = await startNode({ env: envOf(t) })
  t.teardown(first.close)
  let second = await startNode({ env })
  t.teardown(() => second.close())
  const clusterOf = async ({ url }: { url: string }) => (await (await fetch(`${url}/cluster`)).json() as any).clusterId
  await waitFor(() => lookups >= 3, 'a repeated lookup')
  t.equal(await clusterOf(second), null)

  list = { nodes: [] }
  await waitFor(async () => (await (await fetch(`${second.url}/readyz`)).text()).includes('expected a list of host:port'), 'the reason')
  list = ['', 'not an address', first.peerAddress]
  await second.ready()
  t.equal(await clusterOf(second), await clusterOf(first))

  list = null
  await second.close()
  second = await startNode({ env })
  await t.resolves(second.ready(), 'restarts while the list fails')
})

test('finds a package in the working directory, and names the members that it lacks', async (t) => {
  const cwd = tempDir(t)
  mkdirSync(join(cwd, 'node_modules/inventory'), { recursive: true })
  writeFileSync(join(cwd, 'node_modules/inventory/index.js'), 'module.exports = () => ({ name: "a", claim () {}, candidates () {}, watch () {} })')
  const { ended } = start(t, ['serve'], envOf(t, { CHANGEWELL_DISCOVERY: 'inventory' }), { program: [process.execPath, program()], cwd })
  matches(t, await ended, { code: 1, stderr: containing('lacks decidesAlone (true or false), resolve(), publish(), advertise(), close().') })
})
