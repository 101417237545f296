import { allRights, tokenIdentity, type AccessChange } from '../../../model/access.ts'
import { encodeCollectionUpdate } from '../../../model/collection-update.ts'
import type { AppliedConfiguration } from '../../../storage/database/database.ts'
import type {
  ExpectedTenantName, Command, NodeCommand, NodeRemoveCommand, Operation, Receipt, RejectCommand, TenantLimits,
  Webhook, WriteCommand, WritesCommand,
} from '../../../model/types.ts'
import fc from '../fast-check.ts'

const tenantName = fc.constantFrom('a', 'b', 'a/x', 'a/y', 'a/x/deep')
/** A tenant name or a small id. Ids are revisions, so the first tenants have small ids. */
const tenantReference = fc.oneof({ weight: 3, arbitrary: tenantName }, { weight: 1, arbitrary: fc.constantFrom('1', '2', '3', '4') })
/** Some names start with the id of a tenant (`1/x`). The database must not replace this id with the tenant's name. */
const newName = fc.oneof({ weight: 5, arbitrary: tenantName }, { weight: 1, arbitrary: fc.constantFrom('1/x', '3/x', '1/x/deep') })
const collectionName = fc.constantFrom('c', 'd')
const keyName = fc.constantFrom('k', 'l', 'ключ')
const tags = fc.array(fc.constantFrom('red', 'blue', 'redder'), { maxLength: 2 })
const data = fc.jsonValue({ maxDepth: 2 }).map((value) => Buffer.from(JSON.stringify(value)))
const place = { tenant: tenantReference, collection: collectionName, key: keyName }

const temporary = { ttlSeconds: fc.constant(60), keepPrevious: fc.constant(true) }

const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 8, arbitrary: fc.record({ type: fc.constant('put' as const), ...place, tags, data }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('put' as const), ...place, ...temporary, tags, data }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('put' as const), tags, data }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('put' as const), tenant: tenantReference, data }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('put' as const), tenant: tenantReference, collection: collectionName, data }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant('delete' as const), ...place, tags }) },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('tenant-create' as const), tenant: newName }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('tenant-rename' as const), tenant: tenantReference, name: newName }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('tenant-delete' as const), tenant: tenantReference, recursive: fc.boolean() }) },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('collection-create' as const), tenant: tenantReference, collection: collectionName }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('collection-delete' as const), tenant: tenantReference, collection: collectionName, recursive: fc.boolean() }) }
)

const compare = fc.record({
  tenant: tenantReference, collection: collectionName, key: keyName, revision: fc.oneof(fc.constantFrom(0, 'exists' as const), fc.integer({ min: 1, max: 12 })),
})

/** Usually empty, because the database rejects a write that expects a wrong tenant name. */
const expectedTenantNames = fc.oneof(
  { weight: 6, arbitrary: fc.constant<ExpectedTenantName[]>([]) },
  { weight: 1, arbitrary: fc.array(fc.record({ id: fc.constantFrom('1', '2', '3', '4'), name: fc.option(tenantName) }), { minLength: 1, maxLength: 2 }) }
)

/** Number of generated receipts with a unique id. The receipts of deduplicated writes can have the same id. */
let receipts = 0

/** Deadlines are in the same range as the timestamps of commands, so some writes expire. */
const receipt: fc.Arbitrary<Receipt> = fc.record({
  which: fc.nat({ max: 3 }),
  deadline: fc.integer({ min: 1_000_000, max: 2_000_000 }),
  kept: fc.integer({ min: 0, max: 1_000_000 }),
  isDeduplicated: fc.boolean(),
}).map(({ which, deadline, kept, isDeduplicated }) => {
  const id = Buffer.alloc(10, which)
  if (!isDeduplicated) id.writeUInt32BE(0x80000000 + receipts++)
  return { id, deadline, keptUntil: deadline + kept, isDeduplicated }
})

/** Writes that often conflict, because there are few tenants, collections and keys. */
const atomicWrite: fc.Arbitrary<WriteCommand> = fc.record({
  kind: fc.constant('write' as const),
  timestamp: fc.integer({ min: 1_000_000, max: 2_000_000 }),
  receipt,
  compare: fc.array(compare, { maxLength: 1 }),
  then: fc.array(operation, { minLength: 1, maxLength: 4 }),
  else: fc.array(operation, { maxLength: 2 }),
  expectedTenantNames,
}, { requiredKeys: ['kind', 'timestamp', 'compare', 'then'] })

