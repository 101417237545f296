import { randomBytes } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { Static } from 'typebox'
import { leaseDescriptionCharactersMax, leaseKeysMax, leasesMax, leaseTtlSecondsMax } from '../../../model/expiry.ts'
import { validateMessage } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { Slices } from '../../../lib/pacing/slices.ts'
import type { Outcome, CommandDraft } from '../../../model/types.ts'
import { collectionNames } from '../../../storage/rows/catalog.ts'
import { isHeldBy, isUsableBy, type Lease } from '../../../storage/rows/leases.ts'
import type { Access } from '../../auth/callers/caller.ts'
import { checkFault, rejectConditions } from '../../http/checks.ts'
import { messageLimits } from '../../http/limits.ts'
import { referenceTo } from '../../http/references.ts'
import { attribution, leaseId, location, problems, withHeaders } from '../../http/route-schemas.ts'
import { fastRenewals } from './fast-renewals.ts'

/** Maximum number of keys that a list shows for each lease. */
const listedKeysMax = 10

const id = { ...leaseId, description: 'Id of the lease.' }
const ttlSeconds = Type.Integer({
  minimum: 1, maximum: leaseTtlSecondsMax, description: 'The lease ends if it is not renewed for this time.',
})
const descriptionPurpose = 'Tells people what the lease is for.'

const granted = {
  id,
  ttlSeconds,
  holder: Type.Optional(Type.String({ description: 'Identity of the caller that has created the lease. Absent for anonymous callers.' })),
  description: Type.Optional(Type.String({ description: descriptionPurpose })),
}

const exampleGrant = { id: '5f1c0e9a7b3d2c41', ttlSeconds: 15, holder: 'reports', description: 'nightly report' }
const example = {
  ...exampleGrant, secondsLeft: 12, keyCount: 1, keys: [{ tenant: 'acme', collection: 'jobs', key: 'nightly/5f1c0e9a7b3d2c41' }],
}

const lease = Type.Object({
  ...granted,
  ...attribution,
  secondsLeft: Type.Integer({ minimum: 0, description: 'Time until the lease ends without a renewal, rounded up. Can exceed `ttlSeconds` after an election.' }),
  keyCount: Type.Integer({ minimum: 0, description: 'Number of keys that belong to the lease.' }),
  keys: Type.Array(Type.Object({
    tenant: Type.String({ description: 'Name of the tenant.' }),
    collection: Type.String({ description: 'Name of the collection.' }),
    key: Type.String({ description: 'Name of the key.' }),
  }), { description: `The keys that the caller can read. A list shows at most ${listedKeysMax} for each lease.` }),
}, { examples: [example] })

type ShownLease = Static<typeof lease>

const leaseWithLock = Type.Object({
  ...lease.properties,
  lock: Type.Optional(Type.Object({
    tenant: Type.String({ description: 'Name that the tenant had when the key was written.' }),
    collection: Type.String({ description: 'Name of the collection.' }),
    name: Type.String({ description: 'Name of the lock.' }),
    token: Type.Integer({ minimum: 1, description: 'Revision at which the key was written.' }),
    waitsFor: Type.Optional({ ...leaseId, description: 'The oldest lease that has asked for this lock earlier. Absent if there is none.' }),
  }, {
    description: 'The lock that the lease has asked for, with its first key of the form `{name}/{id}`. ' +
      'Remains until the lease ends, also if the key is deleted or its tenant is renamed. Requires cluster version 3.',
  })),
}, { examples: [{ ...example, lock: { tenant: 'acme', collection: 'jobs', name: 'nightly', token: 1042 } }] })

const renewed = Type.Object({ id, ttlSeconds }, { examples: [{ id: example.id, ttlSeconds: 15 }] })

const params = Type.Object({ id })
const noQuery = Type.Object({}, { additionalProperties: false })

export const leasePage = Type.Object({
  leases: Type.Array(lease),
  next: Type.Optional(Type.String({ description: 'Value of `after` for the next page. Absent on the last page.' })),
}, { examples: [{ leases: [example] }] })

