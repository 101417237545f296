import { auditRecordsMax, type AuditRecord } from '../../model/access.ts'
import type { AccessRecords } from '../rows/access-records.ts'
import { accessKey, auditKey, encodeAccessItem } from '../rows/access.ts'
import type { AuditIndex } from '../rows/audit-index.ts'
import { accessEffects, useEffects, type AccessEffects } from './access.ts'
import { boundedDetails, memberEvent, settingsEvents, type AuditEvent } from './audit.ts'
import { type AppliedConfiguration, encodeConfiguration, formatOf } from '../rows/meta.ts'
import { metaKeys, nodeRowKey } from '../rows/keys.ts'
import { reconfiguredNodes, leavingNode, updatedNode, type NodeRecord } from './nodes.ts'
import { changeGuards } from './guard-change.ts'
import { storeGuardNames } from './guard-names.ts'
import { assignMarks } from './marks.ts'
import { eraseProposal } from './proposal-erasure.ts'
import { settingsHash } from './settings-hash.ts'
import { firstClusterVersion } from '../../model/cluster-version.ts'
import { Problem } from '../../model/problem.ts'
import type { Workspace } from './workspace.ts'
import type {
  AccessCommand, Audited, BootstrapCommand, ClusterVersionCommand, LostRange, NodeCommand, NodeRemoveCommand, Settings,
  SettingsCommand, TokensUsedCommand, GuardCommand, ProposalEraseCommand,
} from '../../model/types.ts'

export type ClusterCommand =
  BootstrapCommand | SettingsCommand | NodeCommand | NodeRemoveCommand | ClusterVersionCommand | AccessCommand |
  TokensUsedCommand | GuardCommand | ProposalEraseCommand

/** Default settings. They also apply to settings that the data of an earlier release does not contain. */
export const defaultSettings: Settings = {
  historyDays: null,
  historyChanges: null,
  historyBytes: null,
  heartbeatMs: 100,
  electionMs: 1000,
  webhooks: [],
  tenants: [],
}

export interface ClusterState {
  clusterId: string | null
  version: number
  lostRanges: readonly LostRange[]
  settings: Settings
  /** Null before the first configuration. */
  configuration: AppliedConfiguration | null
  nodes: Map<string, NodeRecord>
  access: AccessRecords
  audit: AuditIndex
}

interface Tentative {
  state: Partial<Omit<ClusterState, 'nodes' | 'settings'>>
  nodes: NodeRecord[]
  access?: AccessEffects
  audit?: { added: AuditRecord[], dropped: number[] }
}

/**
 * The cluster id and version, settings, Raft configuration, node list, access records and audit log. Each command that
 * changes this data runs in its own batch. `publish` makes the changes visible at the end of the batch.
 */
export class Cluster {
  clusterId: string | null = null
  version = firstClusterVersion
  lostRanges: readonly LostRange[] = []
  settings = defaultSettings
  configuration: AppliedConfiguration | null = null
  readonly nodes = new Map<string, NodeRecord>()
  access: AccessRecords
  audit: AuditIndex
  #tentative: Tentative = { state: {}, nodes: [] }

  constructor (state: ClusterState) {
    this.access = state.access
    this.audit = state.audit
    this.replace(state)
  }

  get lastAuditId (): number {
    return this.audit.lastId
  }

  replace ({ nodes, ...state }: ClusterState): void {
    Object.assign(this, state)
    this.#setNodes(nodes)
  }

  /**
   * @throws Problem NODE_REMOVED, MEMBER_NOT_FOUND, LAST_VOTER, INVALID_FIELD, SETTINGS_CHANGED, and those of
   * `accessEffects`, `changeGuards` and `eraseProposal`
   */
  execute (workspace: Workspace, command: ClusterCommand): void {
    const { nodes, configuration } = this
    switch (command.kind) {
      case 'bootstrap': {
        if (this.clusterId !== null) return
        this.#tentative.state.clusterId = command.clusterId
        return workspace.put('meta', metaKeys.clusterId, Buffer.from(command.clusterId))
      }
      case 'settings': {
        const { expectedHash } = command
        if (expectedHash !== undefined && expectedHash !== settingsHash(this.settings)) {
          throw new Problem('SETTINGS_CHANGED', { expectedHash })
        }
        const settings = { ...this.settings, ...command.settings }
        assertTimeouts(settings)
        return this.#setSettings(workspace, command, settings, settingsEvents(this.settings, settings))
      }
      case 'guard': {
        const changed = changeGuards(workspace, command)
        if (changed === null) return
        return this.#setSettings(workspace, command, { ...this.settings, ...changed.lists }, changed.events)
      }
      case 'proposal-erase': return this.#audit(workspace, command, eraseProposal(workspace, command))
      case 'cluster-version': {
        // A leader can propose the same version twice.
        if (command.version <= this.version) return
        if (this.version < 5 && command.version >= 5) {
          assignMarks(workspace)
          storeGuardNames(workspace)
        }
        this.#tentative.state.version = command.version
        workspace.put('meta', metaKeys.format, Buffer.from(String(formatOf(command.version))))
        return workspace.put('meta', metaKeys.clusterVersion, Buffer.from(String(command.version)))
      }
      case 'node': return this.#changeMember(workspace, command, updatedNode(nodes, configuration, command, workspace.position))
      case 'node-remove':
        return this.#changeMember(workspace, command, leavingNode(nodes, configuration, command.id, workspace.position))
      case 'access': return this.#changeAccess(workspace, command, accessEffects(this, command))
      case 'tokens-used': return this.#changeAccess(workspace, {}, useEffects(this.access, command))
    }
  }

