import type { FastifyInstance } from 'fastify'
import type { Risk } from '../../../../model/risk.ts'

/**
 * Opens a new connection to each connected voter. The existing connections outlast a change of
 * certificates, names or firewalls, so the cluster notices a mistake only at a restart.
 */
export async function reconnectRisks ({ raft }: FastifyInstance): Promise<Risk[]> {
  const connected = () => raft.members.filter(({ state, peer }) => (
    state === 'voter' && peer?.connected === true))
  const failures = new Map<string, string>()
  await Promise.all(connected().map(({ id, peer, peerAddress }) => (
    raft.probe(peer!.address ?? peerAddress).catch(({ message, cause }: Error) => {
      // A timeout can also mean that the voter is busy.
      const isSilent = (cause as NodeJS.ErrnoException | undefined)?.code === 'ETIMEDOUT'
      if (!isSilent) failures.set(id, message)
    }))))
  // A voter that has just stopped is no longer connected.
  return connected().filter(({ id }) => failures.has(id)).map(({ id, name }) => ({
    problem: `A restart would cut off ${name ?? id}, because new connections to it fail: ` +
      `${failures.get(id)}.`,
    solution: 'Check the peer certificates, CAs and addresses of both nodes before a restart.',
  }))
}
