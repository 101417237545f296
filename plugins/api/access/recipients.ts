import { createPublicKey } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import type { RecipientChange } from '../../../model/access.ts'
import { Problem, type ProblemCode } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { keyIdOf } from '../../../model/sealed/cipher.ts'
import { recipientNamePattern } from '../../../model/sealed/format.ts'
import { recipientsMax, tenantRecipientsMax, type PublicKey, type RecipientRecord } from '../../../model/sealed/recipient.ts'
import { ownRecipients, unusedRecipient } from '../../../storage/read/recipients.ts'
import type { TenantNode } from '../../../storage/rows/catalog.ts'
import { rejectConditions } from '../../http/checks.ts'
import { consistencyQuery, missing, problems, tenantParams } from '../../http/route-schemas.ts'

const exampleKey = { kty: 'EC', crv: 'P-256', x: 'txC5pXOLIL7D5-rxhOU6MPCTe6QzFgsyP4uOF2wyNLM', y: 'qPCBMon4B6ic0RojtNwf1N9Zv4UgEnVLOYL0236qC3E' }
const example = { name: 'billing', tenant: 'acme', keyId: 'WI29mjzP2OcM-WA8hhY_Fk61G09o5kggbWUGG1Mjq28', publicKey: exampleKey }

const coordinate = (name: 'x' | 'y') => Type.String({
  pattern: '^[A-Za-z0-9_-]{43}$', description: `The coordinate ${name}, as Base64url.`, examples: [exampleKey[name]],
})

const publicKey = Type.Object({
  kty: Type.Literal('EC', { description: 'Type of the key.' }),
  crv: Type.Literal('P-256', { description: 'The curve.' }),
  x: coordinate('x'),
  y: coordinate('y'),
}, { additionalProperties: false, description: 'A public JSON Web Key. Never send the private member `d`.' })

const recipient = Type.Object({
  name: Type.String({ description: 'Name of the recipient.' }),
  tenant: Type.String({ description: 'Name of the tenant for which the recipient is registered.' }),
  keyId: Type.String({ description: 'Thumbprint of the key (RFC 7638). Sealed values contain it as `kid`.' }),
  publicKey,
}, { examples: [example] })

export const recipientList = Type.Object({
  recipients: Type.Array(recipient, { description: 'Those of the top-level tenant come first.' }),
}, { examples: [{ recipients: [example] }] })

const params = Type.Object({
  ...tenantParams().properties,
  name: Type.String({ pattern: recipientNamePattern.source, description: 'Name of the recipient.', examples: [missing] }),
})