  setConfiguration (workspace: Workspace, configuration: AppliedConfiguration): void {
    this.#tentative.state.configuration = configuration
    workspace.put('meta', metaKeys.configuration, encodeConfiguration(configuration))
    for (const node of reconfiguredNodes(this.nodes, configuration, workspace.position)) this.#put(workspace, node)
  }

  /** Makes tentative changes visible. Returns whether the node list, the configuration or the version changed. */
  publish ({ settings }: Workspace): boolean {
    const { state, nodes, access, audit } = this.#tentative
    this.#tentative = { state: {}, nodes: [] }
    Object.assign(this, state)
    this.settings = settings
    for (const item of access?.deletes ?? []) this.access.delete(item)
    for (const item of access?.puts ?? []) this.access.put(item)
    for (const id of audit?.dropped ?? []) this.audit.delete(id)
    for (const record of audit?.added ?? []) this.audit.add(record)
    if (nodes.length > 0) this.#setNodes([...this.nodes, ...nodes.map((node) => [node.id, node] as const)])
    return nodes.length > 0 || state.configuration !== undefined || state.version !== undefined
  }

  /** Sorts the nodes by id, which is also their order after a restart. */
  #setNodes (nodes: Iterable<readonly [string, NodeRecord]>): void {
    const byId = new Map(nodes)
    this.nodes.clear()
    for (const id of [...byId.keys()].sort()) this.nodes.set(id, byId.get(id)!)
  }

  #setSettings (workspace: Workspace, command: Audited, settings: Settings, events: AuditEvent[]): void {
    this.#audit(workspace, command, events)
    workspace.setSettings(settings)
  }

  #changeMember (workspace: Workspace, command: Audited, node: NodeRecord | null): void {
    if (node === null) return
    this.#put(workspace, node)
    this.#audit(workspace, command, [memberEvent(this.nodes.get(node.id), node)])
  }

  #changeAccess (workspace: Workspace, command: Audited, effects: AccessEffects): void {
    this.#tentative.access = effects
    for (const item of effects.deletes) workspace.delete('catalog', accessKey(item))
    for (const item of effects.puts) workspace.put('catalog', accessKey(item), encodeAccessItem(item))
    this.#audit(workspace, command, effects.events)
  }

  #audit (workspace: Workspace, { author }: Audited, events: readonly AuditEvent[]): void {
    // Nodes of version 1 would not store the records.
    if (this.version === firstClusterVersion || events.length === 0) return
    const { timestamp, revision } = workspace.position
    const hasShares = this.version >= 3
    const added = events.map(({ action, target, details, isAutomatic }, at): AuditRecord => {
      const id = this.lastAuditId + 1 + at
      const identity = isAutomatic === true ? null : author ?? null
      const record = { id, timestamp, revision, identity, action, target, details: boundedDetails(details) }
      const root = hasShares && identity !== null ? this.access.rootOf(identity) : null
      return root === null || root === identity ? record : { ...record, root }
    })
    const dropped = hasShares ? this.audit.displacedBy(added.length) : []
    for (const id of dropped) workspace.delete('catalog', auditKey(id))
    for (const audit of added) {
      workspace.put('catalog', auditKey(audit.id), encodeAccessItem({ audit }))
      if (hasShares || audit.id <= auditRecordsMax) continue
      // The checksum depends on the order of these operations.
      workspace.delete('catalog', auditKey(audit.id - auditRecordsMax))
      dropped.push(audit.id - auditRecordsMax)
    }
    this.#tentative.audit = { added, dropped }
  }

  #put (workspace: Workspace, node: NodeRecord): void {
    this.#tentative.nodes.push(node)
    workspace.put('catalog', nodeRowKey(node.id), Buffer.from(JSON.stringify(node)))
  }
}

/** Checks the merged settings, because two concurrent updates can each be valid but conflict. */
function assertTimeouts ({ heartbeatMs, electionMs }: Settings): void {
  if (electionMs >= 2 * heartbeatMs) return
  throw new Problem('INVALID_FIELD', {
    field: '/electionMs', reason: `must be at least twice heartbeatMs (electionMs would be ${electionMs}, and heartbeatMs ${heartbeatMs})`,
  })
}
