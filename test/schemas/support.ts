import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import type { Violation } from '../../model/schema-violation.ts'
import { startNode, type ApiResponse, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

export const integer = { type: 'integer' }

/** Needs exponential time for `slowValue`. */
export const slowSchema = { pattern: '^(a+)+$' }
export const slowValue = `${'a'.repeat(60)}!`

/** Returns the path of the collection `config` of a tenant. */
export function configOf (tenant: string): string {
  return `/tenants/${encodeURIComponent(tenant)}/collections/config`
}

export async function startSchemaNode (t: Test, overrides: Partial<Config> = {}): Promise<TestNode> {
  const node = await startNode(t, overrides)
  await waitFor(() => node.app.database.clusterVersion >= 2, 'cluster version 2')
  return node
}

/** Creates tenants, each with the collection `config`. */
export async function addTenants (node: TestNode, tenants: string[]): Promise<void> {
  const changes = tenants.flatMap((tenant) => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'config' }])
  const { status, text } = await node.post('/imports', { changes })
  assert.equal(status, 200, text)
}

export async function setSchema (node: TestNode, tenant: string, pattern: string, schema: unknown): Promise<number> {
  const { status, text, body } = await node.put(`${configOf(tenant)}/schemas/${encodeURIComponent(pattern)}`, { schema })
  assert.equal(status, 200, text)
  return body.revision
}

/** Starts a node with a schema for all keys in `acme/config`. */
export async function startNodeWithSchema (t: Test, schema: unknown, config: Partial<Config> = {}): Promise<TestNode> {
  const node = await startSchemaNode(t, config)
  await addTenants(node, ['acme'])
  await setSchema(node, 'acme', '*', schema)
  return node
}

/** Returns the tenant, key, pointer and rule of each violation in a response. */
export function violationsOf ({ body }: Pick<ApiResponse, 'body'>): string[] {
  return (body.violations as Violation[] | undefined ?? []).map(({ tenant, key, pointer, rule }) => `${tenant} ${key}${pointer} ${rule}`)
}
