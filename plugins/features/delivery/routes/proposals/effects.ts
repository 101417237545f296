import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { gapsOf, type Consumer } from '../../../../../model/consumer.ts'
import { Problem } from '../../../../../model/problem.ts'
import { isRolling, type ProposalContent, type ProposalRecord } from '../../../../../model/proposal-record.ts'
import { reviewNotesMax, reviewNoteTypes, type ReviewNote } from '../../../../../model/review-note.ts'
import { groupBy } from '../../../../../lib/group-by.ts'
import { Type } from '../../../../../lib/schema-type.ts'
import { readProposalContent } from '../../../../../storage/read/proposals.ts'
import {
  readProposalReach, tenantsListedMax, valueLengthMax, type ProposalReach,
} from '../../../../../storage/plan/proposal-reach.ts'
import { readReviewNotes } from '../../../../../storage/plan/review-notes.ts'
import { problems } from '../../../../http/route-schemas.ts'
import { findProposal } from '../../proposals/act.ts'
import { checksOf, readViolationNotes } from '../../proposals/checks.ts'
import { detailOf } from '../../proposals/problem-detail.ts'
import { Permitted } from '../../proposals/permitted.ts'
import { finalWrite } from '../../proposals/step-writes.ts'
import { forecastFor } from '../../trials/forecast.ts'
import { list } from '../consumers/index.ts'
import { forecast, gaps } from '../../../../api/submission.ts'
import { idParams } from './schemas.ts'

const listedMax = 100

const valueJson = (when: string) => Type.Optional(Type.String({
  description: `The effective value ${when}, as JSON text. Absent if there is none, or if it has more than ${valueLengthMax} characters.`,
}))

const differences = Type.Array(Type.Object({
  collection: Type.String({ description: 'Name of the collection.' }),
  tenants: Type.Array(Type.String(), { description: `At most ${tenantsListedMax} of the tenants that get these differences.` }),
  tenantsCount: Type.Integer({ minimum: 1, description: 'Number of all these tenants.' }),
  keys: Type.Array(Type.Object({
    key: Type.String({ description: 'Name of the key.' }),
    type: Type.Enum(['added', 'changed', 'removed']),
    beforeJson: valueJson('now'),
    afterJson: valueJson('after the whole write'),
    from: Type.Optional(Type.String({ description: 'Name of the tenant that has the new value.' })),
  })),
}), { description: 'The own and inherited values that differ after the whole write, grouped by the tenants that get the same differences. Empty unless the proposal is open, running or paused.' })

const notes = Type.Array(Type.Object({
  type: Type.Enum([...reviewNoteTypes], {
    description: '`permanent-value-replaced` and `no-value-returns`: the key is deleted after its TTL. `made-permanent` and `lease-removed`: the current value has a TTL or a lease. ' +
      '`similar-key`: a new key may be misspelt. `no-recipient`: no recipient opens the sealed value. ' +
      '`missing-recipient`: some recipients get the sealed value, but cannot open it. `schema-violated`: in a revert or an undo. Later releases can add types.',
  }),
  tenant: Type.String({ description: 'Name of the tenant.' }),
  collection: Type.String({ description: 'Name of the collection.' }),
  key: Type.String({ description: 'Name of the key.' }),
  detail: Type.Optional(Type.String({ description: 'The similar key, the missing recipients, or the broken rule of the schema.' })),
}), { description: `The facts about changed keys that only the current data shows, at most ${reviewNotesMax} of each type. Empty unless the proposal is open.` })

export const proposalEffects = Type.Object({
  checks: Type.Array(Type.Object({
    type: Type.Enum(['schemas', 'hooks', 'data'], { description: '`data`: the keys are unchanged, and the quotas have room.' }),
    names: Type.Array(Type.String(), { description: 'The collections that have schemas, or the validation hooks. Empty if there are none, or if the check is skipped.' }),
    result: Type.Enum(['passed', 'failed', 'skipped'], { description: '`skipped` unless the proposal is open, and the caller can propose or approve it.' }),
    detail: Type.Optional(Type.String({ description: 'Why the check has failed.' })),
  }), { description: 'The checks that the write would have to pass now.' }),
  reaches: Type.Array(Type.String(), { description: `The first ${listedMax} other tenants that inherit at least one change.` }),
  reachesCount: Type.Integer({ minimum: 0, description: 'Number of all these tenants.' }),
  overriddenBy: Type.Array(Type.String(), { description: `The first ${listedMax} tenants that keep a value of their own for at least one changed key.` }),
  overriddenByCount: Type.Integer({ minimum: 0, description: 'Number of all these tenants.' }),
  truncated: Type.Optional(Type.Boolean({ description: 'True if the proposal has too many keys and descendants to check them all. The lists and counts are then lower bounds.' })),
  differences,
  differencesTruncated: Type.Optional(Type.Boolean({ description: 'True if `differences` is incomplete. It has at most 2 MiB.' })),
  notes,
  notesTruncated: Type.Optional(Type.Boolean({ description: 'True if `notes` may be incomplete.' })),
  consumers: Type.Array(list.properties.consumers.items, { description: `The first ${listedMax} instances that would get a change, with problems first.` }),
  consumersCount: Type.Integer({ minimum: 0, description: 'Number of all these instances.' }),
  gaps,
  forecast,
}, {
  examples: [{
    checks: [{ type: 'schemas', names: ['settings'], result: 'passed' }],
    reaches: ['acme/production/canary'],
    reachesCount: 1,
    overriddenBy: [],
    overriddenByCount: 0,
    differences: [{
      collection: 'settings',
      tenants: ['acme/production', 'acme/production/canary'],
      tenantsCount: 2,
      keys: [{ key: 'checkout', type: 'changed', beforeJson: '3', afterJson: '5', from: 'acme/production' }],
    }],
    notes: [{ type: 'made-permanent', tenant: 'acme/production', collection: 'settings', key: 'checkout' }],
    consumers: [],
    consumersCount: 0,
    gaps: [],
  }],
})

