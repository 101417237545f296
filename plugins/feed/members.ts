import type { FastifyInstance } from 'fastify'
import type { Feed } from './feed.ts'

/** A node can learn of its removal from a handshake, which changes nothing in its database. */
const checkMs = 500

/** Updates the addresses of the members in the feed, and ends the streams when this node is removed. */
export function followMembers (app: FastifyInstance, feed: Feed): void {
  const { database, raft } = app

  function update (): void {
    const addresses = raft.members.map(({ apiAddress }) => apiAddress)
    feed.setMembers(addresses.filter((address) => address !== '').sort())
  }

  update()
  database.onNodesChange(update)
  database.onRestore(update)
  // A removed node gets no more changes, so its heartbeats would confirm old data.
  const timer = setInterval(() => {
    if (!raft.isRemoved) return
    clearInterval(timer)
    feed.endStreams('the node was removed from its cluster')
  }, checkMs).unref()
  app.addHook('preClose', async () => clearInterval(timer))
}
