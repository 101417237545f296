import type { Test } from 'tap'
import type { Replica } from '../../clients/node/src/index.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { padding, type Fault, type FaultTarget } from '../support/cluster/faults.ts'
import { metricOf, spreadReplicas } from '../support/cluster/spread-replicas.ts'
import { syncCalls } from '../support/disks/faulty-calls.ts'
import { waitFor } from '../support/wait-for.ts'

type Role = 'leader' | 'follower'

/** Three nodes with the default timeouts, and replicas on each of them. */
export class Site {
  cluster!: Cluster
  victim!: ClusterNode
  others!: ClusterNode[]
  replicas!: Replica[]
  #written = 0

  async start (t: Test, role: Role): Promise<this> {
    const cluster = this.cluster = await Cluster.start(t, 3, { CHANGEWELL_LEADER_WAIT_SECONDS: undefined })
    await createCollection(cluster.nodes[0]!)
    await this.ready()
    this.replicas = await spreadReplicas(cluster.nodes.map(({ url }) => url), 't')
    t.teardown(() => Promise.all(this.replicas.map((replica) => replica.close())))
    this.victim = role === 'leader' ? await cluster.leader() : (await cluster.followers())[0]!
    this.others = cluster.nodes.filter((node) => node !== this.victim)
    await this.deliver()
    return this
  }

  async ready (): Promise<void> {
    for (const node of this.cluster.nodes) {
      await waitFor(async () => (await node.get('/readyz')).status === 200, `${node.name} to be ready`)
    }
  }

  async cause (t: Test, fault: Fault): Promise<() => unknown> {
    const heal = await fault(targetOf(this.victim), this.others.map(targetOf))
    t.teardown(heal)
    return heal
  }

  /** Writes a new value, and waits until all replicas have it and call themselves current. */
  async deliver (through = this.others[0]!): Promise<void> {
    const { status } = await through.set('k', `${++this.#written}${padding}`)
    if (status >= 300) throw new Error(`the write failed with status ${status}`)
    await this.allAre('current')
  }

  /** Waits until all replicas have the newest value and this state. */
  async allAre (state: string): Promise<void> {
    const expected = `${this.#written} ${state}`
    const found = (): string[] => this.replicas.map((replica) => (
      `${parseInt(String(replica.collection('c').get('k')))} ${replica.status.state}`))
    await waitFor(() => found().every((each) => each === expected), 'the replicas').catch(() => {
      throw new Error(`the replicas have ${found().join(', ')} instead of ${expected}`)
    })
  }

  /** The numbers that an election or the move of a reader changes. */
  counters (): Promise<object[]> {
    return Promise.all(this.cluster.nodes.map(async (node) => ({
      term: (await node.view()).term,
      endedStreams: await metricOf(node.url, 'changewell_feed_streams_ended_total'),
    })))
  }
}

function targetOf ({ id, proxy, process }: ClusterNode): FaultTarget {
  return { id, proxy, pid: process.child.pid!, syncCalls }
}
