import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { validateReference } from '../../../model/names.ts'
import type { ProposalRecord } from '../../../model/proposal-record.ts'
import { Type } from '../../../lib/schema-type.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import { checkFault } from '../../http/checks.ts'
import { referenceLimits } from '../../http/limits.ts'
import { problems } from '../../http/route-schemas.ts'
import { catchUp } from '../../proposals/act.ts'
import { isVisible } from '../../proposals/permitted.ts'
import { hasRolloutStarted, renderEvent, renderProposal } from './render.ts'
import { eventPage, proposalPage, rolloutPage } from './schemas.ts'

const number = (description: string) => Type.Optional(
  Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description, examples: [1000] }))

const filter = {
  tenant: Type.Optional(Type.String({
    description: 'Returns only those that change the tenant with this name or id, or one of its descendants.', examples: ['acme'], limits: referenceLimits,
  })),
  limit: Type.Integer({ minimum: 1, maximum: 100, default: 100, description: 'Maximum number of items.' }),
}

const listQuery = Type.Object({
  all: Type.Optional(Type.Boolean({ description: 'Also returns those that have ended.', examples: [true] })),
  before: number('Returns only those with a smaller id.'),
  ...filter,
}, { additionalProperties: false })

/** The routes that list proposals, rollouts and their events. */
export function listRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app
  const config = { role: 'read', tenant: 'visible', takesTurn: true } as const

  app.get('/proposals', {
    config,
    schema: {
      operationId: 'listProposals',
      summary: 'List proposals',
      description: 'Returns the proposals whose tenants the caller can all read, newest first. Requires cluster version 3.',
      tags: ['proposals'],
      querystring: listQuery,
      response: { 200: proposalPage, ...problems },
    },
  }, async (request) => {
    const { items: proposals, next } = await readPage(request, request.query, ({ needsApproval }) => needsApproval)
    return { proposals, next }
  })

  app.get('/rollouts', {
    config,
    schema: {
      operationId: 'listRollouts',
      summary: 'List rollouts',
      description: 'Returns the rollouts that have started, and whose tenants the caller can all read, newest first. Requires cluster version 3.',
      tags: ['proposals'],
      querystring: listQuery,
      response: { 200: rolloutPage, ...problems },
    },
  }, async (request) => {
    const { items: rollouts, next } = await readPage(request, request.query, hasRolloutStarted)
    return { rollouts, next }
  })

  app.get('/proposals/events', {
    config,
    schema: {
      operationId: 'listProposalEvents',
      summary: 'List the events of proposals',
      description: 'Returns the events of proposals and rollouts after a position. Without `since`, returns only the current position. Requires cluster version 3.',
      tags: ['proposals'],
      querystring: Type.Object({ since: number('The `last` of the previous page.'), ...filter }, { additionalProperties: false }),
      response: { 200: eventPage, ...problems },
    },
  }, async (request) => {
    await catchUp(app)
    const { since = Infinity, tenant, limit } = request.query
    const { changed, counters } = await database.betweenBatches(() => {
      const { byId, counters } = database.proposals
      const all = since < counters.lastSequence ? [...byId.values()] : []
      return { changed: all.filter(({ events }) => events.at(-1)!.sequence > since), counters }
    })
    const newer = (await select(request, changed, tenant, Infinity))
      .flatMap((record) => record.events.filter(({ sequence }) => sequence > since).map((event) => ({ event, record })))
      .sort((a, b) => a.event.sequence - b.event.sequence)
    const page = newer.slice(0, limit)
    const atEnd = page.length === newer.length
    return {
      events: page.map(({ event, record }) => ({
        ...renderEvent(request, record, event), proposal: renderProposal(request, record),
      })),
      last: atEnd ? counters.lastSequence : page.at(-1)!.event.sequence,
      atEnd,
      ...since < counters.droppedSequence && { missed: true },
    }
  })

  async function readPage (
    request: FastifyRequest, { all = false, before = Infinity, tenant, limit }: Static<typeof listQuery>,
    isWanted: (record: ProposalRecord) => boolean
  ): Promise<{ items: Static<typeof proposalPage>['proposals'], next: number | null }> {
    await catchUp(app)
    const records = await database.betweenBatches(() => [...database.proposals[all ? 'byId' : 'active'].values()])
    const wanted = records.filter((record) => record.id < before && isWanted(record)).sort((a, b) => b.id - a.id)
    const found = await select(request, wanted, tenant, limit + 1)
    const items = found.slice(0, limit).map((record) => renderProposal(request, record))
    return { items, next: found.length > limit ? items.at(-1)!.id : null }
  }

  /** Returns the first records that the caller may see, and that change a tenant. */
  async function select (
    request: FastifyRequest, records: ProposalRecord[], reference: string | undefined, limit: number
  ): Promise<ProposalRecord[]> {
    const access = app.access.of(request)
    if (reference !== undefined) {
      access.assert('read', reference)
      checkFault(validateReference(reference), 'tenant')
    }
    const prefix = reference === undefined ? '' : `${database.catalog.tenant(reference)?.name ?? reference}/`
    const slices = new Slices()
    const found: ProposalRecord[] = []
    for (const record of records) {
      if (found.length === limit) break
      if (slices.isOver) await slices.next()
      if (isVisible(access, record) && record.tenants.some((name) => `${name}/`.startsWith(prefix))) found.push(record)
    }
    app.access.recheck(request)
    return found
  }
}