type CheckResults = Static<typeof proposalEffects>['checks']

/** The route that shows what an approval would cause. */
export function effectsRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app

  app.get('/proposals/:id/effects', {
    config: { role: 'read', tenant: 'visible', takesTurn: true },
    schema: {
      operationId: 'getProposalEffects',
      summary: 'Show the effects of a proposal',
      description: 'Checks a proposal against the current data, and returns the effective values, tenants and instances that it changes. ' +
        'Validation hooks are called with `"dryRun":true`. Returns 404 unless the caller can read all tenants of the proposal.',
      tags: ['proposals'],
      params: idParams,
      response: { 200: proposalEffects, ...problems },
    },
  }, async (request) => {
    const record = await findProposal(app, request, request.params.id)
    const content = await readProposalContent(database.store, record.id)
    const reach = await readProposalReach(database, content, (tenant) => app.access.of(request).can('read', tenant))
    const noted = record.state === 'open' ? await readNotes(request, record, content, reach) : { notes: [] }
    const checks = await runChecks(request, record, content)
    const found = await app.consumers.list(request.owner, { tenant: 0, includes: (id) => reach.collections.has(id) })
    const planned = record.state === 'open' && record.rollout && await forecastFor(request, content, record.rollout)
    const access = app.access.of(request)
    // A tenant may have been renamed in the meantime.
    const consumers = found.consumers.filter((consumer) => access.can('read', consumer.tenant) && isReached(consumer, reach))
    const isPending = record.state === 'open' || isRolling(record)
    return {
      checks,
      reaches: [...reach.reaches].sort().slice(0, listedMax),
      reachesCount: reach.reaches.size,
      overriddenBy: [...reach.overriddenBy].sort().slice(0, listedMax),
      overriddenByCount: reach.overriddenBy.size,
      ...reach.isTruncated && { truncated: true },
      differences: isPending ? reach.differences : [],
      ...isPending && reach.hasMoreDifferences && { differencesTruncated: true },
      ...noted,
      consumers: consumers.slice(0, listedMax),
      consumersCount: consumers.length,
      gaps: gapsOf(found),
      ...planned && { forecast: planned },
    }
  })

  async function readNotes (
    request: FastifyRequest, record: ProposalRecord, content: ProposalContent, reach: ProposalReach
  ): Promise<{ notes: ReviewNote[], notesTruncated?: true }> {
    const { seesChecks } = new Permitted(app.access.of(request), database.access, record)
    const violations = content.skipsSchemas === true && seesChecks
      ? await readViolationNotes(app, request, finalWrite(record, content, { state: 'applied' }))
      : { notes: [], isTruncated: false }
    const all = [...await readReviewNotes(database, content, reach), ...violations.notes]
    const notes = [...groupBy(all, ({ type }) => type).values()].flatMap((each) => each.slice(0, reviewNotesMax))
    const isTruncated = violations.isTruncated || reach.isTruncated || notes.length < all.length
    return { notes, ...isTruncated && { notesTruncated: true } }
  }

  /** Like a dry run, this shows neither hooks nor hidden schemas to a caller who can only read. */
  async function runChecks (
    request: FastifyRequest, record: ProposalRecord, content: ProposalContent
  ): Promise<CheckResults> {
    const permitted = new Permitted(app.access.of(request), database.access, record)
    const isChecked = record.state === 'open' && permitted.seesChecks
    const results: CheckResults = []
    for (const { type, names, run } of checksOf(app, request, finalWrite(record, content, { state: 'applied' }))) {
      if (!isChecked || (type === 'schemas' && content.skipsSchemas === true)) {
        results.push({ type, names: [], result: 'skipped' })
        continue
      }
      results.push(await run().then(() => ({ type, names, result: 'passed' }), (error: unknown) => {
        if (!(error instanceof Problem)) throw error
        return { type, names, result: 'failed', detail: detailOf(app, error) }
      }))
    }
    return results
  }
}

function isReached ({ tenantId, inherit, collections }: Consumer, reach: ProposalReach): boolean {
  const { own, inherited } = reach.collections.get(Number(tenantId))!
  const isChanged = (name: string): boolean => own.has(name) || (inherit && inherited.has(name))
  return (collections ?? [...own, ...inherited]).some(isChanged)
}
