import type { FastifyInstance, FastifyReply } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import type { CommandDraft } from '../../../model/types.ts'
import { consistencyQuery, problems } from '../../http/route-schemas.ts'
import { checkAddresses } from './check-addresses.ts'
import { checkMajority } from './check-majority.ts'
import {
  addBody, changeBody, exampleJoining, exampleMember, leaderBody, member as memberSchema,
  memberReference, nodeId, reportedBy, unknownNode, waitQuery,
} from './schemas.ts'
import { reportOf } from './view.ts'

const params = Type.Object({ id: Type.String({ ...memberReference, examples: [unknownNode] }) })

const list = Type.Object({ reportedBy, members: Type.Array(memberSchema) }, {
  examples: [{ reportedBy: exampleMember.id, members: [exampleMember] }],
})

const unfinished = Type.Object(memberSchema.properties, {
  description: 'Accepted, but not complete after `wait` seconds. The leader completes the change.', examples: [exampleJoining],
})

/** Time for a removal after its drain, which can include a leadership transfer. */
const removalMs = 5000

const changed = { 200: memberSchema, 202: unfinished, ...problems }

/** Routes that edit the list of members. The leader then changes the Raft configuration to match the list. */
export function memberRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, raft } = app
  const tags = ['cluster']

  app.get('/cluster/members', {
    config: { role: 'admin' },
    schema: {
      operationId: 'listMembers',
      summary: 'List members',
      description: 'Returns all members of the cluster with their roles and addresses.',
      tags,
      querystring: consistencyQuery,
      response: { 200: list, ...problems },
    },
  }, async (request) => {
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    return reportOf(raft)
  })

  app.get('/cluster/members/:id', {
    config: { role: 'admin' },
    schema: {
      operationId: 'getMember',
      summary: 'Get a member',
      description: 'Returns the role, state and addresses of a member. Returns 404 if the cluster has no member with this id or name.',
      tags,
      params,
      querystring: consistencyQuery,
      response: { 200: memberSchema, ...problems },
    },
  }, async (request) => {
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    return find(idOf(request.params.id))
  })

  app.post('/cluster/members', {
    config: { role: 'admin' },
    preValidation: checkAddresses,
    schema: {
      operationId: 'addMember',
      summary: 'Add a member',
      description: 'Adds a node to the cluster. Nodes that start with `CHANGEWELL_PEERS` or `CHANGEWELL_JOIN` add themselves, so this request is rarely needed. Returns 202 if the node has not reached its role after `wait` seconds. The example contains placeholders, which the node rejects with 400: replace them with the values of the new node.',
      tags,
      querystring: waitQuery,
      body: addBody,
      response: { ...changed, 201: memberSchema },
    },
  }, async (request, reply) => {
    const { id, role = 'voter', peerAddress, apiAddress } = request.body
    const isNew = !database.nodes.has(id)
    if (role === 'replica') checkMajority((await reportOf(raft)).members, id)
    await propose({ kind: 'node', id, role, peerAddress, apiAddress, ...app.authorOf(request) })
    return settle(reply, id, request.query.wait, isNew ? 201 : 200)
  })

  app.put('/cluster/members/:id', {
    config: { role: 'admin' },
    preValidation: checkAddresses,
    schema: {
      operationId: 'updateMember',
      summary: 'Update a member',
      description: 'Changes the role or the addresses of a member. Returns 202 if the change is not complete after `wait` seconds. Returns 404 if the cluster has no member with this id or name.',
      tags,
      params,
      querystring: waitQuery,
      body: changeBody,
      response: changed,
    },
  }, async (request, reply) => {
    await withMajority(raft.readBarrier())
    const id = idOf(request.params.id)
    await find(id)
    const { role = null, peerAddress = '', apiAddress = '' } = request.body
    if (role === 'replica') checkMajority((await reportOf(raft)).members, id)
    await propose({ kind: 'node', id, role, peerAddress, apiAddress, ...app.authorOf(request) })
    return settle(reply, id, request.query.wait, 200)
  })

  app.delete('/cluster/members/:id', {
    config: { role: 'admin' },
    schema: {
      operationId: 'removeMember',
      summary: 'Remove a member',
      description: 'Removes a node from the cluster permanently: its id cannot join again. If the node is the leader, it first transfers leadership. A running node then drains for `CHANGEWELL_DRAIN_SECONDS`, or less if `wait` is short but not 0. Returns 409 if the other voters would have no majority. Returns 404 if the cluster has no member with this id or name.',
      tags,
      params,
      querystring: waitQuery,
      response: { 202: unfinished, 204: Type.Null({ description: 'Removed.' }), ...problems },
    },
  }, async (request, reply) => {
    // The name can have moved to another node.
    await withMajority(raft.readBarrier())
    const id = idOf(request.params.id)
    checkMajority((await reportOf(raft)).members, id)
    await propose({ kind: 'node-remove', id, ...app.authorOf(request) }).catch((error: unknown) => {
      // The removal of this node ends its open requests, and can overtake the outcome of this one.
      if (id !== raft.nodeId || !raft.isRemoved) throw error
    })
    if (await waitForRemoval(id, request.query.wait * 1000)) return reply.code(204).send(null)
    return reply.code(202).send(await find(id))
  })

  app.put('/cluster/leader', {
    config: { role: 'admin' },
    schema: {
      operationId: 'transferLeadership',
      summary: 'Transfer leadership',
      description: 'Makes another voter the leader, for example before maintenance. Without `id`, the cluster selects the most up-to-date follower. With `from`, the transfer happens only if that node is the leader.',
      tags,
      body: leaderBody,
      response: {
        200: Type.Object({ leader: Type.Union([nodeId, Type.Null()], { description: 'Id of the current leader. Null if there is no leader.' }) }, {
          examples: [{ leader: exampleMember.id }],
        }),
        ...problems,
      },
    },
  }, async (request) => {
    const id = request.body.id === undefined ? undefined : idOf(request.body.id)
    const from = request.body.from === undefined ? undefined : idOf(request.body.from)
    const before = raft.status.leader
    if (from !== undefined && before !== from) return { leader: before }
    if (id !== undefined && (await find(id)).state !== 'voter') {
      throw new Problem('INVALID_FIELD', { field: '/id', reason: `must be a voter, but node ${id} is not` })
    }
    const voters = raft.members.filter(({ state }) => state === 'voter')
    if (id === undefined && voters.length === 1) throw new Problem('NO_SUCCESSOR', { reason: 'there is no other voter' })
    const transferee = id ?? await raft.bestTransferee()
    if (transferee === null) throw new Problem('NO_SUCCESSOR', { reason: 'no other voter responds' })
    const isDone = await raft.transferLeadership(transferee)
    const { leader } = raft.status
    // Without `id`, the transfer succeeds if any other node is now the leader.
    if (isDone || (id === undefined && leader !== null && leader !== before)) return { leader }
    throw new Problem('NO_SUCCESSOR', { reason: 'no other voter became leader within three election timeouts' })
  })

  /** Returns the id of a member. An id is returned unchanged, even if it is unknown. */
  function idOf (reference: string): string {
    if (/^[0-9a-f]{16}$/.test(reference)) return reference
    const ids = raft.members.filter(({ name }) => name === reference).map(({ id }) => id)
    if (ids.length > 1) throw new Problem('MEMBER_NAME_AMBIGUOUS', { name: reference, ids })
    if (ids.length === 0) throw new Problem('MEMBER_NOT_FOUND', { id: reference })
    return ids[0]!
  }

  async function propose (draft: CommandDraft): Promise<void> {
    const outcome = await withMajority(raft.propose(draft))
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
  }

  /**
   * Replaces NO_LEADER with NO_MAJORITY if too few voters are reachable, because the text of NO_MAJORITY explains how
   * to recover the cluster.
   */
  async function withMajority<Result> (attempt: Promise<Result>): Promise<Result> {
    try {
      return await attempt
    } catch (error) {
      const reason = raft.noMajorityReason
      if (reason === null || !(error instanceof Problem) || error.code !== 'NO_LEADER') throw error
      throw new Problem('NO_MAJORITY', { reason }, { cause: error })
    }
  }

  /** Ends the drain of the member early if the caller would otherwise not see the removal. */
  async function waitForRemoval (id: string, timeoutMs: number): Promise<boolean> {
    const reserveMs = Math.min(removalMs, timeoutMs)
    if (await raft.waitForRole(id, timeoutMs - reserveMs)) return true
    if (timeoutMs === 0) return false
    // A member that is the leader gets its drain from its successor. A leader of release 0.4.0 knows no drain.
    const endDrain = (): void => void raft.leaderQueries.ask('end-drain', id).catch(() => {})
    const repetition = setInterval(endDrain, 200)
    return await raft.waitForRole(id, reserveMs).finally(() => clearInterval(repetition))
  }

  async function find (id: string): Promise<Static<typeof memberSchema>> {
    const found = (await reportOf(raft)).members.find((one) => one.id === id)
    if (found === undefined) throw new Problem('MEMBER_NOT_FOUND', { id })
    return found
  }

  async function settle (
    reply: FastifyReply, id: string, seconds: number, code: number
  ): Promise<Static<typeof memberSchema>> {
    const isSettled = await raft.waitForRole(id, seconds * 1000)
    reply.code(isSettled ? code : 202)
    return find(id)
  }
}
