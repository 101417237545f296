import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, retryAfter, sentence } from '../../http/problems/words.ts'

/** Members, leadership and upgrades. */
export const clusterErrors = {
  MEMBER_NOT_FOUND: {
    status: 404,
    title: 'Member not found',
    detail: ({ id }) => `Node ${id} is not a member of this cluster. GET /cluster/members lists the members.`,
    example: { id: '7f3b2c4d5e6f7081' },
  },
  MEMBER_NAME_AMBIGUOUS: {
    status: 409,
    title: 'Ambiguous member name',
    detail: ({ name, ids }) => `Several members have the name ${quoted(name)}: ${ids.join(', ')}. Use the id instead.`,
    example: { name: 'node-1', ids: ['7f3b2c4d5e6f7081', 'c7c05f35f08cfb68'] },
  },
  NODE_REMOVED: {
    status: 410,
    title: 'Node removed',
    detail: ({ id }) => `Node ${id} was removed from the cluster, and node ids cannot be reused. Start the node with an empty data ` +
      'directory to join with a new id.',
    example: { id: '7f3b2c4d5e6f7081' },
  },
  LAST_VOTER: {
    status: 409,
    title: 'Last remaining voter',
    detail: ({ id }) => `Node ${id} is the last voter, and the cluster needs at least one voter. Add another voter first.`,
    example: { id: '7f3b2c4d5e6f7081' },
  },
  MAJORITY_AT_RISK: {
    status: 409,
    title: 'Voter needed for a majority',
    detail: ({ id, unreachable }) => `Without the vote of node ${id}, the cluster would have no majority. Start the unreachable voters, or ` +
      `first run \`changewell member remove ${unreachable.join(' ')}\`.`,
    example: { id: '7f3b2c4d5e6f7081', unreachable: ['c7c05f35f08cfb68'] },
  },
  NO_LEADER: {
    status: 503,
    title: 'No leader available',
    detail: ({ reason }) => `No leader is available: ${sentence(reason)} Retry shortly. Pages of the feed and reads with consistency=local still work.`,
    headers: () => retryAfter(1),
    example: { reason: 'only 1 of 3 voters are reachable and 2 are required' },
  },
  NO_MAJORITY: {
    status: 503,
    title: 'No majority of voters',
    detail: ({ reason }) => `The members of the cluster cannot change: ${sentence(reason)} Start the unreachable nodes again with their ` +
      'data. If their data is lost, stop this node and run `changewell recover` to start a new cluster with the data ' +
      'of this node.',
    headers: () => retryAfter(10),
    example: { reason: 'only 1 of 3 voters are reachable and 2 are required' },
  },
  NO_SUCCESSOR: {
    status: 409,
    title: 'Leadership transfer failed',
    detail: ({ reason }) => `Leadership was not transferred: ${sentence(reason)} GET /cluster/members lists the voters and their ` +
      'replication progress.',
    example: { reason: 'there is no other voter' },
  },
  NODE_LOST_DATA: {
    status: 409,
    title: 'Node lost its data',
    detail: ({ id }) => `Node ${id} is a member that held data, but its data directory is now empty. It cannot safely rejoin with the ` +
      'same id. Delete the data directory to join with a new id, then remove the old member.',
    example: { id: '7f3b2c4d5e6f7081' },
  },
  ADDRESS_UNREACHABLE: {
    status: 422,
    title: 'Node address unreachable',
    detail: ({ id, address, by, reason }) => `Node ${id} advertises ${address}, but node ${by} cannot connect to this address: ` +
      `${sentence(reason)} Set CHANGEWELL_ADVERTISE on node ${id} to an address that members can reach, such as 10.0.0.7:9001. Behind ` +
      'NAT or in a container, use the published port of the host. CHANGEWELL_PEER_HOST must not be a loopback address.',
    example: { id: '7f3b2c4d5e6f7081', address: '172.17.0.2:9001', by: '0a1b2c3d4e5f6071', reason: 'connect ECONNREFUSED 172.17.0.2:9001' },
  },
  WRONG_CLUSTER: {
    status: 409,
    title: 'Wrong cluster',
    detail: ({ wanted, clusterId }) => `This is cluster ${clusterId}, but the joining node expects cluster ${wanted}. On the joining ` +
      'node, point CHANGEWELL_JOIN or the discovery provider to members of the expected cluster.',
    example: { wanted: '9f86d081884c7d65', clusterId: '60303ae22b998861' },
  },
  NODE_TOO_OLD: {
    status: 409,
    title: 'Node too old',
    detail: ({ id, supported, clusterVersion }) => `The cluster has version ${clusterVersion}, but node ${id} supports only ` +
      `version ${supported}. Start the node with the same release as the members, and without CHANGEWELL_CLUSTER_VERSION_MAX.`,
    example: { id: '7f3b2c4d5e6f7081', supported: 1, clusterVersion: 2 },
  },
  CLUSTER_VERSION_TOO_LOW: {
    status: 409,
    title: 'Cluster upgrade not complete',
    detail: ({ required, clusterVersion }) => `This request needs cluster version ${required}, but the cluster has version ` +
      `${clusterVersion}. Nothing was written. Upgrade all members, then retry. \`changewell status\` shows which members remain.`,
    example: { required: 2, clusterVersion: 1 },
  },
} satisfies Partial<ErrorTable>
