import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { openReplica } from '../../clients/node/src/index.ts'
import { secure, type Credentials, type SecuredNode } from '../auth/secured.ts'
import { waitFor } from '../support/wait-for.ts'

export interface Team extends SecuredNode {
  /** Both can propose and approve in `acme`, and write only to `acme/staging`. */
  ann: Credentials
  bob: Credentials
  /** Writes as the administrator, and returns the revision. */
  write: (...changes: object[]) => Promise<number>
  /** Sends changes to POST /imports with `propose` as Ann, and returns the id. */
  propose: (changes: object[], fields?: object, caller?: Credentials) => Promise<number>
  /** Returns the effective value of a key in `env`, or undefined. */
  valueOf: (tenant: string, key: string) => Promise<unknown>
  /** Runs an instance until the test ends. Without one, a rollout skips its stages with a percentage, and finishes. */
  startInstance: (t: Test, tenant: string) => Promise<void>
  /** Waits until a proposal fulfils a condition or has a state, and returns it. */
  until: (id: number, wanted: string | ((proposal: any) => boolean)) => Promise<any>
}

export const production = 'acme/production'

export function put (key: string, data: unknown, tenant = production): object {
  return { tenant, collection: 'env', key, data }
}

/** Starts a node with `acme/staging` and `acme/production`, which both have the collection `env`. */
export async function startTeam (t: Test, config: Partial<Config> = {}): Promise<Team> {
  const secured = await secure(t, config)
  const { node, admin, create } = secured
  const rights = { read: ['acme'], write: ['acme/staging'], propose: ['acme'], approve: ['acme'] }
  const [ann, bob] = [await create('ann', rights), await create('bob', rights)]
  async function send (body: object, caller: Credentials, status: number) {
    const response = await node.post('/imports', body, caller)
    assert.equal(response.status, status, response.text)
    return response.body
  }
  const write: Team['write'] = async (...changes) => (await send({ changes }, admin, 200)).revision
  await write({ type: 'tenant-create', tenant: 'acme' }, ...['acme/staging', production].flatMap((tenant) => [
    { type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'env' },
  ]))
  return {
    ...secured,
    ann,
    bob,
    write,
    propose: async (changes, fields = {}, caller = ann) => (await send({
      changes, propose: true, ...fields,
    }, caller, 202)).id,
    valueOf: async (tenant, key) => (
      await node.get(`/tenants/${encodeURIComponent(tenant)}/collections/env/keys/${key}?inherit=true`, admin)).body.data,
    async startInstance (t, tenant) {
      const token = admin.authorization.slice('Bearer '.length)
      const replica = await openReplica({ url: node.url, token, tenant, inherit: true, consumer: { name: 'api' } })
      t.teardown(() => replica.close())
      const path = `/tenants/${encodeURIComponent(tenant)}/consumers`
      await waitFor(async () => (await node.get(path, admin)).body.counts.current === 1, 'the first report')
    },
    async until (id, wanted) {
      let proposal: any
      await waitFor(async () => {
        proposal = (await node.get(`/proposals/${id}`, admin)).body
        return typeof wanted === 'string' ? proposal.state === wanted : wanted(proposal)
      }, `proposal ${id}: ${wanted}`)
      return proposal
    },
  }
}
