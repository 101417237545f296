import { Type } from '../../lib/schema-type.ts'
import type { TSchema } from 'typebox'
import { keyTtlSecondsMax, leaseIdPattern } from '../../model/expiry.ts'
import { guardLimits } from '../../model/protection.ts'
import { keyLimits, messageLimits, referenceLimits, tagLimits, tagsLimits, type Limits } from './limits.ts'

/**
 * Schemas that several routes share. The OpenAPI document is generated from the schemas of the routes.
 *
 * Swagger UI prefills requests with the examples. Sending an example unchanged must do no harm on a live system: use
 * names that do not exist, or values that change nothing.
 */

export const revision = Type.Integer({ minimum: 0, description: 'Revision of the database after this change.' })

export const timestamp = Type.String({
  format: 'date-time', description: 'Time of the change in UTC, by the leader\'s clock. Later changes never have an earlier time.',
})

export const data = Type.Any({ description: 'Any JSON value. Number formatting and member order are preserved.' })

const tagsPurpose = 'Labels for filtering the feed.'

export const tags = Type.Array(Type.String(), { description: tagsPurpose })

/** The tags in a request. */
export const newTags = Type.Array(Type.String({ limits: tagLimits }), { description: tagsPurpose, limits: tagsLimits })

const messagePurpose = 'Explains the change to people who read the history.'

/** The message in a request. */
export const newMessage = Type.String({ description: messagePurpose, limits: messageLimits })

export const leaseId = Type.String({ pattern: leaseIdPattern.source, examples: ['5f1c0e9a7b3d2c41'] })

/** The members or query parameters of a put that let its key expire. */
export const newExpiry = {
  ttlSeconds: Type.Optional(Type.Integer({
    minimum: 1, maximum: keyTtlSecondsMax, description: 'Deletes the key after this TTL (time to live). Only for a put of a key. Do not combine with `lease`.', examples: [1800],
  })),
  keepPrevious: Type.Optional(Type.Boolean({
    description: 'With `ttlSeconds`: the permanent value of the key returns at the end of the TTL. A key without one is deleted. Needs cluster version 3.',
    examples: [false],
  })),
  lease: Type.Optional({ ...leaseId, description: 'Deletes the key when this lease of the caller ends. Only for a put of a key.' }),
}

const expiresAt = Type.Optional(Type.String({
  format: 'date-time', description: 'With `ttlSeconds`: the value ends at this time, or later if the cluster was stopped.',
}))

/** The members of a value that expires. */
const expiry = {
  ttlSeconds: Type.Optional(Type.Integer({ description: 'The TTL that the key was written with. Absent if the key has none.' })),
  expiresAt,
  previousJson: Type.Optional(Type.String({ description: 'The permanent value that returns at `expiresAt`, as JSON text. Absent if the key is deleted then.' })),
  lease: Type.Optional(Type.String({ description: 'Id of the lease whose end deletes the key.' })),
}

export const changeType = Type.Union([
  Type.Literal('put'), Type.Literal('delete'), Type.Literal('tenant-create'), Type.Literal('tenant-rename'),
  Type.Literal('tenant-delete'), Type.Literal('collection-create'), Type.Literal('collection-delete'),
  Type.Literal('collection-update'),
], { description: 'Kind of change.' })

const exampleTime = '2026-11-23T21:45:10.057Z'

export const exampleChange = {
  revision: 1042,
  timestamp: exampleTime,
  type: 'put',
  tenant: 'acme',
  collection: 'settings',
  key: 'checkout',
  tags: ['release'],
  author: 'ann',
  message: 'Retry more often',
  data: { currency: 'EUR', retries: 3 },
}

/** The people behind the identity in a change or a lease. */
export const attribution = {
  root: Type.Optional(Type.String({ description: 'Identity that was responsible for the caller\'s token. Absent if an administrator has created the token, and before cluster version 3.' })),
  actor: Type.Optional(Type.String({ description: 'Person who started the caller\'s CI job, as its issuer names them. Absent before cluster version 3.' })),
}

