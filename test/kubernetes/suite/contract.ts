import type { Test } from 'tap'
import { splitAddress } from '../../../discovery/address.ts'
import { discoveryContract } from '../../../discovery/contract.ts'
import type { KubeApiserver } from '../kube-apiserver.ts'
import type { FaultProxy } from '../fault-proxy.ts'
import { Namespace } from '../namespace.ts'
import { timeoutMs } from './wait-for.ts'

/**
 * Runs the contract tests for discovery providers. Each test environment is a namespace with the pods node-0, node-1
 * and so on.
 */
export function contractSuite (t: Test, server: KubeApiserver): void {
  discoveryContract({ test: (name, body) => t.test(name, (t) => t.resolves(body)) }, {
    name: 'kubernetes',
    knowsIds: true,
    watches: true,
    timeoutMs,
    async createEnvironment () {
      const namespace = await Namespace.create(t, server)
      const proxies: FaultProxy[] = []
      const addresses: string[] = []
      return {
        async open (node) {
          const pod = `node-${node}`
          if (addresses[node] === undefined) {
            addresses[node] = `192.0.2.${node + 1}`
            await namespace.createPod(pod, { ip: addresses[node] })
          }
          proxies[node] ??= await namespace.startProxy()
          const provider = await namespace.open(pod, { proxy: proxies[node], listSeconds: 1 })
          // A node can publish only the address of its pod, so give the pod the new address first.
          const publish = provider.publish.bind(provider)
          provider.publish = async (self, signal) => {
            const { host } = splitAddress(self.peerAddress)
            if (host !== addresses[node]) await namespace.giveAddress(pod, host)
            addresses[node] = host
            await publish(self, signal)
          }
          return provider
        },
        async disconnect () { for (const proxy of proxies) proxy?.disconnect() },
        async reconnect () { for (const proxy of proxies) proxy?.reconnect() },
        async close () {},
      }
    },
  })
}
