/*
 * A program that uses each name of `changewell/plugin` and `changewell/server` in release 0.6.0. It must compile and
 * run unchanged with each later release. Record new names in a new file.
 */
import { startNode, type NodeOptions, type RunningNode } from '../../app/start-node.ts'
import type { Caller, Change, Changewell, Operation, Plugin, Write } from '../../plugins/extensions/interface.ts'

type Text = string | undefined

function fieldsOf ({ type, tenant, collection, key, tags, message, data }: Operation): Text[] {
  return [type.trim(), tenant, collection, key, tags?.join(), message, JSON.stringify(data)]
}

export async function useInterface (env: NodeOptions['env']): Promise<Record<string, unknown>> {
  const seen: Record<string, unknown> = {}
  let onChange: (change: Change) => void
  const changed = new Promise<Change>((resolve) => { onChange = resolve })

  const recorded: Plugin = async (app) => {
    const { addWriteCheck, call, changes, env, identity, registry, whileLeader }: Changewell = app.changewell
    seen.plugin = [identity.trim(), env.GREETING?.trim(), typeof registry.registerMetric]
    addWriteCheck('sync', (write: Write) => {
      const flags: Array<boolean | undefined> = [write.dryRun, write.automatic]
      const compared = write.compare.map(({ tenant, collection, key, revision }) => (
        tenant.concat(collection, key, revision.toFixed())))
      seen.write ??= compared.length === 0 ? undefined : [write.author?.trim(), compared, write.else.length, flags]
    })
    addWriteCheck('async', async ({ then }) => then[0]?.type === 'delete' ? { reason: 'kept' } : undefined)
    for (const role of ['open', 'any', 'read', 'write', 'admin', 'metrics', 'audit'] as const) {
      app.get(`/plugins/${role}/:tenant`, { config: { role }, schema: { summary: role } }, async (request) => {
        const caller: Caller = request.changewell
        const { code, statusCode } = await caller.call('DELETE', '/tenants/t/collections/c/keys/k').catch((error) => error) as Record<string, unknown>
        return [caller.identity, code, statusCode]
      })
    }
    whileLeader(async (signal: AbortSignal) => {
      const place = { tenant: 't', collection: 'c', key: 'k' }
      await call('POST', '/tenants', Buffer.from('{"name":"t"}'))
      await call('POST', '/tenants/t/collections', { name: 'c' })
      const body = { compare: [{ ...place, revision: 0 }], then: [{ ...place, tags: ['a'], data: 1 }] }
      const { revision } = await call<{ revision: number }>('POST', '/transactions', body, { 'changewell-message': 'm' })
      for await (const change of changes({ since: revision - 1, tenant: 't', signal })) onChange(change)
    })
  }

  Object.defineProperty(recorded, 'name', { value: 'recorded' })
  const node: RunningNode = await startNode({ env, plugins: [recorded, async (app) => { app.log.debug('inline') }] })
  await node.ready()
  const change = await changed
  seen.change = [change.revision.toFixed(), change.timestamp.at(-1), change.author?.trim(), ...fieldsOf(change)]
  seen.route = await (await fetch(`${node.url}/plugins/any/t`)).json()
  seen.peerHost = node.peerAddress.split(':')[0]
  await node.close()
  return seen
}
