/*
 * Names the kinds of writes. The lists come from the source, or the type checker compares them with its types. A new
 * command, action, event or field therefore needs a scenario.
 */
import { accessActions, type Attribution, type TokenRecord } from '../../../model/access.ts'
import { markKinds, type MarkChange } from '../../../model/mark.ts'
import {
  proposalEventTypes, proposalStates, reviewFields, type Creation, type NewProposal, type ProposalContent,
  type ProposalRecord, type ProposalStep, type Update,
} from '../../../model/proposal-record.ts'
import { guardActions } from '../../../model/protection.ts'
import { stageStates, type Rollout, type Stage } from '../../../model/rollout-record.ts'
import {
  changeTypes, type Operation, type Settings, type SettingsCommand, type SingleCommand, type WriteCommand,
} from '../../../model/types.ts'

type AllOf<Name extends string> = Record<Name, 1>

/* eslint-disable @stylistic/object-property-newline -- These objects are lists of names. */
const commands: AllOf<SingleCommand['kind']> = {
  bootstrap: 1, write: 1, reject: 1, forget: 1, trim: 1, 'trim-tenants': 1, settings: 1, node: 1, 'node-remove': 1,
  'cluster-version': 1, access: 1, 'tokens-used': 1, expiry: 1, 'lease-grant': 1, 'lease-revoke': 1, guard: 1,
  'proposal-erase': 1,
}
const writeFields: AllOf<keyof WriteCommand> = {
  kind: 1, timestamp: 1, author: 1, attribution: 1, receipt: 1, idempotency: 1, skipsSchemas: 1, expiryClock: 1,
  compare: 1, then: 1, else: 1, expectedTenantNames: 1, expectedCollections: 1, step: 1, repair: 1, isBlind: 1, mark: 1,
  parts: 1,
}
/** The omitted fields are not in the Raft log. */
const operationFields: AllOf<keyof Omit<Operation, 'expired' | 'writeEnd' | 'restoredExpiry'>> = {
  type: 1, tenant: 1, collection: 1, key: 1, tags: 1, data: 1, message: 1, name: 1, recursive: 1, ring: 1, continues: 1,
  promotedFrom: 1, ttlSeconds: 1, keepPrevious: 1, lease: 1, keepsExpiry: 1,
}
const attributionFields: AllOf<keyof Attribution> = { tokenId: 1, root: 1, actor: 1, review: 1 }
const markFields: AllOf<keyof MarkChange> = { tenant: 1, kind: 1, ifVersion: 1, content: 1, deletes: 1 }
const stepFields: AllOf<keyof Creation | keyof Update> = {
  proposal: 1, content: 1, replaces: 1, id: 1, version: 1, state: 1, event: 1, rollout: 1, term: 1, access: 1,
}
const proposalFields: AllOf<keyof NewProposal> = {
  author: 1, needsApproval: 1, message: 1, tenants: 1, scope: 1, changeCount: 1, contentBytes: 1, plan: 1, rollout: 1,
  commit: 1, commitUrl: 1, confirmedRef: 1,
}
/** Only the state machine sets the omitted fields of this list and the following ones. */
const contentFields: AllOf<keyof Omit<ProposalContent, 'isErased'>> = {
  changes: 1, compare: 1, expectedTenantNames: 1, expectedCollections: 1, skipsSchemas: 1, mark: 1,
}
const tokenFields: AllOf<keyof Omit<TokenRecord, 'root' | 'formerRoots' | 'lastUsedAt'>> = {
  name: 1, id: 1, rights: 1, hash: 1, previous: 1, expiresAt: 1, creator: 1, parent: 1, sponsor: 1, people: 1,
  createdAt: 1,
}
const settingFields: AllOf<keyof Omit<Settings, 'protections' | 'freezes'> | keyof SettingsCommand> = {
  kind: 1, timestamp: 1, author: 1, settings: 1, expectedHash: 1, historyDays: 1, historyChanges: 1, historyBytes: 1,
  heartbeatMs: 1, electionMs: 1, webhooks: 1, tenants: 1, healthChecks: 1, defaultStages: 1,
}
const rolloutFields: AllOf<keyof Rollout> = {
  stages: 1, unstaged: 1, lease: 1, overrides: 1, clusterId: 1, isHeld: 1, waitedMs: 1, watchSeconds: 1, trial: 1,
  withdrawal: 1, exposure: 1, retry: 1, results: 1, expect: 1, requests: 1, outcome: 1,
}
const stageFields: AllOf<keyof Stage> = {
  ring: 1, seconds: 1, check: 1, percent: 1, source: 1, group: 1, rings: 1, state: 1, bakedMs: 1, habits: 1,
}
/* eslint-enable @stylistic/object-property-newline */

