import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { validateMessage } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../model/schema-type.ts'
import type { Violations } from '../../../model/schema-violation.ts'
import { planUndo, type Undo } from '../../../storage/read/undo.ts'
import { readWholeWrite, type WholeWrite } from '../../../storage/read/whole-write.ts'
import { checkFault } from '../../http/checks.ts'
import { messageHeader, newMessage, problems } from '../../http/route-schemas.ts'
import { sendJson } from '../../http/send-json.ts'
import { boundValuesOf } from '../../schemas/bindings.ts'
import {
  messageOf, operationsOf, plannedChange, planNotes, renderPlan, renderWithChanges, shouldPlanAgain, writePlan,
} from '../planned-write.ts'
import { truncated, violations } from '../schemas/shared.ts'

const params = Type.Object({
  revision: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Any revision of the write.', examples: [1] }),
})

const body = Type.Object({
  dryRun: Type.Optional(Type.Boolean({ description: 'Returns the changes without making them. Fails if validation hooks or quotas would reject them.' })),
  plan: Type.Optional(Type.String({ description: 'The `plan` of an earlier response. If the undo would now make other changes, it fails with the code `PLAN_OUTDATED`.', examples: ['k3VZ0d8rT1mQ5yXw'] })),
  message: Type.Optional(newMessage),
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

/** The route that takes back one atomic write. */
export function undoRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app

  app.post('/changes/:revision/undo', {
    config: { role: 'write', tenant: 'body', takesTurn: true },
    schema: {
      operationId: 'undoWrite',
      summary: 'Undo a write',
      description: 'Takes back the atomic write that contains a revision, in one atomic write. Other data stays as it is. ' +
        'Returns 409 if a later write has changed the same data. ' +
        'A tenant or collection that the write has created stays if it has gained anything since. ' +
        'Schemas do not refuse an undo. The response lists their violations instead. ' +
        'Requires the roles `read` and `write` on all tenants of the write. ' +
        'A retry is safe: if all data of the write is already as it was before, the response has no changes. ' +
        'Returns 404 if the revision does not exist yet, and 410 if the history no longer has the whole write.',
      tags: ['changes'],
      params,
      headers: Type.Object(messageHeader),
      querystring: Type.Object({}, { additionalProperties: false }),
      body,
      response: { 200: undone, ...problems },
    },
  }, async (request, reply) => {
    const { dryRun = false, plan: previewed, message } = request.body
    checkRequest(request, message)
    for (let attempt = 1; ; attempt++) {
      await app.raft.readBarrier()
      const { whole, events, undo } = await readUndo(request, request.params.revision)
      const { changes, compare, expectedTenantNames, expectedCollections, current, notes } = undo
      const plan = await renderPlan(changes)
      // Without changes, the response to an earlier attempt may have been lost.
      const isOutdated = previewed !== undefined && previewed !== plan.id && changes.length > 0
      if (isOutdated) throw new Problem('PLAN_OUTDATED', { revision: current })
      const broken = await findViolations(request, undo)
      const then = operationsOf(changes, messageOf(request, message, `Undo revision ${whole.revision}`))
      const write = { compare, then, expectedTenantNames, expectedCollections, skipsSchemas: true }
      let revisions = { previous: current, revision: current }
      try {
        if (changes.length > 0 && dryRun) await app.tryWrite(request, write)
        if (changes.length > 0 && !dryRun) revisions = await writePlan(request, reply, write)
      } catch (error) {
        if (shouldPlanAgain(error, attempt)) continue
        throw error
      }
      const undone = { previous: whole.previous, revision: whole.revision, events, tenants: undo.tenants }
      return sendJson(reply, renderWithChanges({ undone, ...revisions, plan: plan.id, ...notes, ...broken }, plan))
    }
  })

  function checkRequest (request: FastifyRequest, message: string | undefined): void {
    if (request.headers['idempotency-key'] !== undefined) {
      throw new Problem('INVALID_FIELD', { field: 'idempotency-key', reason: 'is not supported: a repeated undo changes nothing' })
    }
    if (message !== undefined) checkFault(validateMessage(message), '/message')
    app.prepareWrite(request, { then: [] })
  }

  async function readUndo (
    request: FastifyRequest, revision: number
  ): Promise<{ whole: WholeWrite, events: number, undo: Undo }> {
    const { clusterVersion } = database
    // Changes of version 1 do not name the end of their write.
    if (clusterVersion < 2) throw new Problem('CLUSTER_VERSION_TOO_LOW', { required: 2, clusterVersion })
    const access = app.access.of(request)
    // The errors must not reveal the name of a hidden tenant.
    const whole = await readWholeWrite(database, revision, (change) => {
      if (!access.seesChange(change)) access.assert('read', undefined)
    })
    const assertAllowed = (tenant: string): void => {
      if (!access.can('read', tenant)) access.assert('read', undefined)
      access.assert('write', tenant)
    }
    const events = whole.scopes.filter(({ type, key }) => type === 'put' && key === null).length
    if (events === whole.scopes.length) throw new Problem('INVALID_FIELD', { field: 'revision', reason: 'is an event, and events cannot be undone' })
    const undo = await planUndo(database, whole, { authored: access.authored, assertAllowed })
    return { whole, events, undo }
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
