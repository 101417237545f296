import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { CommandResult } from '../app/command.ts'
import { program } from '../support/build.ts'
import type { ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { runProgram } from './steps.ts'

/* Sharing, schemas and promotions need cluster version 2. */

const config = '/tenants/env/collections/config'
const promotion = { from: 'env/staging', to: 'env/production' }

const requests = [
  ['PUT', `${config}/sharing`, undefined],
  ['PUT', `${config}/schemas/port?dryRun=true`, { schema: { type: 'integer' } }],
  ['PUT', `${config}/schemas/port`, { schema: { type: 'integer' } }],
  ['POST', '/promotions', { ...promotion, dryRun: true }],
  ['POST', '/promotions', promotion],
] as const

export async function createEnvironments (node: ClusterNode): Promise<void> {
  for (const name of ['env', 'env/staging', 'env/production']) await node.call('POST', '/tenants', { name })
  for (const [tenant, key] of [['env', 'timeout'], ['env%2Fstaging', 'port']]) {
    await node.call('POST', `/tenants/${tenant}/collections`, { name: 'config' })
    await node.call('PUT', `/tenants/${tenant}/collections/config/keys/${key}`, { data: 1 })
  }
}

function command (t: Test, { url }: ClusterNode, line: string): Promise<CommandResult> {
  return runProgram(t, program(), line.split(' '), { CHANGEWELL_URL: url })
}

/** Uses each feature with the command line of this release. */
async function runCommands (t: Test, node: ClusterNode): Promise<CommandResult[]> {
  const file = join(tempDir(t), 'schema.json')
  writeFileSync(file, '{"type":"integer"}')
  return await Promise.all(['collections share env/config', `schema set env/config port --file ${file}`, 'promote env/staging env/production --yes']
    .map((line) => command(t, node, line)))
}

/** Checks that a node refuses the features with an explanation, and still answers the reads of the command line. */
export async function checkRefused (t: Test, node: ClusterNode): Promise<void> {
  const isNew = node.program === program()
  for (const [method, path, body] of requests) {
    t.equal((await node.call(method, path, body)).body.code, isNew ? 'CLUSTER_VERSION_TOO_LOW' : 'ROUTE_NOT_FOUND', `${node.name}: ${method} ${path}`)
  }
  for (const result of await runCommands(t, node)) {
    matches(t, result, { code: 1, stderr: /Upgrade all members/ })
  }
  t.equal((await command(t, node, 'get env/staging/config port')).stdout, '1\n')
  t.strictSame((await node.get('/tenants/env%2Fproduction/collections')).body.collections, [], 'nothing was written')
}

/** Uses the features through one node, and checks their effects through all nodes. */
export async function checkAvailable (t: Test, nodes: ClusterNode[]): Promise<void> {
  t.strictSame((await runCommands(t, nodes[0]!)).map(({ code, stderr }) => [code, stderr]), Array(3).fill([0, '']))
  const keys = '/tenants/env%2Fproduction/collections/config/keys'
  for (const node of nodes) {
    matches(t, (await node.get(`${keys}?inherit=true`)).body.keys, [{ key: 'port', from: 'env/production' }, { key: 'timeout', from: 'env' }])
    t.equal((await node.call('PUT', `${keys}/port`, { data: 'text' })).body.code, 'SCHEMA_VIOLATED')
    matches(t, (await node.get(`${keys}/port/history`)).body.changes, [{ promotedFrom: { tenant: 'env/staging' } }])
  }
}