/** Routes for the public keys for which writers seal values (docs/decisions/0161). */
export function recipientRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { access, database, raft } = app
  const tags = ['access']

  app.get('/tenants/:tenant/recipients', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'listRecipients',
      summary: 'List recipients',
      description: 'Returns the public keys for sealing values of a tenant: its own, and those of its ancestors. ' +
        'Requires `admin`, or one of the roles `read`, `write` and `propose` on the tenant.',
      tags,
      params: tenantParams(),
      querystring: consistencyQuery,
      response: { 200: recipientList, ...problems },
    },
  }, async (request) => {
    const reference = request.params.tenant
    assertMayList(request, reference)
    if (request.query.consistency === 'linearizable') await raft.readBarrier()
    // Rights and names can change during the read barrier.
    access.recheck(request)
    assertMayList(request, reference)
    const lineage = database.catalog.existingTenant(reference).path.map((id) => database.catalog.tenantById(id)!)
    const recipients = lineage.flatMap((tenant) => (
      ownRecipients(database.access, tenant).map((own) => render(own, tenant))))
    return { recipients }
  })

  app.put('/tenants/:tenant/recipients/:name', {
    config: { role: 'admin' },
    schema: {
      operationId: 'addRecipient',
      summary: 'Add a recipient',
      description: `Registers a public key for a tenant and its descendants. A tenant can have ${tenantRecipientsMax} of its own. ` +
        'Existing values stay as they are. Returns 409 if the name has another key.',
      tags,
      params,
      body: Type.Object({ publicKey }, { additionalProperties: false, examples: [{ publicKey: exampleKey }] }),
      response: { 200: recipient, ...problems },
    },
  }, async (request) => {
    const { name } = request.params
    const key = checkedKey(request.body.publicKey)
    const keyId = await keyIdOf(key)
    const { tenant, own } = await prepare(request, request.params.tenant)
    const existing = own.find((each) => each.name === name)
    if (existing?.keyId === keyId) return render(existing, tenant)
    if (existing !== undefined) throw new Problem('RECIPIENT_EXISTS', { tenant: tenant.name, name })
    if (own.length >= tenantRecipientsMax) throw new Problem('RECIPIENT_LIMIT_REACHED', { tenant: tenant.name, limit: tenantRecipientsMax })
    await makeRoom(request)
    const added = { tenantId: tenant.id, name, keyId, publicKey: key }
    await propose(request, { action: 'recipient-add', tenant: tenant.name, recipient: added })
    return render(added, tenant)
  })

  app.delete('/tenants/:tenant/recipients/:name', {
    config: { role: 'admin' },
    schema: {
      operationId: 'deleteRecipient',
      summary: 'Delete a recipient',
      description: 'Removes a public key, so that no new value is sealed for it. Its private key still opens the existing values and their history.',
      tags,
      params,
      response: { 204: Type.Null({ description: 'Deleted.' }), ...problems },
    },
  }, async (request, reply) => {
    const { name } = request.params
    const { tenant, own } = await prepare(request, request.params.tenant)
    const existing = own.find((each) => each.name === name)
    if (existing === undefined) throw new Problem('RECIPIENT_NOT_FOUND', { tenant: tenant.name, name })
    await propose(request, { action: 'recipient-delete', tenant: tenant.name, recipient: existing })
    return reply.code(204).send(null)
  })

  function assertMayList (request: FastifyRequest, reference: string): void {
    const caller = access.of(request)
    const name = database.catalog.tenant(reference)?.name ?? reference
    // `write` includes `propose`.
    const maySeal = caller.isAdmin || caller.can('propose', name)
    if (!maySeal) caller.assert('read', reference)
  }

  async function prepare (
    request: FastifyRequest, reference: string
  ): Promise<{ tenant: TenantNode, own: RecipientRecord[] }> {
    rejectConditions(request)
    await raft.readBarrier()
    access.recheck(request)
    const tenant = database.catalog.existingTenant(reference)
    return { tenant, own: ownRecipients(database.access, tenant) }
  }

  /** The recipients of a deleted tenant wait for an undo, until their places are needed. */
  async function makeRoom (request: FastifyRequest): Promise<void> {
    if (database.access.recipientCount < recipientsMax) return
    const unused = unusedRecipient(database.access, database.catalog)
    if (unused !== undefined) await propose(request, { action: 'recipient-delete', tenant: String(unused.tenantId), recipient: unused })
  }

  async function propose (request: FastifyRequest, change: RecipientChange): Promise<void> {
    const outcome = await raft.propose({ kind: 'access', epoch: database.access.epoch, change, ...app.authorOf(request) })
    if (!outcome.ok) throw new Problem<ProblemCode>(outcome.code, outcome.params)
  }
}

function render ({ name, keyId, publicKey }: RecipientRecord, tenant: TenantNode): Static<typeof recipient> {
  return { name, tenant: tenant.name, keyId, publicKey }
}

/** Returns the key in its canonical form, so that each key has one id. */
function checkedKey (key: PublicKey): PublicKey {
  try {
    const { x, y } = createPublicKey({ key: { ...key }, format: 'jwk' }).export({ format: 'jwk' })
    return { kty: 'EC', crv: 'P-256', x: x!, y: y! }
  } catch {
    throw new Problem('INVALID_FIELD', { field: '/publicKey', reason: 'is not a point on the curve P-256' })
  }
}
