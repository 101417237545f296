/* A program that embeds a cluster with mutual TLS. Its argument is the JSON of the `env` of each node. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { json } from 'node:stream/consumers'
import { startNode } from 'changewell/server'

const envs = JSON.parse(process.argv[2])
const [cert, key, ca] = ['TLS_CERT', 'TLS_KEY', 'CLIENT_CA'].map((name) => readFileSync(envs[0][`CHANGEWELL_${name}`]))

async function call ({ url }, method, path, body, credentials = { cert, key }) {
  const options = { ...credentials, ca, method, agent: false, headers: { 'content-type': 'application/json' } }
  const [response] = await once(request(url + path, options).end(JSON.stringify(body)), 'response')
  assert.ok(response.statusCode < 300, `${path}: ${response.statusCode}`)
  return json(response)
}

async function follower ({ changewell }) {
  changewell.whileLeader(async (signal) => {
    for await (const { key } of changewell.changes({ since: 0, signal })) if (key === 'LIMIT') events.emit('change')
  })
}

const globals = () => [Object.keys(globalThis), process.eventNames().map((name) => [name, process.listenerCount(name)])]
const events = new EventEmitter()
const followed = once(events, 'change')
const before = globals()

const nodes = []
for (const env of envs) {
  nodes.push(await startNode({ env: { ...env, CHANGEWELL_JOIN: nodes[0]?.peerAddress }, plugins: [follower] }))
}
await Promise.all(nodes.map((node) => node.ready()))
await call(nodes[0], 'POST', '/tenants', { name: 'shop' })
await call(nodes[0], 'POST', '/tenants/shop/collections', { name: 'env' })
// The check of a schema starts a worker thread.
await call(nodes[0], 'PUT', '/tenants/shop/collections/env/schemas/LIMIT', { schema: { type: 'integer' } })
await call(nodes[1], 'PUT', '/tenants/shop/collections/env/keys/LIMIT', { data: 5 })
await followed
await assert.rejects(call(nodes[2], 'GET', '/tenants', undefined, {}))
const { data } = await call(nodes[2], 'GET', '/tenants/shop/collections/env/keys/LIMIT')
const { members } = await call(nodes[2], 'GET', '/cluster')
assert.deepEqual(globals(), before)
await Promise.all(nodes.map((node) => node.close()))
const timers = process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length
process.stdout.write(JSON.stringify({ data, members: members.length, timers }))
