/* Checks what the controller assumes about the API server. The tests write the status of pods themselves. */
import t from 'tap'
import { startNodeProcess } from '../support/node-process.ts'
import { without } from '../support/requirements.ts'
import { ControlledNamespace } from './controlled-namespace.ts'
import { Setup } from './controller-setup.ts'
import { KubeApiserver, withoutKubeApiserver } from './kube-apiserver.ts'
import { expiredVersions, missingRight, silentWatch } from './suite/controller-watches.ts'
import { takeovers } from './suite/controller-lease.ts'
import { blockedTrials, untriedReaders } from './suite/controller-results.ts'
import { fieldManagers, secrets, writes } from './suite/controller-writes.ts'

await t.test('the controller', { skip: withoutKubeApiserver || without('helm', 'kubectl') }, async (t) => {
  const { url } = await startNodeProcess(t)
  const [server, forgetful] = await Promise.all([
    KubeApiserver.open(t),
    // This server keeps earlier versions for only a second.
    KubeApiserver.open(t, ['--watch-cache=false', '--etcd-compaction-interval=1s']),
  ])
  const suites = [
    ['silent-watch', silentWatch, server],
    ['takeovers', takeovers, server],
    ['expired-versions', expiredVersions, forgetful],
    ['missing-right', missingRight, server],
    ['field-managers', fieldManagers, server],
    ['writes', writes, server],
    ['blocked-trials', blockedTrials, server],
    ['untried-readers', untriedReaders, server],
    ['secrets', secrets, server, ['secrets.keySecret=key']],
  ] as const
  // Helm blocks this process, and so the proxies. A controller would lose its Lease meanwhile.
  const namespaces = await Promise.all(suites.map(([name, , server, values = []]) => (
    ControlledNamespace.create(server, name, [...values]))))
  // The suites mostly wait.
  t.jobs = 5
  await Promise.all(suites.map(([name, suite], at) => t.test(name, async (t) => {
    await suite(t, await Setup.create(t, namespaces[at]!, url))
  })))
})
