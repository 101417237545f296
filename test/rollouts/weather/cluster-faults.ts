/* Faults of the cluster, during which a good change must reach all instances. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { GoodKind } from './kind.ts'

export const clusterFaults = {
  deadNode: {
    name: 'if a node dies for good',
    disturbSite: async (site) => site.stopNode((await site.cluster.followers())[0]!, 'SIGKILL'),
  },
  killedLeader: {
    name: 'if the leader is killed',
    async disturbSite (site) {
      const leader = await site.cluster.leader()
      await site.stopNode(leader, 'SIGKILL')
      await site.cluster.leader()
      await site.startNode(leader)
    },
  },
  rollingRestart: {
    name: 'during a rolling restart of the cluster',
    async disturbSite (site) {
      for (const node of site.cluster.nodes) {
        await site.stopNode(node, 'SIGTERM')
        await site.startNode(node)
      }
    },
  },
  cutConnections: {
    name: 'if the balancer cuts all connections, then fails',
    async disturbSite ({ balancer }) {
      balancer.disconnect()
      await sleep(2000)
      balancer.isDown = true
      balancer.disconnect()
      await sleep(10_000)
      balancer.isDown = false
    },
  },
} satisfies Record<string, GoodKind>
