import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Cluster } from '../../support/cluster/cluster.ts'
import { matches } from '../../support/matches.ts'
import { startNodeProcess } from '../../support/node-process.ts'
import { startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { run } from '../command.ts'

// These tests mostly wait for time limits.
t.jobs = 5

/** Starts a server in place of a node, and returns its URL. */
async function listen (t: Test, server: Server): Promise<string> {
  t.teardown(() => { server.close().closeAllConnections() })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('fails if the only node is frozen, and otherwise uses the next node', async (t) => {
  const [{ url, child }, other] = await Promise.all([startNodeProcess(t), startNodeWithCollection(t)])
  const directory = tempDir(t)
  child.kill('SIGSTOP')
  const [get, backup, write, movedPut] = await Promise.all([
    run(t, ['get', 'acme/settings', 'k', '--url', url]),
    run(t, ['backup', join(directory, 'file'), '--url', url]),
    run(t, ['tenants', 'create', 'other', '--url', url]),
    run(t, ['put', 'acme/settings', 'k', '1', '--url', `${url},${other.url}`]),
  ])
  matches(t, [get, backup], Array(2).fill({ code: 1, stdout: '', stderr: /has not sent any data for too long\)\. Set --url to a running node\.\n$/ }))
  t.strictSame(readdirSync(directory), [])
  matches(t, write, { code: 1, stderr: /has stopped responding\. It may still apply the write\./ })
  t.strictSame(movedPut, { code: 0, stdout: 'revision 3\n', stderr: '' })
})

t.test('fails if the node freezes during a response', async (t) => {
  // Only the first request gets a response, and this response never ends.
  const server = createServer().once('request', (_, response) => { response.write('{') })
  const url = await listen(t, server)
  matches(t, await run(t, ['get', 'acme/settings', 'k', '--url', url]), { code: 1, stdout: '', stderr: /was lost during the response/ })
})

t.test('waits for a silent request while the node answers liveness checks', async (t) => {
  const parts = ['{"data":', '12345678901234567890}']
  const server = createServer().once('request', (_, waiting) => {
    // Each liveness check releases one part of the response.
    server.on('request', (_, check) => {
      check.end()
      waiting.write(parts.shift())
      if (parts.length === 0) waiting.end()
    })
  })
  const url = await listen(t, server)
  t.strictSame(await run(t, ['get', 'acme/settings', 'k', '--url', url]), { code: 0, stdout: '12345678901234567890\n', stderr: '' })
})

t.test('uses the next node if the first one is cut off from the leader', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  await leader.write('POST', '/tenants', { name: 't' })
  await leader.write('POST', '/tenants/t/collections', { name: 'c' })
  await leader.set('k', 1)
  const [isolated, follower] = await cluster.followers()
  cluster.isolate(isolated!)
  const settings = { CHANGEWELL_URL: [isolated!.url, follower!.url, leader.url].join() }
  const file = join(tempDir(t), 'file')
  const [get, backup, alone] = await Promise.all([
    run(t, ['get', 't/c', 'k'], settings),
    run(t, ['backup', file], settings),
    run(t, ['get', 't/c', 'k', '--url', isolated!.url]),
  ])
  t.strictSame(get, { code: 0, stdout: '1\n', stderr: '' })
  matches(t, backup, { code: 0, stdout: /^Saved 3 changes/, stderr: '' })
  matches(t, alone, { code: 1, stderr: /No leader is available/ })
  t.strictSame(await run(t, ['put', 't/c', 'k', '2'], settings), { code: 0, stdout: 'revision 4\n', stderr: '' })
  const status = await run(t, ['status', '--json'], settings)
  t.strictSame([status.code, JSON.parse(status.stdout).leader], [1, (await cluster.leader()).id], 'status asks the majority')
})

t.test('does not repeat a write that the first node may have applied', async (t) => {
  const other = await startNodeWithCollection(t)
  const timeout = { type: '/documentation/errors#WRITE_TIMEOUT', code: 'WRITE_TIMEOUT', status: 504, detail: 'Not confirmed.' }
  const failures: [RequestListener, RegExp][] = [
    [(request) => request.destroy(), /closed the connection\. It may still apply the write/],
    [(_, response) => response.writeHead(502).end(), /returned status 502/],
    [(_, response) => response.writeHead(504, { 'content-type': 'application/problem+json' }).end(JSON.stringify(timeout)), /Not confirmed/],
  ]
  for (const [listener, stderr] of failures) {
    const server = createServer((request, response) => request.url === '/readyz' ? response.end() : listener(request, response))
    const settings = { CHANGEWELL_URL: `${await listen(t, server)},${other.url}` }
    matches(t, await run(t, ['tenants', 'create', 'other'], settings), { code: 1, stderr })
    t.strictSame(await run(t, ['collections', 'acme'], settings), { code: 0, stdout: 'settings\n', stderr: '' }, 'repeats a read')
  }
  t.equal(other.app.database.revision, 2)
})