const groups = {
  command: Object.keys(commands),
  write: Object.keys(writeFields),
  operation: Object.keys(operationFields),
  change: changeTypes,
  attribution: Object.keys(attributionFields),
  review: reviewFields,
  mark: Object.keys(markFields),
  'mark kind': markKinds,
  step: Object.keys(stepFields),
  proposal: Object.keys(proposalFields),
  content: Object.keys(contentFields),
  state: proposalStates,
  event: proposalEventTypes,
  rollout: Object.keys(rolloutFields),
  stage: Object.keys(stageFields),
  'stage state': stageStates,
  access: accessActions,
  token: Object.keys(tokenFields),
  settings: Object.keys(settingFields),
  guard: guardActions,
}

const omitted = [
  // These kinds are older than cluster version 3, and have their own tests with real nodes.
  'command: reject', 'command: trim', 'command: trim-tenants', 'command: node-remove', 'write: parts', 'access: auth-enable',
  // A cluster passes these once. test/auth/permissive-cluster.test.ts has them.
  'access: auth-enable-permissive', 'access: auth-enforce',
  // No node sends this command since cluster version 5.
  'guard: rebind',
]

export const requiredKinds = Object.entries(groups).flatMap(([group, names]) => named(group as Group, ...names))
  .filter((kind) => !omitted.includes(kind))

type Group = keyof typeof groups

function named (group: Group, ...names: string[]): string[] {
  return names.map((name) => `${group}: ${name}`)
}

function fieldsOf (group: Group, object: object = {}): string[] {
  const names = Object.entries(object).filter(([, value]) => value !== undefined).map(([name]) => name)
  return named(group, ...names)
}

export function kindsOfRecord ({ state, events }: ProposalRecord): string[] {
  return [...named('state', state), ...named('event', ...events.map(({ type }) => type))]
}

export function kindsOf (command: SingleCommand): string[] {
  return [...named('command', command.kind), ...detailsOf(command)]
}

function detailsOf (command: SingleCommand): string[] {
  switch (command.kind) {
    case 'write': return kindsOfWrite(command)
    case 'guard': return named('guard', command.change.action)
    case 'settings': return fieldsOf('settings', { ...command, ...command.settings })
    case 'access': {
      const { change } = command
      return [...named('access', change.action), ...'token' in change ? fieldsOf('token', change.token) : []]
    }
    default: return []
  }
}

function kindsOfWrite (write: WriteCommand): string[] {
  const { then, attribution, mark, step } = write
  return [
    ...fieldsOf('write', write),
    ...then.flatMap((operation) => [...named('change', operation.type), ...fieldsOf('operation', operation)]),
    ...fieldsOf('attribution', attribution),
    ...fieldsOf('review', attribution?.review),
    ...mark === undefined ? [] : [...fieldsOf('mark', mark), ...named('mark kind', mark.kind)],
    ...step === undefined ? [] : [...fieldsOf('step', step), ...kindsOfStep(step)],
  ]
}

function kindsOfStep (step: ProposalStep): string[] {
  if (!('content' in step)) return kindsOfRollout(step.rollout)
  return [...fieldsOf('proposal', step.proposal), ...fieldsOf('content', step.content), ...kindsOfRollout(step.proposal.rollout)]
}

function kindsOfRollout (rollout: Rollout | undefined): string[] {
  const stages = rollout?.stages ?? []
  return [
    ...fieldsOf('rollout', rollout),
    ...stages.flatMap((stage) => [...fieldsOf('stage', stage), ...named('stage state', stage.state)]),
  ]
}