/** Several independent writes in one command. */
const writeWithParts: fc.Arbitrary<WriteCommand> = fc.record({
  timestamp: fc.integer({ min: 1_000_000, max: 2_000_000 }),
  receipt,
  writes: fc.array(fc.record({
    compare: fc.array(compare, { maxLength: 1 }), then: fc.array(operation, { minLength: 1, maxLength: 2 }),
  }), { minLength: 2, maxLength: 4 }),
  expectedTenantNames,
}).map(({ writes, ...common }) => ({
  kind: 'write',
  ...common,
  compare: writes.flatMap(({ compare }) => compare),
  then: writes.flatMap(({ then }) => then),
  parts: writes.map(({ compare, then }) => ({ compare: compare.length, then: then.length })),
}))

export const write = fc.oneof({ weight: 4, arbitrary: atomicWrite }, { weight: 1, arbitrary: writeWithParts })

/** Independent writes that share a log entry. */
export const combinedWrites: fc.Arbitrary<WritesCommand> = fc.record({
  timestamp: fc.integer({ min: 1_000_000, max: 2_000_000 }), writes: fc.array(write, { minLength: 2, maxLength: 5 }),
}).map(({ timestamp, writes }) => ({ kind: 'writes', timestamp, writes: writes.map((one) => ({ ...one, timestamp })) }))

/** Rejections of deduplicated writes. A node can propose such a rejection more than once. */
export const rejection: fc.Arbitrary<RejectCommand> = fc.record({
  kind: fc.constant('reject' as const),
  timestamp: fc.integer({ min: 1_000_000, max: 2_000_000 }),
  receipt: receipt.filter(({ isDeduplicated }) => isDeduplicated),
  code: fc.constant('WRITE_REJECTED' as const),
  params: fc.constant({ hook: 'h', reason: 'no' }),
})

/** Creates a tenant and a collection, which most random operations need. */
export const beginning: WriteCommand = {
  kind: 'write',
  timestamp: 1,
  compare: [],
  then: [{ type: 'tenant-create', tenant: 'a' }, { type: 'collection-create', tenant: 'a', collection: 'c' }],
}

const hook: Webhook = { name: 'h', url: 'https://h', headers: { a: 'b' }, timeoutMs: 1, onFailure: 'fail-open' }

/** Commands that the leader proposes itself. */
export const housekeeping: fc.Arbitrary<Command> = fc.oneof(
  fc.record({ kind: fc.constant('trim' as const), timestamp: fc.constant(1), firstRevision: fc.integer({ min: 1, max: 40 }) }),
  fc.record({ kind: fc.constant('forget' as const), timestamp: fc.constant(1) }),
  fc.record({
    kind: fc.constant('settings' as const),
    timestamp: fc.constant(1),
    settings: fc.record(
      {
        historyChanges: fc.constantFrom(null, 5),
        heartbeatMs: fc.nat(),
        electionMs: fc.nat(),
        webhooks: fc.constantFrom<Webhook[]>([], [hook]),
        tenants: fc.constantFrom<TenantLimits[]>([], [{ tenant: 'a', keysMax: 1 }, { tenant: '1', bytesMax: 3 }]),
      },
      { requiredKeys: [] }
    ),
  }),
  fc.record({ kind: fc.constant('bootstrap' as const), timestamp: fc.constant(1), clusterId: fc.constantFrom('a', 'b') })
)

/** Removes any changes. A real leader removes only the oldest changes of a tenant, and backups depend on this. */
export const tenantTrim: fc.Arbitrary<Command> = fc.record({
  kind: fc.constant('trim-tenants' as const),
  timestamp: fc.constant(1),
  revisions: fc.uniqueArray(fc.integer({ min: 1, max: 40 }), { maxLength: 10 }),
})

const nodeId = fc.constantFrom('n1', 'n2', 'n3', 'n4')
const address = fc.constantFrom('', 'a:1', 'b:1')
const timestamp = fc.integer({ min: 1_000_000, max: 2_000_000 })

export const nodeCommand: fc.Arbitrary<NodeCommand | NodeRemoveCommand> = fc.oneof(
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('node' as const),
      timestamp,
      id: nodeId,
      role: fc.constantFrom('voter' as const, 'voter' as const, 'replica' as const, null),
      peerAddress: address,
      apiAddress: address,
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('node-remove' as const), timestamp, id: nodeId }) }
)

