import { allRights, type AccessChange } from '../../../model/access.ts'
import { encodeCollectionUpdate } from '../../../model/collection-update.ts'
import { encodeCommand } from '../../../model/command.ts'
import type { Command } from '../../../model/types.ts'
import { entryTypes } from '../../../plugins/raft/core/index.ts'
import type { AccessRecords } from '../../../storage/rows/access-records.ts'
import { jitter, type Environment } from '../environment/environment.ts'
import type { Cluster } from '../nodes/cluster.ts'
import { collection, tenant } from '../nodes/initial-state.ts'

const names = ['a', 'b', 'c', 'd', 'e']

/**
 * Changes tokens, rules, issuers, sharing and schemas until the faults end. Each change is based on the records of a
 * random node, which can be outdated. The records in memory determine later rows, so the checksums differ if a restart
 * or a snapshot loses a part of them.
 */
export function changeAccess (env: Environment, cluster: Cluster): void {
  const { random, events, counts } = env
  events.after(jitter(env, 100_000), () => {
    if (env.faultsEnded) return
    changeAccess(env, cluster)
    const leader = cluster.leaders.at(0)
    if (leader === undefined) return
    const { access, clusterVersion, timestamp } = random.pick(cluster.up).machine.database
    const command: Command = clusterVersion === 1
      ? { kind: 'cluster-version', timestamp, version: 2 }
      : random.chance(0.2)
        ? { kind: 'tokens-used', timestamp, uses: [{ name: random.pick(names), usedAt: timestamp }] }
        : { kind: 'access', timestamp, author: 'ann', epoch: access.epoch, change: randomChange(env, access, timestamp) }
    if (access.tokens.size > 0) counts.add('access changes')
    const commands = clusterVersion > 1 && random.chance(0.3) ? [command, updateCollection(env, timestamp)] : [command]
    leader.propose(commands.map((each) => ({ type: entryTypes.command, data: encodeCommand(each) })))
  })
}

function updateCollection ({ random }: Environment, timestamp: number): Command {
  const data = encodeCollectionUpdate(random.chance(0.5)
    ? { shared: random.chance(0.5) }
    : { pattern: random.pick(names), schema: random.chance(0.6) ? 'true' : null })
  return { kind: 'write', timestamp, compare: [], then: [{ type: 'collection-update', tenant, collection, data }] }
}

function randomChange ({ random, events }: Environment, { tokens }: AccessRecords, createdAt: number): AccessChange {
  const [name, parent, hash] = [random.pick(names), random.pick(names), String(events.now)]
  const known = tokens.get(name)
  const token = { name, rights: allRights, hash, expiresAt: null, creator: 'ann', createdAt, ...(tokens.has(parent) ? { parent } : {}) }
  return random.weighted<AccessChange>([
    [6, known === undefined ? { action: 'token-create', token } : { action: 'token-rotate', token: { ...known, hash } }],
    [2, { action: 'token-revoke', name }],
    [1, random.chance(0.5) ? { action: 'rule-set', rule: { subject: name, rights: allRights } } : { action: 'rule-delete', subject: name }],
    [1, random.chance(0.5) ? { action: 'issuer-set', issuer: { name, settings: {} }, details: {} } : { action: 'issuer-delete', name }],
  ])
}
