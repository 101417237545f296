/*
 * Import this module first. The test files that follow then run against nodes without features. The tests below prove
 * this for both kinds of nodes, in the same process.
 */
import { test, type Test } from 'tap'
import { spawnNode } from '../support/node-process.ts'
import { startNode } from '../support/node.ts'

process.env.TEST_ONLY_STORE = '1'

const routesOfFeatures = [
  '/tenants/acme/collections/settings/schemas', '/consumers', '/rollouts', '/tenants/acme/marks/git', '/v1/status/leader', '/',
]

async function checkRoutes (t: Test, url: string): Promise<void> {
  t.equal((await fetch(`${url}/changes`)).status, 200)
  for (const path of routesOfFeatures) t.match(await (await fetch(url + path)).text(), '"code":"ROUTE_NOT_FOUND"', path)
}

test('builds a node from the store alone', async (t) => {
  await checkRoutes(t, (await startNode(t)).url)
})

test('starts a process with the store alone', async (t) => {
  await checkRoutes(t, await spawnNode(t).listening)
})