/** Random voters and learners. The database does not interpret the bytes. */
export const configuration: fc.Arbitrary<AppliedConfiguration> = fc.record({
  parts: fc.array(fc.constantFrom('voter', 'voter', 'learner', 'none'), { minLength: 4, maxLength: 4 }),
  bytes: fc.uint8Array({ maxLength: 20 }),
}).map(({ parts, bytes }) => {
  const are = (part: string): string[] => ['n1', 'n2', 'n3', 'n4'].filter((_, at) => parts[at] === part)
  return { bytes: Buffer.from(bytes), voters: are('voter'), learners: are('learner') }
})

export const version3: Command = { kind: 'cluster-version', timestamp: 1, version: 3 }

const tokenName = fc.constantFrom('parent', 'child')
/** A name can return with another id. The empty id is that of a token from before cluster version 3. */
const tokenId = fc.constantFrom('1', '1', '1', '1', '')
const hash = fc.constantFrom('old', 'new')
const leaseId = fc.constantFrom('a', 'b').map((digit) => digit.repeat(16))

const token = fc.record({ name: tokenName, id: tokenId, hash, expiresAt: fc.option(timestamp, { freq: 2 }) })
  .map(({ name, id, hash, expiresAt }) => ({
    name,
    ...id !== '' && { id },
    rights: allRights,
    hash: `${name} ${hash}`,
    expiresAt,
    ...name === 'child' ? { creator: tokenIdentity('parent'), parent: 'parent' } : { creator: null },
    createdAt: 1,
  }))

const accessChange: fc.Arbitrary<AccessChange> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ action: fc.constant('token-create' as const), token }) },
  { weight: 1, arbitrary: fc.record({ action: fc.constant('token-rotate' as const), token }) },
  { weight: 1, arbitrary: fc.record({ action: fc.constant('token-revoke' as const), name: tokenName }) },
  { weight: 2, arbitrary: fc.record({ action: fc.constant('token-expire' as const), names: fc.uniqueArray(tokenName) }) },
  { weight: 1, arbitrary: fc.constant({ action: 'rule-delete' as const, subject: 'user:ann' }) }
)

const expectedToken = fc.record({ name: tokenName, id: tokenId, hash: fc.option(hash) })
  .map(({ name, id, hash }) => ({ name, id, ...hash !== null && { hash: `${name} ${hash}` } }))

const accessCommand: fc.Arbitrary<Command> = fc.record({
  kind: fc.constant('access' as const),
  timestamp,
  epoch: fc.oneof({ weight: 4, arbitrary: fc.constant(1000) }, { weight: 1, arbitrary: fc.nat({ max: 3 }) }),
  expectedTokens: fc.constantFrom(0, 0, 2).chain((maxLength) => fc.array(expectedToken, { maxLength })),
  change: accessChange,
  author: tokenName.map(tokenIdentity),
})

const tokenWrite: fc.Arbitrary<Command> = fc.record({
  name: tokenName, tokenId, timestamp, key: keyName, lease: fc.option(leaseId, { freq: 2 }),
}).map(({ name, tokenId, timestamp, key, lease }) => ({
  kind: 'write',
  timestamp,
  author: tokenIdentity(name),
  attribution: { tokenId, ...name === 'child' && { root: tokenIdentity('parent') } },
  compare: [],
  then: [{ type: 'put', tenant: 'a', collection: 'c', key, data: Buffer.from('1'), ...lease !== null && { lease } }],
}))

const leaseCommand: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('lease-grant' as const),
      timestamp,
      lease: fc.record({ id: leaseId, ttlSeconds: fc.constant(60), holder: tokenName.map(tokenIdentity), tokenId }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('lease-revoke' as const), timestamp, id: leaseId }) }
)

/** Changes tokens, and writes and grants leases with them. Needs `version3`. */
export const tokenCommand: fc.Arbitrary<Command> = fc.oneof(
  { weight: 2, arbitrary: accessCommand }, { weight: 2, arbitrary: tokenWrite }, { weight: 1, arbitrary: leaseCommand })

/** Sets or removes a schema. From cluster version 3, it counts for the limits in `housekeeping`. */
export const schemaWrite: fc.Arbitrary<Command> = fc.record({
  tenant: tenantReference, pattern: keyName, schema: fc.constantFrom(null, '{}', 'true'), timestamp,
}).map(({ tenant, timestamp, ...update }) => ({
  kind: 'write', timestamp, compare: [], then: [{ type: 'collection-update', tenant, collection: 'c', data: encodeCollectionUpdate(update) }],
}))
