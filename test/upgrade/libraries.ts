import type { Test } from 'tap'
import { Adapter } from '../../clients/contract/adapter.ts'
import { FaultProxy } from '../../clients/contract/fault-proxy.ts'
import { writingLanguages } from '../../clients/contract/languages.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

/** Runs the current client libraries against a node without inheritance and consumers. */
export async function checkNewLibraries (t: Test, program: string): Promise<void> {
  const node = await new Cluster(t, {}, program).add()
  await createCollection(node)
  for (const language of writingLanguages) {
    await t.test(language.name, { skip: language.missing }, async (t) => {
      const adapter = Adapter.start(t, language)
      const proxy = await FaultProxy.open(t, node.url)
      proxy.seesReports = true
      const options = { urls: [proxy.url], tenant: 't' }
      const unsupported = { code: 'INHERITANCE_UNSUPPORTED', message: /Upgrade all nodes/ }
      await t.rejects(adapter.open(t, { ...options, inherit: true }), unsupported)
      await t.rejects(adapter.call('fetch', { ...options, collection: 'c', key: 'missing' }), unsupported)

      const reports = (): number => proxy.requests.filter(({ url }) => url.endsWith('/consumers')).length
      const replica = await adapter.open(t, options)
      await waitFor(() => reports() > 0, 'a report')
      const { revision } = await replica.call('put', { collection: 'c', key: 'key', text: '1' })
      matches(t, await replica.reached(revision), { state: 'current', problem: null })
      await replica.close()
      t.equal(reports(), 1, 'the replica sends no more reports')
      t.equal(adapter.log, '')
    })
  }
}
