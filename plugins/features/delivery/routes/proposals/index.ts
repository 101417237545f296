import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { validateMessage } from '../../../../../model/names.ts'
import { Problem } from '../../../../../model/problem.ts'
import type { ProposalRecord } from '../../../../../model/proposal-record.ts'
import { Type } from '../../../../../lib/schema-type.ts'
import { readProposalContent } from '../../../../../storage/read/proposals.ts'
import { checkFault, rejectConditions } from '../../../../http/checks.ts'
import { newMessage, problems } from '../../../../http/route-schemas.ts'
import { sendJson } from '../../../../http/send-json.ts'
import { decide, findProposal, type Decision } from '../../proposals/act.ts'
import { authorRefusal } from '../../proposals/author.ts'
import { locate } from '../../proposals/locate.ts'
import { renew } from '../../proposals/renew.ts'
import { requestsOf } from '../../proposals/live-requests.ts'
import { jsonBytesWith } from '../../../../../model/json/raw-json.ts'
import { effectsRoute } from './effects.ts'
import { eraseRoute } from './erase.ts'
import { listRoutes } from './lists.ts'
import { renderProgress } from './progress.ts'
import { acceptSubmission, expect, stageRequests, submitted } from '../../../../api/submission.ts'
import { renderChanges, renderEvent, renderProposal, renderSubmitted } from './render.ts'
import { idParams, proposal, proposalDetails, reason, rolloutDetails } from './schemas.ts'

const decisions: Record<Decision, { of: 'Proposal' | 'Rollout', summary: string, description: string }> = {
  approve: {
    of: 'Proposal',
    summary: 'Approve a proposal',
    description: 'Applies the proposal in one atomic write, or starts its rollout. Requires the role `approve`. Schemas and hooks check the write again. ' +
      'Returns 403 to the author, to the tokens of the author, to the person who has started the proposing job, and if the author has lost the role. Returns 409 if the proposal is outdated.',
  },
  reject: { of: 'Proposal', summary: 'Reject a proposal', description: 'Closes the proposal without a change. Requires the role `approve` or `write`.' },
  withdraw: { of: 'Proposal', summary: 'Withdraw a proposal', description: 'Closes the proposal without a change. Only its author can do this.' },
  pause: {
    of: 'Rollout',
    summary: 'Pause a rollout',
    description: 'Stops the time of the stage until a person resumes the rollout. A failure still aborts it. Requires the role `write`, `propose` or `approve`.',
  },
  resume: { of: 'Rollout', summary: 'Resume a rollout', description: 'Ends a pause that needs a person. Requires the role `write`, `propose` or `approve`.' },
  abort: { of: 'Rollout', summary: 'Abort a rollout', description: 'Takes the values back from all rings and canaries in one atomic write. Requires the role `write`, `propose` or `approve`.' },
  finish: {
    of: 'Rollout',
    summary: 'Finish a rollout',
    description: 'Makes the last write now, without the remaining stages. Requires the role `write`, or the role `approve` for a person other than the author.',
  },
}

const tags = ['proposals']
const notFound = 'Returns 404 unless the caller can read all changed tenants.'

