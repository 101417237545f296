import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { validateMessage } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../model/schema-type.ts'
import type { Compare, Operation } from '../../model/types.ts'
import { writeStartOf } from '../../storage/read/write-bounds.ts'
import { checkFault } from '../http/checks.ts'
import {
  collectionNameLimits, expiryLimits, keyLimits, referenceLimits, tenantNameLimits, type Limits,
} from '../http/limits.ts'
import { data, newExpiry, newMessage, newTags, problems, writeHeaders } from '../http/schemas.ts'
import type { SuccessfulOutcome } from '../writes/index.ts'

/** Interval between reads of the history while a snapshot is being installed. */
const retryMs = 50

/** The fields of each kind of change, besides `type` and `tenant`. */
const fieldsOf = {
  put: ['collection', 'key', 'data', 'ifRevision', 'ttlSeconds', 'lease'],
  delete: ['collection', 'key', 'ifRevision'],
  'tenant-create': [] as string[],
  'collection-create': ['collection'],
}

const optionalFields = ['ifRevision', 'ttlSeconds', 'lease']

/** States these rules in the OpenAPI document. */
const changeLimits: Limits = (config) => ({
  ...expiryLimits(config),
  oneOf: Object.entries(fieldsOf).map(([type, fields]) => ({
    required: [...type === 'put' ? [] : ['type'], ...fields.filter((field) => !optionalFields.includes(field))],
    properties: {
      type: { const: type },
      ...Object.fromEntries(fieldsOf.put.map((field) => [field, fields.includes(field)])),
      ...type === 'tenant-create' && { tenant: tenantNameLimits(config) },
      ...type === 'collection-create' && { collection: collectionNameLimits(config) },
    },
  })),
})

const change = Type.Object({
  type: Type.Optional(Type.Enum(['put', 'delete', 'tenant-create', 'collection-create'], { default: 'put', description: 'Kind of change.' })),
  tenant: Type.String({ description: 'Name or id of the tenant.', limits: referenceLimits }),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.', limits: referenceLimits })),
  key: Type.Optional(Type.String({ description: 'Name of the key.', limits: keyLimits })),
  ...newExpiry,
  data: Type.Optional(data),
  ifRevision: Type.Optional(Type.Integer({
    // In the Raft log, MAX_SAFE_INTEGER means "any revision".
    minimum: 0, maximum: Number.MAX_SAFE_INTEGER - 1, description: 'Required revision of the key before the import. 0 requires that the key does not exist.',
  })),
}, { additionalProperties: false, limits: changeLimits })

const body = Type.Object({
  changes: Type.Array(change, { minItems: 1, maxItems: importChangesMax, description: 'The changes to make, in order.' }),
  tags: Type.Optional(newTags),
  message: Type.Optional(newMessage),
  dryRun: Type.Optional(Type.Boolean({ description: 'Writes nothing, but fails if the import would fail. Validation hooks are called with `"dryRun":true`.' })),
}, {
  additionalProperties: false,
  examples: [{ changes: [{ type: 'put', tenant: 'acme', collection: 'settings', key: 'example', data: 3 }], message: 'Release 42', dryRun: true }],
})

export const imported = Type.Object({
  previous: Type.Integer({ minimum: 0, description: 'The revision before the import.' }),
  revision: Type.Integer({ minimum: 0, description: 'The revision after the import. Equals `previous` for a dry run.' }),
}, { examples: [{ previous: 1042, revision: 1043 }] })

async function imports (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { bodyBytesMax } = app.config

  app.post('/imports', {
    config: { role: 'write', tenant: 'body' },
    bodyLimit: Math.max(bodyBytesMax, Math.min(4 * bodyBytesMax, importBytesMax)),
    schema: {
      operationId: 'importChanges',
      summary: 'Import data',
      description: 'Creates tenants and collections, and puts and deletes keys, in one atomic write. ' +
        `The body can be four times as large as other bodies, up to ${importBytesMax / 1024 / 1024} MiB.`,
      tags: ['changes'],
      headers: writeHeaders,
      querystring: Type.Object({}, { additionalProperties: false }),
      body,
      response: { 200: imported, ...problems },
    },
  }, async (request, reply) => {
    const { changes, tags, message, dryRun } = request.body
    if (message !== undefined) checkFault(validateMessage(message), '/message')
    const then = changes.map((one, place) => operationOf(one, `/changes/${place}`, message, bodyBytesMax))
    if (tags !== undefined) for (const operation of then) operation.tags = tags
    const conditional = [...changes.keys()].filter((place) => changes[place]!.ifRevision !== undefined)
    const compare = conditional.map((place) => {
      const { tenant, collection, key, ifRevision } = changes[place]!
      return { tenant, collection, key, revision: ifRevision } as Compare
    })
    const at = (branch: string, place: number): string => `/changes/${branch === 'compare' ? conditional[place] : place}`
    const write = { compare, then, at, fields: { tags: '/tags' } }
    if (dryRun === true) {
      await app.tryWrite(request, write)
      return { previous: app.database.revision, revision: app.database.revision }
    }
    const { written: [first], revision } = await app.write(request, reply, write, (done) => done) as SuccessfulOutcome
    // The first put can create an inherited collection, which is an earlier change of the same write.
    const mayStartEarlier = then[0]!.type === 'put' && first!.created
    const start = mayStartEarlier ? await findStart(first!.revision) : first!.revision
    return { previous: start - 1, revision }
  })

  /**
   * Returns the first revision of an applied write. Waits if a snapshot is being installed. The error of the read must
   * not reach the client, because NOT_READY and STORAGE_FAILED say that nothing was written.
   *
   * @throws Problem OUTCOME_UNKNOWN
   */
  async function findStart (revision: number): Promise<number> {
    const deadline = performance.now() + app.config.writeTimeoutSeconds * 1000
    for (;;) {
      try {
        return await writeStartOf(app.database.store, revision)
      } catch (error) {
        const isInstalling = error instanceof Problem && error.code === 'NOT_READY'
        if (!isInstalling || performance.now() > deadline) {
          throw new Problem('OUTCOME_UNKNOWN', { reason: 'the history of the import is not readable' }, { cause: error })
        }
        await sleep(retryMs)
      }
    }
  }
}

/** @throws Problem INVALID_FIELD, BODY_TOO_LARGE */
function operationOf (
  content: Static<typeof change>, pointer: string, message: string | undefined, valueBytesMax: number
): Operation {
  const { type = 'put', ifRevision, data: value, ...names } = content
  for (const field of fieldsOf.put) {
    const isAllowed = fieldsOf[type].includes(field)
    if (field in content === isAllowed || (isAllowed && optionalFields.includes(field))) continue
    throw new Problem('INVALID_FIELD', { field: `${pointer}/${field}`, reason: `is ${isAllowed ? 'required' : 'not allowed'} in a ${type}` })
  }
  const bytes = (value as RawJson | undefined)?.bytes
  if ((bytes?.length ?? 0) > valueBytesMax) throw new Problem('BODY_TOO_LARGE', { limitBytes: valueBytesMax }, { pointer })
  return { type, ...names, ...bytes && { data: bytes }, ...message !== undefined && { message } }
}

export default fp(imports, { name: 'api/imports', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'writes'] })
