import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pino } from 'pino'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import type { Message } from '../../plugins/raft/core/index.ts'
import { postPeer } from '../../plugins/raft/transport/peer-client.ts'
import { Transport } from '../../plugins/raft/transport/index.ts'
import { connectWithoutTls } from '../../plugins/raft/transport/security.ts'

export interface Leader {
  id: string
  clusterId: string
  peerAddress: string
}

/** The leader asks every member to check the address of a new one. */
const joinTimeoutMs = 120_000

/**
 * A read-only replica without a log and a database. It joins a real leader, acknowledges all appends, and checks its
 * lag once per second like a real node. The leader therefore does all of its work.
 */
export class SimulatedReplica {
  /** The commit index that this replica knows. */
  commit = 0
  readonly #id = randomBytes(8).toString('hex')
  readonly #leader: Leader
  readonly #transport: Transport
  readonly #server = createServer((_request, response) => {
    response.end(JSON.stringify({ id: this.#id, instance: this.#id, clusterId: null }))
  })

  #lagChecks: NodeJS.Timeout | undefined

  constructor (leader: Leader) {
    this.#leader = leader
    this.#transport = new Transport({
      nodeId: () => this.#id,
      instance: this.#id,
      probeInstance: async () => null,
      clusterId: () => leader.clusterId,
      addressOf: () => leader.peerAddress,
      checkPeer: () => null,
      advertisedAddress: () => null,
      onMessage: (message) => this.#respond(message),
      onUnreachable: () => {},
      onAddress: () => {},
      onRejected: () => {},
      onRequest: async () => Buffer.alloc(0),
      log: pino({ enabled: false }),
      bufferBytesMax: 2 ** 20,
    })
    this.#transport.attach(this.#server)
  }

  async join (): Promise<void> {
    const from = this.#id
    const { id: to, peerAddress } = this.#leader
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    const address = `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
    const client = { connect: connectWithoutTls, self: () => ({ from, address }) }
    await postPeer(client, peerAddress, '/join', {
      id: from, role: 'replica', peerAddress: address, apiAddress: `http://${address}`, isEmpty: true, clusterVersionMax: supportedClusterVersion,
    }, joinTimeoutMs)
    this.#transport.setPeers([to])
    this.#lagChecks = setInterval(() => {
      this.#transport.send({ type: 'read-index', from, to, term: 0, context: `${from}.${Date.now()}` })
    }, 1000)
  }

  async close (): Promise<void> {
    clearInterval(this.#lagChecks)
    await this.#transport.close()
    this.#server.close()
  }

  #respond (message: Message): void {
    if (message.type !== 'append' && message.type !== 'heartbeat') return
    this.commit = Math.max(this.commit, message.commit)
    const envelope = { from: this.#id, to: message.from, term: message.term }
    if (message.type === 'heartbeat') {
      this.#transport.send({ ...envelope, type: 'heartbeat-response', context: message.context })
    } else {
      const index = message.index + message.entries.length
      this.#transport.send({ ...envelope, type: 'append-response', index, reject: false, hint: 0, hintTerm: 0 })
    }
  }
}
