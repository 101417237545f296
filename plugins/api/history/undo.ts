import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import { writeOf } from '../../../model/proposal-record.ts'
import { Type } from '../../../lib/schema-type.ts'
import { assertClusterVersion } from '../../../model/cluster-version.ts'
import type { Violations } from '../../../model/schema-violation.ts'
import { planUndo, type Undo } from '../../../storage/plan/undo.ts'
import { readWholeWrite, type WholeWrite } from '../../../storage/plan/whole-write.ts'
import type { DataRole } from '../../auth/rights/rights.ts'
import { checkFault } from '../../http/checks.ts'
import { messageHeader, newMessage, problems } from '../../http/route-schemas.ts'
import { Permitted } from '../../proposals/permitted.ts'
import { isSubmission } from '../../proposals/submit.ts'
import { boundValuesOf } from '../../schemas/bindings.ts'
import type { WriteRequest } from '../../writes/index.ts'
import { runPlan, type Plan } from '../../writes/run-plan.ts'
import { plannedChange, planNotes, rejectIdempotencyKey, sendPlan } from '../planned-write.ts'
import { plannedStaging, submission, submitted } from '../proposals/schemas.ts'
import { truncated, violations } from '../schemas/shared.ts'

const params = Type.Object({
  revision: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Any revision of the write.', examples: [1] }),
})

const body = Type.Object({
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
  }, { description: 'The write that is taken back.' }),
  previous: Type.Integer({ minimum: 0, description: 'The revision before the undo.' }),
  revision: Type.Integer({ minimum: 0, description: 'The revision after the undo. Equals `previous` if nothing was written.' }),
  plan: Type.String({ description: 'Identifies the changes. To make exactly these changes after a dry run, send it with the undo.' }),
  ...planNotes,
  violations: { ...violations, description: 'The rules of schemas that the restored values break.' },
  truncated,
  staging: plannedStaging,
  changes: Type.Array(Type.Object({
    ...plannedChange,
    name: Type.Optional(Type.String({ description: 'Only for `tenant-rename`: the name that the tenant gets.' })),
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

type Permission = Pick<WriteRequest, 'undoes'> & { role: DataRole, wasUndone?: true }

/** The route that takes back one atomic write. */
export function undoRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app

  app.post('/changes/:revision/undo', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'undoWrite',
      summary: 'Undo a write',
      description: 'Takes back the atomic write that contains a revision, in one atomic write. Other data stays as it is. ' +
        'Returns 409 if a later write has changed the same data. ' +
        'A tenant or collection that the write has created stays if it has gained anything since. ' +
        'Schemas do not refuse an undo. The response lists their violations instead. ' +
        'Requires the roles `read` and `write` on all tenants of the write. For an approved proposal, `propose` or `approve` can replace `write`. ' +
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
    return sendPlan(reply, await runPlan(request, reply, () => readUndo(request, request.params.revision)))
  })

  async function readUndo (request: FastifyRequest, revision: number): Promise<Plan> {
    // Changes of version 1 do not name the end of their write.
    assertClusterVersion(database, 2)
    const access = app.access.of(request)
    // The errors must not reveal the name of a hidden tenant.
    const whole = await readWholeWrite(database, revision, (change) => {
      if (!access.seesChange(change)) access.assert('read', undefined)
    })
    const permission = permissionFor(request, whole)
    const assertAllowed = (tenant: string): void => {
      if (!access.can('read', tenant)) access.assert('read', undefined)
      access.assert(permission.role, tenant)
    }
    const events = whole.scopes.filter(({ type, key }) => type === 'put' && key === null).length
    if (whole.scopes.length === 0) checkFault('is the abort of a rollout. To start it again, run: changewell proposals renew', 'revision')
    if (events === whole.scopes.length) throw new Problem('INVALID_FIELD', { field: 'revision', reason: 'is an event, and events cannot be undone' })
    const undo = await planUndo(database, whole, { authored: access.authored, assertAllowed })
    // A proposal is undone only once. The role of a repeated request permits no further change.
    if (permission.wasUndone && undo.changes.length > 0) app.prepareWrite(request, { then: undo.changes })
    const { changes, compare, expectedTenantNames, expectedCollections, tenants } = undo
    return {
      changes,
      revision: undo.current,
      write: { compare, expectedTenantNames, expectedCollections, skipsSchemas: true, ...permission },
      defaultMessage: `Undo revision ${whole.revision}`,
      subject: { undone: { previous: whole.previous, revision: whole.revision, events, tenants } },
      details: { ...undo.notes, ...await findViolations(request, undo) },
    }
  }

  /** The undo of an approved proposal needs no second person. */
  function permissionFor (request: FastifyRequest, { revision }: WholeWrite): Permission {
    const content = request.body as Static<typeof body>
    if (isSubmission(content)) return { role: content.propose === true ? 'propose' : 'write' }
    const record = [...database.proposals.byId.values()].find((each) => writeOf(each)?.revision === revision)
    if (record === undefined) return { role: 'write' }
    const role = new Permitted(app.access.of(request), database.access, record).roleFor('undo') ?? 'write'
    return record.state === 'applied' ? { role, undoes: record } : { role, wasUndone: true }
  }

  /** A check that is too slow, or finds no worker, must not stop the undo. */
  async function findViolations (request: FastifyRequest, { catalog, changes }: Undo): Promise<Violations> {
    const values = boundValuesOf(catalog, { then: changes })
    if (values.length === 0) return { violations: [] }
    try {
      return await app.schemas.checker.check(values, () => !request.socket.destroyed)
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      return { violations: [], truncated: true }
    }
  }
}
