import type { FastifyInstance } from 'fastify'
import { Type } from '../../../lib/schema-type.ts'
import type { Static } from 'typebox'
import { writePhases, type WritePhase } from '../../../model/write-phases.ts'
import { problems } from '../../http/route-schemas.ts'
import { exampleMember } from './schemas.ts'

/** Time after which a node counts as not responding. */
const timeoutMs = 1500

const duration = (description: string) => Type.Number({ minimum: 0, description })

const phases: Record<WritePhase, ReturnType<typeof duration>> = {
  queue: duration('In the write queue of the node that received the write.'),
  forward: duration('Waiting for a leader, and for the connection to the leader.'),
  hooks: duration('Waiting for validation hooks.'),
  locks: duration('Waiting for locks.'),
  disk: duration('Writing to the Raft log of the leader.'),
  quorum: duration('Waiting until a majority has stored the write.'),
  apply: duration('Applying the write to the database of the leader.'),
}

const slowWrite = Type.Object({
  time: Type.String({ format: 'date-time', description: 'Time of the response to the client.' }),
  requestId: Type.String({ description: '`X-Request-Id` of the write.' }),
  tenant: Type.Optional(Type.String({ description: 'Name or id of the tenant, as in the request. For a write with several changes, this field and the next two describe the first change.' })),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.' })),
  key: Type.Optional(Type.String({ description: 'Name of the key.' })),
  changes: Type.Integer({ minimum: 0, description: 'Number of changes in the write.' }),
  node: Type.String({ description: 'Id of the node that received the write from the client.' }),
  leader: Type.Union([Type.String(), Type.Null()], { description: 'Id of the leader that received the write. Null if there was no leader.' }),
  durationMs: Type.Integer({ minimum: 0, description: 'Duration of the write in milliseconds.' }),
  slowestPhase: Type.Unsafe<WritePhase>(
    Type.Union(writePhases.map((phase) => Type.Literal(phase)), { description: 'The phase that took most of the time.' })),
  phasesMs: Type.Object(phases, { description: 'Duration of each phase in milliseconds.' }),
})

export const slowWrites = Type.Object({
  limitMs: Type.Integer({ minimum: 0, description: 'Duration above which this node lists a write, in milliseconds. 0 if its list is disabled.' }),
  writes: Type.Array(slowWrite, { description: 'The slow writes, from the newest to the oldest.' }),
  missingNodes: Type.Array(Type.String(), { description: 'Ids of nodes that did not respond. Their slow writes are missing.' }),
}, {
  examples: [{
    limitMs: 500,
    writes: [{
      time: '2026-11-23T21:45:10.057Z',
      requestId: '5d0c8a1f24b7-3',
      tenant: 'acme',
      collection: 'settings',
      key: 'checkout',
      changes: 1,
      node: exampleMember.id,
      leader: exampleMember.id,
      durationMs: 812,
      slowestPhase: 'hooks',
      phasesMs: { queue: 0, forward: 0.1, hooks: 801.2, locks: 0, disk: 9.1, quorum: 1.6, apply: 0.4 },
    }],
    missingNodes: [],
  }],
})

/** Lets clients see the slow writes of nodes to which they cannot connect. */
export function slowWritesRoute (app: FastifyInstance): void {
  const { config, raft } = app
  raft.leaderQueries.handleOnNode('slow-writes', () => raft.slowWrites.list)
  app.get('/cluster/slow-writes', {
    config: { role: 'admin' },
    schema: {
      operationId: 'listSlowWrites',
      summary: 'List slow writes',
      description: 'Returns the newest slow writes of all nodes, with the duration of each phase. Each node remembers 100 writes until it restarts.',
      tags: ['cluster'],
      response: { 200: slowWrites, ...problems },
    },
  }, async (): Promise<Static<typeof slowWrites>> => {
    const missingNodes: string[] = []
    const lists = await Promise.all(raft.members.map(async ({ id }) => {
      try {
        return await raft.leaderQueries.askNode(id, 'slow-writes', timeoutMs) as Static<typeof slowWrite>[]
      } catch {
        missingNodes.push(id)
        return []
      }
    }))
    const writes = lists.flat().reverse().sort((a, b) => b.time.localeCompare(a.time))
    return { limitMs: config.slowWriteMs, writes, missingNodes }
  })
}
