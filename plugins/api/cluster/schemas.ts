import { Type } from '../../../lib/schema-type.ts'
import { defaultStages, healthChecks } from './rollout-settings.ts'
import { tenants } from './tenant-limits.ts'
import { webhooks } from './webhooks.ts'

export const nodeId = Type.String({ pattern: '^[0-9a-f]{16}$', description: 'Node id: 16 hex digits.' })

/** Selects a member in a request. */
export const memberReference = Type.String({ minLength: 1, maxLength: 300, description: 'Node id or name.' })

/** An id for example requests, which must not affect a real member. */
export const unknownNode = '0123456789abcdef'

const port = '([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])'

/** A host and a port from 1 to 65535. The host is a name, an IPv4 address, or an IPv6 address in brackets. */
export const addressPattern = `^([A-Za-z0-9._-]+|\\[[0-9A-Fa-f:.]+(%[A-Za-z0-9._-]+)?\\]):${port}$`

const peerAddress = Type.String({
  minLength: 3, maxLength: 300, pattern: addressPattern, description: 'Address for other nodes, as `host:port`.',
})

const apiAddress = Type.String({
  minLength: 3, maxLength: 300, pattern: addressPattern, description: 'Address for clients, as `host:port`.',
})

export const role = Type.Union([Type.Literal('voter'), Type.Literal('replica')], {
  description: 'A `voter` takes part in elections and commits. A non-voter, with the role `replica`, has a full copy of the data.',
})

export const memberState = Type.Union([
  Type.Literal('joining'), Type.Literal('catching up'), Type.Literal('voter'), Type.Literal('replica'), Type.Literal('leaving'),
], {
  description: 'Current state of the member. It differs from `role` while the member joins, leaves or changes roles.',
})

export const exampleMember = {
  id: 'c7c05f35f08cfb68',
  name: 'node-1',
  role: 'voter',
  state: 'voter',
  peerAddress: 'node-1.example.com:9001',
  apiAddress: 'node-1.example.com:9000',
  revision: 0,
  timestamp: '2026-11-23T21:45:10.057Z',
  reachable: true,
  matchIndex: 5120,
  entriesBehind: 0,
  clusterVersionMax: 6,
}

export const exampleJoining = { ...exampleMember, state: 'catching up', matchIndex: 2048, entriesBehind: 3072, waitsFor: 'log replication (at index 2048)' }

export const member = Type.Object({
  id: nodeId,
  name: Type.String({ description: 'Name of the node (`CHANGEWELL_NODE_NAME`). Empty until the member reports it.' }),
  role,
  state: memberState,
  peerAddress: Type.String({ description: 'Address for other nodes. Empty until the member reports it.' }),
  apiAddress: Type.String({ description: 'Address for clients. Empty until the member reports it.' }),
  revision: Type.Integer({ minimum: 0, description: 'Revision of the database at the last change of this member.' }),
  timestamp: Type.String({ format: 'date-time', description: 'Time of the last change of this member.' }),
  reachable: Type.Boolean({ description: 'True if the node in `reportedBy` is connected to the member.' }),
  lastSeen: Type.Optional(Type.String({ format: 'date-time', description: 'Time at which the node in `reportedBy` last received data from the member.' })),
  matchIndex: Type.Optional(Type.Integer({ description: 'Index of the last Raft log entry that the member is known to have. Only the leader reports it.' })),
  entriesBehind: Type.Optional(Type.Integer({ description: 'Number of committed Raft log entries after `matchIndex`. Only the leader reports it.' })),
  clusterVersionMax: Type.Optional(Type.Integer({ description: 'Highest cluster version that the member supports. Absent if the member is not connected to the responding node.' })),
  waitsFor: Type.Optional(Type.String({ description: 'Reason why the member has not reached its role yet.' })),
}, { examples: [exampleMember] })

export const reportedBy = Type.String({
  description: 'Id of the node that reports `reachable`, `lastSeen`, `matchIndex` and `entriesBehind`: the leader, or the responding node if the leader does not respond.',
})

/** Callers without the role `admin` get only the required fields and `clusterVersionMax`. */
const memberSeen = Type.Object({
  ...Type.Partial(member).properties,
  id: nodeId,
  name: member.properties.name,
  role,
  state: memberState,
  apiAddress: member.properties.apiAddress,
})

const historyLimit = (description: string) => Type.Union(
  [Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER }), Type.Null()],
  { description: `${description} The oldest changes are deleted first. Null sets no limit.` }
)

const settingsExamples = [{
  historyDays: 90,
  historyChanges: null,
  historyBytes: 10_000_000_000,
  heartbeatMs: 100,
  electionMs: 1000,
  webhooks: [],
  tenants: [{ tenant: 'acme', keysMax: 100_000 }],
}]