/** The Git commit of a change or a proposal. */
export const commit = {
  commit: Type.Optional(Type.String({ description: 'Id of the Git commit that the author has stated. Without `confirmedRef`, nothing confirms it.' })),
  commitUrl: Type.Optional(Type.String({ description: 'The web page of the commit, as the author has stated it.' })),
  confirmedRef: Type.Optional(Type.String({ description: 'Set if the JWT of the author names the same commit: the ref of that CI job, such as `refs/heads/main` or `refs/pull/7/merge`.' })),
}

export const change = Type.Object({
  revision,
  timestamp,
  type: changeType,
  tenant: Type.Optional(Type.String({ description: 'Name of the tenant at the time of the change.' })),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.' })),
  key: Type.Optional(Type.String({ description: 'Name of the key.' })),
  from: Type.Optional(Type.String({ description: 'With `inherit=true`: name of the source tenant at the time of the change.' })),
  valueRevision: Type.Optional(Type.Integer({ description: 'With `inherit=true`: revision of the inherited value that a deletion has uncovered.' })),
  tags: Type.Optional(tags),
  writeEnd: Type.Optional(Type.Integer({ description: 'Revision of the last change of the same atomic write. Absent for the last change, and for changes before cluster version 2.' })),
  ...expiry,
  expired: Type.Optional(Type.Boolean({ description: 'True if the end of a TTL or a lease has caused this change: a deletion, or a put of the value that applies again. Otherwise absent.' })),
  author: Type.Optional(Type.String({ description: 'Identity of the caller. Absent for anonymous callers, and for the cluster itself.' })),
  ...attribution,
  proposal: Type.Optional(Type.Integer({ description: 'Id of the approved proposal that has caused the change.' })),
  approver: Type.Optional(Type.String({ description: 'Identity that approved the proposal. Absent for changes without approval.' })),
  approverRoot: Type.Optional(Type.String({ description: 'Like `root`, for the token of the approver.' })),
  rollout: Type.Optional(Type.Integer({ description: 'Id of the rollout that has caused the change. Its overrides in rings also have `lease`.' })),
  undoneProposal: Type.Optional(Type.Integer({ description: 'Id of the proposal or rollout that the change takes back.' })),
  emergency: Type.Optional(Type.String({ description: 'The reason of an emergency write, which passes protections and freezes.' })),
  skippedBy: Type.Optional(Type.String({ description: 'The caller that has finished the rollout before the end of its stages, or `anonymous`.' })),
  skippedStages: Type.Optional(Type.Integer({ description: 'Number of stages that the rollout has skipped, because no instance could try the change.' })),
  automatic: Type.Optional(Type.Boolean({ description: 'True if the cluster has taken back the values of a rollout. The change then has no `author`. Otherwise absent.' })),
  ...commit,
  message: Type.Optional(Type.String({ description: messagePurpose })),
  promotedFrom: Type.Optional(Type.Object({
    tenant: Type.String({ description: 'Name of the source tenant at the time of the promotion.' }),
    revision: Type.Integer({ description: 'Revision at which the promotion read the source.' }),
  }, { description: 'Set if the change is part of a promotion.' })),
  data: Type.Optional(data),
}, { $id: 'Change', examples: [exampleChange] })

export const changePage = Type.Object({
  changes: Type.Array(change),
  lastRevision: Type.Integer({ description: 'Last revision that this page covers. Pass it as `since` to get the next page.' }),
  atStart: Type.Boolean({ description: 'True if no older changes exist before this page.' }),
  atEnd: Type.Boolean({ description: 'True if the page includes the newest change.' }),
  stale: Type.Optional(Type.String({ description: 'Why this node may lack newer changes. Absent while it follows its cluster.' })),
}, { examples: [{ changes: [exampleChange], lastRevision: 1042, atStart: false, atEnd: true }] })

export const written = Type.Object({ revision, timestamp }, { examples: [{ revision: 1043, timestamp: exampleTime }] })

/** The response to a put of one key. */
export const writtenKey = Type.Object({ revision, timestamp, expiresAt }, {
  examples: [{ revision: 1043, timestamp: exampleTime }],
})

