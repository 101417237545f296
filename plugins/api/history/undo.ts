import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { validateTenantName } from '../../../model/names.ts'
import { newStateTypes, type NewState } from '../../../model/plan-note.ts'
import { Problem, type Problems } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { assertClusterVersion } from '../../../model/cluster-version.ts'
import { findNewState } from '../../../storage/plan/new-state.ts'
import { UndoStates } from '../../../storage/plan/undo-states.ts'
import { planUndo, type Undo } from '../../../storage/plan/undo.ts'
import { readWholeWrite, type WholeWrite } from '../../../storage/plan/whole-write.ts'
import { checkFault } from '../../http/checks.ts'
import { tenantNameLimits } from '../../http/limits.ts'
import { messageHeader, newMessage, problems } from '../../http/route-schemas.ts'
import { runPlan, type Plan } from '../run-plan.ts'
import { plannedChange, planNotes, rejectIdempotencyKey, sendPlan } from '../planned-write.ts'
import { isSubmission, plannedStaging, submission, submitted } from '../submission.ts'
import { truncated, violations } from '../violations.ts'
import { UndoRights } from './undo-rights.ts'

const params = Type.Object({
  revision: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Any revision of the write.', examples: [1] }),
})

const body = Type.Object({
  tenant: Type.Optional(Type.String({
    description: 'Takes back only the changes of the write in the tenant with this name and its descendants. Requires roles only there. The rest can be undone later.',
    limits: tenantNameLimits,
    examples: ['acme'],
  })),
  dryRun: Type.Optional(Type.Boolean({ description: 'Returns the changes without making them. Fails if validation hooks or quotas would reject them.' })),
  plan: Type.Optional(Type.String({ description: 'The `plan` of an earlier response. If the undo would now make other changes, it fails with the code `PLAN_OUTDATED`.', examples: ['k3VZ0d8rT1mQ5yXw'] })),
  message: Type.Optional(newMessage),
  ...submission,
}, { additionalProperties: false, examples: [{ dryRun: true }] })

export const undone = Type.Object({
  undone: Type.Object({
    previous: Type.Integer({ minimum: 0, description: 'The revision before the write.' }),
    revision: Type.Integer({ minimum: 1, description: 'The last revision of the write.' }),
    events: Type.Integer({ minimum: 0, description: 'Number of events in the write. They stay in the history.' }),
    tenants: Type.Array(Type.String(), { description: 'Names of the tenants that the write has changed, as they are after the undo.' }),
    isPart: Type.Optional(Type.Boolean({ description: 'Only with `tenant`: true if the write has other changes too, which this undo leaves alone. `events` and `tenants` describe the part.' })),
  }, { description: 'The write that is taken back.' }),
  previous: Type.Integer({ minimum: 0, description: 'The revision before the undo.' }),
  revision: Type.Integer({ minimum: 0, description: 'The revision after the undo. Equals `previous` if nothing was written.' }),
  plan: Type.String({ description: 'Identifies the changes. To make exactly these changes after a dry run, send it with the undo.' }),
  ...planNotes,
  newState: Type.Optional(Type.Object({
    type: Type.Enum([...newStateTypes], {
      description: '`value`: readers of the tenant, or of a new child, would get another value of the key than just before the write. ' +
        '`later-key`: the end of sharing would hide a key that was written later. ' +
        '`inheritance`: a restored tenant would inherit other values. ' +
        '`in-use`: a tenant or collection that the undo deletes or renames has later changes, later inherited values, recipients or instances. ' +
        '`redo`: the write has taken back a proposal or a rollout. ' +
        '`unknown`: the values are too many to compare, their history is trimmed, or the instances are not known.',
    }),
    tenant: Type.Optional(plannedChange.tenant),
    collection: plannedChange.collection,
    key: plannedChange.key,
  }, { description: 'The first reason why the undo is more than a return to earlier values. It then needs the role `write` or a proposal, and obeys protections and freezes. Only a dry run always looks for such a reason.' })),
  violations: { ...violations, description: 'The rules of schemas that the restored values break.' },
  truncated,
  staging: plannedStaging,
  changes: Type.Array(Type.Object({
    ...plannedChange,
    name: Type.Optional(Type.String({ description: 'Only for `tenant-rename`: the name that the tenant gets.' })),
    inheritedFrom: Type.Optional(Type.String({ description: 'The tenant whose value of the key applies again after a `delete`, or whose sealed value a new key overrides.' })),
    inherited: Type.Optional(Type.Any({ description: 'The value of `inheritedFrom`. Absent if the response would have more than 32 MiB of values.' })),
  }), { description: 'The changes of the undo, in order.' }),
}, {
  examples: [{
    undone: { previous: 1041, revision: 1042, events: 0, tenants: ['acme'] },
    previous: 1049,
    revision: 1050,
    plan: 'k3VZ0d8rT1mQ5yXw',
    notes: [],
    violations: [],
    changes: [{ type: 'put', tenant: 'acme', collection: 'settings', key: 'checkout', before: 5, data: 3 }],
  }],
})