export const settings = Type.Object({
  historyDays: historyLimit('Maximum age of the changes in the history, in days.'),
  historyChanges: historyLimit('Maximum number of changes in the history.'),
  historyBytes: historyLimit('Maximum size of the changes in the history, in bytes.'),
  heartbeatMs: Type.Integer({
    minimum: 5, maximum: 60_000, description: 'Heartbeat interval of the leader, in milliseconds. Do not set it below the round-trip time between nodes.',
  }),
  electionMs: Type.Integer({
    minimum: 20, maximum: 600_000, description: 'Election timeout in milliseconds. A voter starts an election when it has received no heartbeat for one to two timeouts. The minimum is twice `heartbeatMs`. Ten times `heartbeatMs` is typical.',
  }),
  webhooks,
  tenants,
  healthChecks,
  defaultStages,
}, {
  additionalProperties: false,
  examples: settingsExamples,
})

export const updatedSettings = Type.Object({
  ...settings.properties,
  missingTenants: Type.Optional(Type.Array(Type.String(), {
    description: 'Tenants in the request that do not exist. Check their spelling. Their limits and webhooks apply when the tenants are created. Absent if all tenants exist.',
  })),
}, {
  additionalProperties: false,
  examples: settingsExamples,
})

export const cluster = Type.Object({
  id: Type.String({ description: 'Id of the responding node.' }),
  clusterId: Type.Union([Type.String(), Type.Null()], { description: 'Id of the cluster. Null until the node joins a cluster.' }),
  clusterVersion: Type.Integer({ description: 'Cluster version that this node has applied. It rises when all members support a higher version.' }),
  clusterVersionSupported: Type.Integer({ description: 'Highest cluster version of the release of this node. An upgrade is complete when `clusterVersion` has reached it.' }),
  leader: Type.Union([Type.String(), Type.Null()], { description: 'Id of the leader. Null if the node knows no leader.' }),
  term: Type.Integer({ description: 'Raft term.' }),
  revision: Type.Integer({ description: 'Revision of the database on this node.' }),
  checksum: Type.Optional(Type.Object({
    revision: Type.Integer({ description: 'Revision of the database.' }),
    index: Type.Integer({ description: 'Index of the last applied Raft log entry.' }),
    value: Type.String({ description: 'Checksum of all applied writes. Nodes with the same `index` have the same value.' }),
  }, { description: 'Checksum for comparing the data of the nodes.' })),
  faultTolerance: Type.Optional(Type.Union([Type.Integer({ minimum: 0 }), Type.Null()], {
    description: 'Number of further voters that can fail while writes continue: the working voters minus the majority. A voter works if it responds to this node within a second, has caught up, and can write to its disk. Null if this node finds no working leader or no working majority.',
  })),
  reportedBy: Type.Optional(reportedBy),
  members: Type.Array(memberSeen, { description: 'Members of the cluster.' }),
}, {
  examples: [{
    id: exampleMember.id,
    clusterId: '6aa1e34af74864e9',
    clusterVersion: 6,
    clusterVersionSupported: 6,
    leader: exampleMember.id,
    term: 3,
    revision: 1042,
    checksum: { revision: 1042, index: 5120, value: '8b38a884' },
    faultTolerance: 0,
    reportedBy: exampleMember.id,
    members: [exampleMember],
  }],
})

export const addBody = Type.Object({
  id: nodeId, role: Type.Optional(role), peerAddress, apiAddress,
}, {
  additionalProperties: false,
  // The placeholders fail validation, so the example adds no member. A removed id cannot join again.
  examples: [{ id: '<node id>', role: 'voter', peerAddress: '<host>:9001', apiAddress: '<host>:9000' }],
})

export const changeBody = Type.Object({
  role: Type.Optional(role), peerAddress: Type.Optional(peerAddress), apiAddress: Type.Optional(apiAddress),
}, { additionalProperties: false, examples: [{ role: 'voter' }] })

export const leaderBody = Type.Object({
  id: Type.Optional(Type.String({ ...memberReference, description: 'Id or name of the voter that becomes the leader.' })),
  from: Type.Optional(Type.String({ ...memberReference, description: 'Id or name of the expected leader. The transfer happens only if this node is the leader.' })),
}, {
  additionalProperties: false,
  // No node has this id, so the request changes nothing.
  examples: [{ from: unknownNode }],
})

export const waitQuery = Type.Object({
  wait: Type.Integer({ minimum: 0, maximum: 3600, default: 60, description: 'Seconds to wait for the change to complete.' }),
}, { additionalProperties: false })