export const revokedLease = Type.Object({
  revision: Type.Integer({ minimum: 0, description: 'Revision of the database after the deletions.' }),
  deleted: Type.Integer({ minimum: 0, description: 'Number of deleted keys.' }),
}, { examples: [{ revision: 1043, deleted: 1 }] })

async function leases (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, raft, leaseTimers } = app
  const tags = ['leases']

  app.post('/leases', {
    config: { role: 'write', tenant: 'body' },
    schema: {
      operationId: 'grantLease',
      summary: 'Create a lease',
      description: 'Creates a lease that belongs to the caller. When the lease ends, one write deletes all keys that were written with its id. ' +
        `Requires the role \`write\` on any tenant. A cluster can have ${leasesMax} leases, and a lease ${leaseKeysMax} keys. ` +
        'Above this number, a reserve of another quarter serves callers that have fewer leases than are free in it. Others get `LEASE_LIMIT_REACHED`. ' +
        'A lease ends when its token is revoked.',
      tags,
      querystring: noQuery,
      body: Type.Object({
        ttlSeconds,
        description: Type.Optional(Type.String({
          description: descriptionPurpose,
          maxLength: leaseDescriptionCharactersMax,
          limits: (config: FastifyInstance['config']) => ({ ...messageLimits(config), maxLength: leaseDescriptionCharactersMax }),
        })),
      }, { additionalProperties: false, examples: [{ ttlSeconds: 15, description: 'nightly report' }] }),
      response: { 201: withHeaders(Type.Object(granted, { examples: [exampleGrant] }), location), ...problems },
    },
  }, async (request, reply) => {
    const { author: holder, attribution: details = {} } = checkedAccess(request).authored
    const { description } = request.body
    rejectConditions(request)
    if (description !== undefined) checkFault(validateMessage(description), '/description')
    const { isLow, freeBytes, neededBytes } = app.diskSpace
    if (isLow) throw new Problem('DISK_FULL', { freeBytes, neededBytes })
    const lease = { id: randomBytes(8).toString('hex'), ...request.body, ...(holder !== undefined && { holder }) }
    // The state machine adds the root, which it needs for the share.
    const { root, ...credential } = details
    await propose({ kind: 'lease-grant', lease: { ...lease, ...credential } })
    reply.code(201).header('location', referenceTo(`/leases/${lease.id}`, request.url))
    return lease
  })

  app.get('/leases', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'listLeases',
      summary: 'List leases',
      description: 'Returns one page of the caller\'s leases, ordered by id. Administrators get all leases.',
      tags,
      querystring: Type.Object({
        after: Type.Optional({ ...leaseId, description: 'Starts the page after this id.' }),
        limit: Type.Integer({ minimum: 1, maximum: 1000, default: 100, description: 'Maximum number of leases on the page.' }),
      }, { additionalProperties: false }),
      response: { 200: leasePage, ...problems },
    },
  }, async (request) => {
    const { after = '', limit } = request.query
    await raft.readBarrier()
    const { authored, isAdmin } = checkedAccess(request)
    const first = firstLeases(database.leases.byId.values(), limit + 1, (one) => (
      one.id > after && one.rollout === undefined && isVisible(one, { authored, isAdmin })))
    const page = first.slice(0, limit)
    const leases = await render(request, page, listedKeysMax)
    return { leases, ...(first.length > limit && { next: page.at(-1)!.id }) }
  })

  app.get('/leases/:id', {
    config: { role: 'any' },
    schema: {
      operationId: 'getLease',
      summary: 'Get a lease',
      description: 'Returns a lease with its keys. Returns 404 if the lease has ended, or if the caller is neither its holder nor an administrator.',
      tags,
      params,
      querystring: noQuery,
      response: { 200: leaseWithLock, ...problems },
    },
  }, async (request) => {
    const found = await find(request, request.params.id)
    const shown = (await render(request, [found], leaseKeysMax))[0]!
    if (found.lock === undefined) return shown
    const { tenantId, ...lock } = found.lock
    const ahead = database.leases.aheadOf(found.lock)
    return { ...shown, lock: { ...lock, ...(ahead !== undefined && { waitsFor: ahead.id }) } }
  })

  app.post('/leases/:id/renew', {
    config: { role: 'write', tenant: 'body' },
    schema: {
      operationId: 'renewLease',
      summary: 'Renew a lease',
      description: 'The lease then lasts for at least `ttlSeconds` from the moment at which the request was sent. Creates no revision. ' +
        'Returns 404 if the lease has ended, or if the caller is not its holder.',
      tags,
      params,
      querystring: noQuery,
      response: { 200: renewed, ...problems },
    },
  }, async (request) => {
    const { id } = request.params
    rejectConditions(request)
    if (request.body === undefined) app.allowFastPath(request, fastRenewals)
    return { id, ttlSeconds: await leaseTimers.renew(id, checkedAccess(request).authored) }
  })

  app.delete('/leases/:id', {
    config: { role: 'any' },
    schema: {
      operationId: 'revokeLease',
      summary: 'Revoke a lease',
      description: 'Ends a lease and deletes its keys in one write. The caller must be an administrator, or the holder with the role `write` on all keys. ' +
        'Returns 404 if the lease has ended, or if it belongs to another caller.',
      tags,
      params,
      querystring: noQuery,
      response: { 200: revokedLease, ...problems },
    },
  }, async (request) => {
    rejectConditions(request)
    const { id } = await find(request, request.params.id)
    const access = app.access.of(request)
    // An error with the id of the tenant does not reveal its current name.
    if (!access.isAdmin) for (const { tenant } of database.leases.keysOf(id)) access.assert('write', String(tenant))
    const { revision, written } = await propose({ kind: 'lease-revoke', id, ...access.authored })
    return { revision, deleted: written.length }
  })

  /** The permissions can change while a request sends its body or waits for the leader. */
  function checkedAccess (request: FastifyRequest): Access {
    app.access.recheck(request)
    return app.access.of(request)
  }

  async function propose (draft: CommandDraft): Promise<Outcome & { ok: true }> {
    const outcome = await raft.propose(draft)
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
    return outcome
  }

  async function find (request: FastifyRequest, id: string): Promise<Lease> {
    await raft.readBarrier()
    const [access, found] = [checkedAccess(request), database.leases.byId.get(id)]
    const isUsable = found !== undefined && (access.isAdmin || isUsableBy(found, access.authored, database.access))
    if (!isUsable) throw new Problem('LEASE_NOT_FOUND', { lease: id })
    return found
  }

  async function render (request: FastifyRequest, found: Lease[], keysMax: number): Promise<ShownLease[]> {
    const timesLeft = await leaseTimers.timesLeft(found.map(({ id }) => id))
    const access = checkedAccess(request)
    const rendered: ShownLease[] = []
    const slices = new Slices()
    for (const [at, { term, lock, tokenId, ...grant }] of found.entries()) {
      if (slices.isOver) await slices.next()
      const namesOf = collectionNames(database.catalog)
      const all = database.leases.keysOf(grant.id)
      const keys: ShownLease['keys'] = []
      for (const ids of all) {
        if (keys.length === keysMax) break
        const names = namesOf(ids)
        if (names !== null && access.can('read', names.tenant)) keys.push({ ...names, key: ids.key })
      }
      rendered.push({ ...grant, secondsLeft: Math.ceil(timesLeft[at]! / 1000), keyCount: all.length, keys })
    }
    return rendered
  }
}

function isVisible (lease: Lease, { authored, isAdmin }: Pick<Access, 'authored' | 'isAdmin'>): boolean {
  return isAdmin || isHeldBy(lease, authored)
}

/** Returns the matching leases with the smallest ids. Sorting all leases would delay other requests. */
function firstLeases (all: Iterable<Lease>, count: number, matches: (lease: Lease) => boolean): Lease[] {
  const smallest = (list: Lease[]): Lease[] => list.sort((a, b) => a.id < b.id ? -1 : 1).slice(0, count)
  let first: Lease[] = []
  let largest: string | null = null
  for (const lease of all) {
    if ((largest !== null && lease.id > largest) || !matches(lease) || first.push(lease) < 2 * count) continue
    first = smallest(first)
    largest = first.at(-1)!.id
  }
  return smallest(first)
}

export default fp(leases, { name: 'api/leases', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'expiry', 'metrics', 'tls', 'fast-path'] })