type UndoRequest = FastifyRequest<{ Params: Static<typeof params>, Body: Static<typeof body> }>

/** The route that takes back one atomic write. */
export function undoRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, seams } = app

  app.post('/changes/:revision/undo', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'undoWrite',
      summary: 'Undo a write',
      description: 'Takes back the atomic write that contains a revision, in one atomic write. Other data stays as it is. ' +
        'Returns 409 if a later write has changed the same data, unless that write was taken back. ' +
        'A tenant or collection that the write has created stays if it has gained anything since. ' +
        'Schemas do not refuse an undo. The response lists their violations instead. ' +
        'Requires the roles `read` and `write` on all tenants of the write, or on `tenant`. ' +
        'An undo that only returns to earlier values passes protections and freezes, and ignores `rollout`. If the write was an approved proposal, `propose` or `approve` can then replace `write`. ' +
        'A response with status 403 has the member `undo`, whose `parts` lists the values for `tenant` that the caller can use. ' +
        'A retry is safe: if all data of the write is already as it was before, the response has no changes. ' +
        'Returns 404 if the revision does not exist yet, and 410 if the history no longer has the whole write.',
      tags: ['changes'],
      params,
      headers: Type.Object(messageHeader),
      querystring: Type.Object({}, { additionalProperties: false }),
      body,
      response: { 200: undone, 202: submitted, ...problems },
    },
  }, async (request, reply) => {
    rejectIdempotencyKey(request, 'a repeated undo changes nothing')
    const { tenant } = request.body
    if (tenant !== undefined) checkFault(validateTenantName(tenant), '/tenant')
    const rights = new UndoRights(database, seams.plans, app.access.of(request), tenant)
    let obstacle: NewState | undefined
    const readPlan = (): Promise<Plan> => readUndo(request, rights, (found) => { obstacle = found })
    try {
      return sendPlan(reply, await runPlan(request, reply, readPlan))
    } catch (error) {
      throw error instanceof Problem ? await withAdvice(request, rights, error, obstacle) : error
    }
  })

  /** @param onObstacle called if a role that permits a return to earlier values does not permit this undo */
  async function readUndo (
    request: UndoRequest, rights: UndoRights, onObstacle: (newState: NewState) => void
  ): Promise<Plan> {
    // Changes of version 1 do not name the end of their write.
    assertClusterVersion(database, 2)
    const { body: content } = request
    const access = app.access.of(request)
    const whole = await rights.readWrite(request.params.revision)
    const events = whole.scopes.filter(({ type, key }) => type === 'put' && key === null).length
    assertUndoable(whole, events, content.tenant)
    const record = rights.recordOf(whole)
    const isDirect = !isSubmission({ ...content, rollout: false })
    const role = content.propose === true ? 'propose' : isDirect ? await rights.roleFor(record) : 'write'
    const needsReturn = isDirect && role !== 'write'
    const { protections = [], freezes = [] } = database.settings
    const isJudged = content.dryRun === true || needsReturn || (isDirect && protections.length + freezes.length > 0)
    const undo = await planUndo(database, whole, {
      authored: access.authored,
      assertAllowed (tenant) {
        if (!access.can('read', tenant)) access.assert('read', undefined)
        access.assert(role, tenant)
      },
      keeps: (tenant) => rights.keeps(tenant, role),
      needsDescendants: isJudged,
    })
    const { changes, compare, expectedTenantNames, expectedCollections, tenants } = undo
    const newState = isJudged ? await findNewState(database, whole, undo, seams.plans.consumedFor(request)) : undefined
    // A proposal is undone only once. The role of a repeated request permits no further change.
    if (needsReturn && changes.length > 0 && (newState || record!.state !== 'applied')) {
      if (newState) onObstacle(newState)
      app.prepareWrite(request, { then: changes })
    }
    const isRepair = isDirect && newState === null
    // A repair needs no stages.
    if (isRepair) delete content.rollout
    const endsRecord = record?.state === 'applied' && !isSubmission(content) && await leavesNothing(request, whole, undo)
    await new UndoStates(database, whole, undo).addInherited()
    const broken = await seams.schemas.violationsOf(undo.catalog, changes, () => !request.socket.destroyed)
    const { previous, revision, isPart } = whole
    const conditions = { compare, expectedTenantNames, expectedCollections }
    return {
      changes,
      revision: undo.current,
      write: { ...conditions, skipsSchemas: true, role, isRepair, ...endsRecord && { undoes: record } },
      defaultMessage: `Undo ${isPart ? 'a part of ' : ''}revision ${revision}`,
      subject: { undone: { previous, revision, events, tenants, ...isPart && { isPart } } },
      details: { ...undo.notes, ...newState && { newState }, ...broken },
    }
  }

  /** Returns true unless the undo of a part leaves other changes of its write in effect. */
  async function leavesNothing (request: FastifyRequest, write: WholeWrite, { changes }: Undo): Promise<boolean> {
    if (!write.isPart) return true
    try {
      const whole = await readWholeWrite(database, write.revision, () => true)
      const rest = await planUndo(database, whole, { authored: app.access.of(request).authored, assertAllowed () {} })
      return rest.changes.length === changes.length
    } catch (error) {
      if (error instanceof Problem) return false
      throw error
    }
  }

  async function withAdvice (
    request: UndoRequest, rights: UndoRights, problem: Problem, newState: NewState | undefined
  ): Promise<Problem> {
    if (problem.code === 'UNDO_CONFLICT') {
      const conflict = problem.params as Problems['UNDO_CONFLICT']
      const mayWrite = app.access.of(request).can('write', conflict.tenant)
      return mayWrite ? problem : new Problem('UNDO_CONFLICT', { ...conflict, lacksWrite: true })
    }
    if (problem.code !== 'FORBIDDEN') return problem
    const refusal = problem.params as Problems['FORBIDDEN']
    const { revision } = request.params
    const advice = newState === undefined ? await rights.adviceFor(revision, refusal.mayPropose === true) : { newState }
    return new Problem('FORBIDDEN', { ...refusal, undo: { revision, ...advice } }, { pointer: problem.pointer })
  }
}

function assertUndoable ({ scopes }: WholeWrite, events: number, tenant: string | undefined): void {
  if (scopes.length > events) return
  if (tenant !== undefined) checkFault('has no change in this write that can be undone', '/tenant')
  if (events > 0) checkFault('is an event, and events cannot be undone', 'revision')
  checkFault('is the abort of a rollout, which can only be renewed. To find its id, run: changewell rollouts --all', 'revision')
}
