import { test } from 'tap'
import { KubeApiserver, withoutKubeApiserver } from './kube-apiserver.ts'
import { bootSuite } from './suite/boot.ts'
import { contractSuite } from './suite/contract.ts'
import { failuresSuite } from './suite/failures.ts'
import { manifestsSuite } from './suite/manifests.ts'
import { podsSuite } from './suite/pods.ts'
import { serviceAccountSuite } from './suite/service-account.ts'
import { without } from '../support/requirements.ts'

test('discovery with a real kube-apiserver', { skip: withoutKubeApiserver }, async (t) => {
  const server = await KubeApiserver.open(t)
  contractSuite(t, server)
  await t.test('manifests and chart', { skip: without('helm', 'kubectl') }, (t) => manifestsSuite(t, server))
  await bootSuite(t, server)
  await podsSuite(t, server)
  await serviceAccountSuite(t, server)
  await failuresSuite(t, server)
})