export const newRing = Type.Optional(Type.Boolean({
  description: 'Creates a ring: a child tenant that inherits everything that its parent sees, also collections that are not shared. ' +
    'This cannot be changed later. Requires cluster version 3.',
}))

export const exampleTenant = { id: '1', name: 'acme', revision: 1 }

export const tenant = Type.Object({
  id: Type.String({ description: 'Permanent id. It is the same on every node and survives a rename.' }),
  name: Type.String({ description: 'Path of the tenant. The name of a child starts with the name of its parent.' }),
  revision: Type.Integer({ minimum: 0, description: 'Revision that created or last renamed the tenant.' }),
  ring: Type.Optional(Type.Boolean({ description: 'True if the tenant is a ring: it inherits everything that its parent sees. Otherwise absent.' })),
}, { examples: [exampleTenant] })

export const exampleCollection = { id: '2', name: 'settings', tenant: 'acme', revision: 2 }

export const collection = Type.Object({
  id: Type.String({ description: 'Permanent id.' }),
  name: Type.String({ description: 'Name of the collection.' }),
  tenant: Type.String({ description: 'Name of the tenant.' }),
  revision: Type.Integer({ minimum: 0, description: 'Revision that created the collection.' }),
  shared: Type.Optional(Type.Boolean({ description: 'True if the descendants of the tenant inherit the collection. Otherwise absent.' })),
  from: Type.Optional(Type.String({ description: 'With `inherit=true`: name of the nearest source tenant, if the tenant only inherits the collection.' })),
}, { examples: [exampleCollection] })

export const exampleKey = { key: 'checkout', revision: 1042, timestamp: exampleTime, data: { currency: 'EUR', retries: 3 } }

export const keyWithValue = Type.Object({
  key: Type.String({ description: 'Name of the key.' }),
  from: Type.Optional(Type.String({ description: 'With `inherit=true`: name of the tenant that has this value.' })),
  overrides: Type.Optional(Type.String({ description: 'With `inherit=true`: name of the tenant whose value applies if `from` deletes the key.' })),
  revision: Type.Integer({ minimum: 0, description: 'Revision that wrote the current value.' }),
  timestamp,
  ...expiry,
  data: Type.Optional(data),
}, { examples: [exampleKey] })

/** Returns a copy of a response schema with additional headers. Does not change `schema`, which other routes use. */
export function withHeaders<Schema extends TSchema> (schema: Schema, headers: Record<string, TSchema>): Schema {
  return { ...schema, headers }
}

export const etag = { ETag: Type.String({ description: 'Revision in double quotes, for `If-Match` and `If-None-Match`. With `inherit=true`, a dot and a number can follow the revision.', examples: ['"1042"'] }) }

export const location = { Location: Type.String({ description: 'URL of the new resource, relative to the URL of the request.', examples: ['tenants/acme'] }) }

export const nextPage = {
  Link: Type.String({ description: 'The link with `rel="next"` is the URL of the next page, relative to the URL of the request.', examples: ['<changes?since=1042>; rel="next"'] }),
}

/** Header of feeds and snapshots. */
export const clusterId = {
  'Changewell-Cluster-Id': Type.String({ description: 'Id of the cluster. A copy of the data is valid only for this cluster.', examples: ['6aa1e34af74864e9'] }),
}

/** Header of responses that contain only the data that the caller may read. */
export const rightsHeader = {
  'Changewell-Rights': Type.String({
    description: 'Fingerprint of the caller\'s read permissions. Store it with a local copy and send it with the next request.',
    examples: ['rT3mPz0aVb8cXw2k'],
  }),
}

export const knownRightsHeader = {
  'changewell-rights': Type.Optional(Type.String({
    description: 'Value of this header from an earlier response. The node returns `RIGHTS_CHANGED` if the caller\'s read permissions have changed since.',
    examples: ['rT3mPz0aVb8cXw2k'],
  })),
}

