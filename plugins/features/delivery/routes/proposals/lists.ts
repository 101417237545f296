import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { validateReference } from '../../../../../model/names.ts'
import type { ProposalRecord } from '../../../../../model/proposal-record.ts'
import { Type } from '../../../../../lib/schema-type.ts'
import { Slices } from '../../../../../lib/pacing/slices.ts'
import { BoundedPage } from '../../../../http/bounded-page.ts'
import { checkFault } from '../../../../http/checks.ts'
import { referenceLimits } from '../../../../http/limits.ts'
import { problems } from '../../../../http/route-schemas.ts'
import { catchUp } from '../../proposals/act.ts'
import { locate, type LocatedProposal } from '../../proposals/locate.ts'
import { isVisible } from '../../proposals/permitted.ts'
import { hasRolloutStarted, renderEvent, renderProposal } from './render.ts'
import { eventPage, proposalPage, rolloutPage } from './schemas.ts'

const number = (description: string) => Type.Optional(
  Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description, examples: [1000] }))

const filter = {
  tenant: Type.Optional(Type.String({
    description: 'Returns only those that change the tenant with this name or id, or one of its descendants.', examples: ['acme'], limits: referenceLimits,
  })),
  limit: Type.Integer({ minimum: 1, maximum: 100, default: 100, description: 'Maximum number of items. A page of large items ends earlier.' }),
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
    const page = new BoundedPage<Static<typeof eventPage>['events'][number]>(limit, app.config)
    for (const { event, record } of newer) {
      if (page.isFull) break
      page.add({ ...renderEvent(request, record, event), proposal: renderProposal(request, record) })
    }
    const atEnd = page.items.length === newer.length
    return {
      events: page.items,
      last: atEnd ? counters.lastSequence : page.items.at(-1)!.sequence,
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
    const page = new BoundedPage<Static<typeof proposalPage>['proposals'][number]>(limit, app.config)
    for (const record of found) {
      if (page.isFull) return { items: page.items, next: page.items.at(-1)!.id }
      page.add(renderProposal(request, record))
    }
    return { items: page.items, next: null }
  }

  /** Returns the first records that the caller may see, and that change a tenant. */
  async function select (
    request: FastifyRequest, records: ProposalRecord[], reference: string | undefined, limit: number
  ): Promise<LocatedProposal[]> {
    const access = app.access.of(request)
    if (reference !== undefined) {
      access.assert('read', reference)
      checkFault(validateReference(reference), 'tenant')
    }
    const tenant = reference === undefined ? null : database.catalog.tenant(reference)
    const prefix = reference === undefined ? '' : `${tenant?.name ?? reference}/`
    const slices = new Slices()
    const found: LocatedProposal[] = []
    for (const record of records) {
      if (found.length === limit) break
      if (slices.isOver) await slices.next()
      const located = await locate(database, record)
      // A name that no tenant has still selects the proposals that were made for it.
      const { tenants } = tenant === null ? record : located.moved ?? record
      if (isVisible(access, located) && tenants.some((name) => `${name}/`.startsWith(prefix))) found.push(located)
    }
    app.access.recheck(request)
    return found
  }
}