async function proposalRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app
  const config = { role: 'read', tenant: 'visible' } as const

  listRoutes(instance)

  app.get('/proposals/:id', {
    config: { ...config, takesTurn: true },
    schema: {
      operationId: 'getProposal',
      summary: 'Get a proposal',
      description: `Returns a proposal or a rollout with its events and changes. ${notFound}`,
      tags,
      params: idParams,
      response: { 200: proposalDetails, ...problems },
    },
  }, async (request, reply) => {
    const record = await findProposal(app, request, request.params.id)
    const content = await readProposalContent(database.store, record.id)
    const fields = {
      ...renderProposal(request, record),
      blocked: (record.state === 'open' && authorRefusal(app.access, record)) || undefined,
      skipsSchemas: content.skipsSchemas,
      results: record.rollout?.results,
      requests: await requestsOf(app, record),
      events: record.events.map((event) => renderEvent(request, record, event)),
    }
    return sendJson(reply, jsonBytesWith(fields, { changes: await renderChanges(record, content) }))
  })

  effectsRoute(instance)
  eraseRoute(instance)

  app.get('/rollouts/:id', {
    config,
    schema: {
      operationId: 'getRollout',
      summary: 'Get a rollout',
      description: `Returns a rollout, or a proposal with stages, with its events and the instances that it reaches. ${notFound}`,
      tags,
      params: idParams,
      response: { 200: rolloutDetails, ...problems },
    },
  }, async (request) => {
    const record = await findRollout(request, request.params.id)
    const shown = renderProposal(request, record)
    const events = record.events.map((event) => renderEvent(request, record, event))
    const [progress, requests] = await Promise.all([
      renderProgress(request, record, shown.stages!), requestsOf(app, record),
    ])
    return { ...shown, ...progress, ...requests && { requests }, events }
  })

  for (const [decision, { of, summary, description }] of Object.entries(decisions) as Array<[Decision, typeof decisions['approve']]>) {
    app.post(`/${of.toLowerCase()}s/:id/${decision}`, {
      // An abort must not wait behind the large requests of its caller.
      config: { ...config, ...(decision === 'approve' || decision === 'finish') && { takesTurn: true } },
      schema: {
        operationId: `${decision}${of}`,
        summary,
        description: `${description} A retry is safe. ${notFound} Returns 409 in another state.`,
        tags,
        params: idParams,
        body: Type.Object({
          reason: Type.Optional(reason),
          plan: Type.Optional(Type.String({ description: 'The `plan` that the caller has seen. If the proposal has another one, the request fails.' })),
        }, { additionalProperties: false, examples: [{}] }),
        response: { 200: proposal, ...problems },
      },
    }, async (request) => {
      const { id } = request.params
      rejectConditions(request)
      if (request.body.reason !== undefined) checkFault(validateMessage(request.body.reason), '/reason')
      if (of === 'Rollout') await findRollout(request, id)
      const decided = await decide(app, request, decision, { id, ...request.body })
      return renderProposal(request, await locate(database, decided))
    })
  }

  app.post('/proposals/:id/renew', {
    config: { ...config, takesTurn: true },
    schema: {
      operationId: 'renewProposal',
      summary: 'Propose again',
      description: 'Makes a new proposal with the same values, stages and `expect`, against the current data. The caller is its author. Nothing is merged. ' +
        'Returns 409 if it would take back a later change to another part of a value, if a deleted place has new content, or if a name belongs to another tenant. ' +
        `An open or outdated proposal is withdrawn in the same step. Requires the role \`propose\`. ${notFound} Returns 409 in another state.`,
      tags,
      params: idParams,
      body: Type.Object({ message: Type.Optional(newMessage), stages: Type.Optional(stageRequests), expect }, {
        additionalProperties: false, examples: [{}],
      }),
      response: { 202: submitted, ...problems },
    },
  }, async (request, reply) => {
    if (request.body.message !== undefined) checkFault(validateMessage(request.body.message), '/message')
    const renewed = await renew(app, request, { id: request.params.id, ...request.body })
    return acceptSubmission(reply, renderSubmitted(renewed))
  })

  async function findRollout (request: FastifyRequest, id: number): Promise<ProposalRecord> {
    const record = await findProposal(app, request, id)
    if (record.rollout === undefined) throw new Problem('PROPOSAL_NOT_FOUND', { id })
    return record
  }
}

export default fp(proposalRoutes, {
  name: 'api/proposals',
  fastify: '5.x',
  encapsulate: true,
  dependencies: ['storage', 'raft', 'auth', 'consumers', 'trials', 'fairness', 'schemas', 'seams', 'write-checks', 'writes', 'trace', 'problems'],
})