export const consumerHeader = {
  'changewell-consumer': Type.Optional(Type.String({
    pattern: '^[A-Za-z0-9_-]{16,64}$',
    description: 'A random id that an instance sends with its reports and with the streams of its tenant. If the client closes its stream of `GET /changes` and opens no other, the instance is silent after eight seconds.',
    examples: ['9f2c41d07be35a68c1d4e7f0a3b69c52'],
  })),
}

export const problem = Type.Object({
  type: Type.String(),
  title: Type.String(),
  status: Type.Integer(),
  detail: Type.String(),
  code: Type.String(),
  instance: Type.Optional(Type.String()),
}, { additionalProperties: true, description: 'Problem document (RFC 9457). Some error codes have additional fields.' })

export const problems = { '4XX': problem, '5XX': problem }

/** An example name for routes that delete or rename: it must not match anything on a live system. */
export const missing = 'does-not-exist'

export const tenantParams = (example = 'acme') => Type.Object({
  tenant: Type.String({ description: 'Name or id of the tenant. In a URL, slashes are encoded: `acme%2Fdeployments`.', examples: [example], limits: referenceLimits }),
})

export const collectionParams = (example = 'settings') => Type.Object({
  ...tenantParams().properties,
  collection: Type.String({ description: 'Name of the collection.', examples: [example], limits: referenceLimits }),
})

export const keyParams = Type.Object({
  ...collectionParams().properties,
  key: Type.String({ description: 'Name of the key.', examples: ['example'], limits: keyLimits }),
})

export const consistency = Type.Union([Type.Literal('linearizable'), Type.Literal('local')], {
  default: 'linearizable',
  description: '`linearizable`: returns the latest committed data. `local`: reads the copy on this node, which may be stale but needs no leader.',
})

export const consistencyQuery = Type.Object({ consistency }, { additionalProperties: false })

/** Decides when the node responds to a write. */
export const ackQuery = Type.Object({
  ack: Type.Union([Type.Literal('commit'), Type.Literal('leader'), Type.Literal('queue')], {
    default: 'commit',
    description: 'When to respond. `commit`: after the write is committed. `leader`: after the leader has appended the write to its Raft log. The write can still be lost if the leader fails. `queue`: after this node has stored the write on its own disk, which works without a leader. With `leader` and `queue`, the response is 202 with a receipt.',
  }),
}, { additionalProperties: false })

/** Response to a write that did not wait for the commit. */
export const accepted = Type.Object({
  receipt: Type.String({ description: 'Pass it to `GET /receipts/{id}` to get the outcome.' }),
}, {
  description: 'Accepted, but not committed yet. The receipt reports the outcome.',
  examples: [{ receipt: 'AnKwm3BBkNpm_kuU0eQAAAGaw9OCzgAAAZrECnHOAAAAAAAAAAkKqqQ4' }],
})

const idempotencyKeyLimits: Limits = ({ idempotencyKeyBytesMax }) => ({ maxLength: idempotencyKeyBytesMax, pattern: '^[!-~]+$' })

export const messageHeader = {
  'changewell-message': Type.Optional(Type.String({
    description: `${messagePurpose} Applies to all changes of the request that have no message of their own.`,
    examples: ['Retry more often'],
    limits: messageLimits,
  })),
  'changewell-emergency': Type.Optional(Type.String({
    description: 'The reason of an emergency, with at most 250 characters. The write then passes protections and freezes, and aborts the rollouts of its keys. All readers see the reason.',
    examples: ['Database overloaded'],
    limits: ((config) => ({ ...messageLimits(config), maxLength: guardLimits.reasonCharacters })) satisfies Limits,
  })),
}

export const writeHeaders = Type.Object({
  'idempotency-key': Type.Optional(Type.String({
    minLength: 1,
    description: 'Unique id of this write. A retry with the same key and the same request returns the first outcome, through any node.',
    examples: ['5f1c0e9a-rollout-17'],
    limits: idempotencyKeyLimits,
  })),
  ...messageHeader,
  'changewell-timing': Type.Optional(Type.Boolean({
    description: 'If true, the response header `Server-Timing` shows the duration of each phase of the write. Ignored with `application/x-ndjson`.',
    examples: [true],
  })),
})
