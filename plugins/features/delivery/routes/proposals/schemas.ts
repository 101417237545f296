import { canariesMax, canaryFailures } from '../../../../../model/exposure.ts'
import { proposalEventTypes, proposalLimits, proposalStates } from '../../../../../model/proposal-record.ts'
import { requestsListedMax, signals } from '../../../../../model/requests.ts'
import { pauseCauses, type PauseCause } from '../../../../../model/rollout-record.ts'
import { instanceStates, programsListedMax } from '../../../../../model/trial.ts'
import { verdictResults } from '../../../../../model/verdict/types.ts'
import { Type } from '../../../../../lib/schema-type.ts'
import { expect, gaps, hasSpare, program, results, stage, stored } from '../../../../api/submission.ts'
import { messageLimits, type Limits } from '../../../../http/limits.ts'
import { attribution, changeType, commit, data } from '../../../../http/route-schemas.ts'
import { job, readiness, requestCounts, spare, workload } from '../consumers/reported-health.ts'
import { proposalActions } from '../../proposals/permitted.ts'

const time = (description: string) => Type.String({ format: 'date-time', description })
const integer = (description: string) => Type.Integer({ minimum: 0, description })

export const canaries = Type.Array(Type.Object({
  tenant: Type.String({ description: 'Name of the tenant.' }),
  name: Type.String({ description: 'Name of the program.' }),
  instance: Type.String({ description: 'Name of the instance.' }),
  spare: Type.Optional(Type.Literal(true, { description: 'Set for an extra instance, which a controller has started for the trial.' })),
  failure: Type.Optional(Type.Enum([...canaryFailures], { description: 'How the instance has failed with the values.' })),
  reason: Type.Optional(Type.String({ description: 'The words of the instance about its failure.' })),
}), { description: `Up to ${canariesMax} instances that had the values at the time of the abort. Those with a failure come first.` })

const failedTenant = Type.Optional(Type.String({
  description: 'If the cluster has aborted or undone a rollout because of an instance: the name of its tenant. Absent for the rollouts of release 0.4.0.',
}))

const exposure = Type.Object({
  tried: integer('Number of instances that have had the values.'),
  total: Type.Optional(integer('Number of instances that the write would have reached. Absent if the list was incomplete, or had a workload.')),
  seconds: integer('Time from the start of the trial until it has ended for the last instance.'),
  canaries,
}, {
  description: 'Shortly after an abort: how far the values have come. Absent before cluster version 5, with rings, ' +
    'after a second attempt or a restore, and if a write or a deletion has ended the trial at once.',
})

const requests = Type.Optional(Type.Array(Type.Object({
  ...program,
  with: requestCounts('The requests of the instances with the change, without their first seconds.'),
  without: requestCounts('The requests of the other instances in the same time. If they had fewer, the requests before the change.'),
  alarm: Type.Optional(Type.Enum([...signals], { description: 'Set if the instances with the change are worse. The figures are then those of the alarm.' })),
}), {
  description: `The first ${requestsListedMax} programs that report request counters. Those with an alarm come first. ` +
    'A rollout keeps the figures of its last write, and of an abort or an undo that they have caused. Requires cluster version 6.',
}))

export const reason = Type.String({
  maxLength: proposalLimits.reasonCharacters,
  description: 'Explains the decision to people.',
  limits: ((config) => ({ ...messageLimits(config), maxLength: proposalLimits.reasonCharacters })) satisfies Limits,
})

/** The example must not match a proposal on a live system. */
export const idParams = Type.Object({
  id: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Id of the proposal or rollout.', examples: [999_999_999] }),
})

const state = Type.Enum([...proposalStates], {
  description: '`open`: waits for an approval. `outdated`: its data has changed. `running` and `paused`: its rollout has not ended. All other states are results.',
})

const pauseMeanings: Record<PauseCause, string> = {
  manual: 'a person has paused the rollout, and must resume it',
  restored: 'the cluster was restored or recovered, and a person must resume the rollout',
  'incomplete-list': 'instances can be missing, for example with a node, a connection or a controller',
  'no-consumers': 'no ring has an instance that could try the values',
  'empty-ring': 'the ring of a stage has lost all its instances',
  'no-confirmation': 'an instance has not confirmed the values for a minute',
  'health-unknown': 'the health check has no result',
  'write-failed': 'the next write has failed or timed out, and is retried',
  'other-rollout': 'after an unclear failure, the rollouts for these tenants run one after the other; or instances still have the values of a failed rollout',
  recovering: 'the instances of a program are not ready, or the second attempt waits until they are back; or their requests were worse, and they recover with the earlier values',
  frozen: 'a tenant that the write reaches is frozen',
  untried: 'a protection requires a trial that no program can make, or the change is too large for one',
}

export const instancesListedMax = 2000

const example = {
  id: 17,
  needsApproval: true,
  state: 'open',
  author: 'corp:ann',
  message: 'Release 42',
  tenants: ['acme/production'],
  changeCount: 1,
  plan: 'k3VZ0d8rT1mQ5yXw',
  createdAt: '2026-11-23T21:45:10.057Z',
  updatedAt: '2026-11-23T21:45:10.057Z',
  expiresAt: '2026-12-23T21:45:10.057Z',
  actions: ['approve', 'reject'],
}

export const proposal = Type.Object({
  ...stored,
  state,
  reason: Type.Optional(Type.String({ description: 'Why the proposal has this state.' })),
  pauseCause: Type.Optional(Type.String({
    description: 'Only in the state `paused`. Test this field instead of `reason`, whose wording can change. ' +
      `${pauseCauses.map((cause) => `\`${cause}\`: ${pauseMeanings[cause]}.`).join(' ')} Later releases can add causes.`,
  })),
  author: Type.Optional(Type.String({ description: 'Identity that made the proposal. Absent for a rollout of an anonymous caller.' })),
  ...attribution,
  ...commit,
  approver: Type.Optional(Type.String({ description: 'Identity that approved the proposal.' })),
  approverRoot: Type.Optional(Type.String({ description: 'Like `root`, for the token of the approver.' })),
  message: Type.Optional(Type.String({ description: 'The message of the changes.' })),
  tenants: Type.Array(Type.String(), { description: 'Names of the changed tenants, at the time of the proposal.' }),
  changeCount: integer('Number of changes.'),
  plan: Type.String({ description: 'Identifies the changes. To approve exactly what you have seen, send it with the approval.' }),
  createdAt: time('Time of the proposal.'),
  updatedAt: time('Time of the last event.'),
  expiresAt: Type.Optional(time('Until an approval: the time at which the proposal expires.')),
  previous: Type.Optional(integer('Once applied: the revision before the write.')),
  revision: Type.Optional(integer('Once applied: the last revision of the write. Pass it to the undo.')),
  replacedBy: Type.Optional(integer('Id of the proposal that has replaced this one.')),
  erasedAt: Type.Optional(time('Set if an administrator has replaced the values, the message, the reasons and the plan with `(erased)`.')),
  erasedBy: Type.Optional(Type.String({ description: 'Identity of that administrator.' })),
  isWatched: Type.Optional(Type.Boolean({ description: 'True while the cluster watches the last write of a rollout, and can still undo it.' })),
  returning: Type.Optional(integer('After an abort or before a second attempt: the number of instances that still have the values, and lose them in waves. Absent if there are none.')),
  expect,
  failedTenant,
  exposure: Type.Optional(exposure),
  verdict: Type.Optional(Type.Object({
    result: Type.Enum([...verdictResults]),
    summary: Type.String({ description: 'The known facts about the instances, in one sentence.' }),
  }, { description: 'The result of that watch.' })),
  actions: Type.Array(Type.Enum([...proposalActions]), { description: 'The actions that the caller may take now.' }),
}, { examples: [example] })

export const proposalPage = Type.Object({
  proposals: Type.Array(proposal),
  next: Type.Union([Type.Integer(), Type.Null()], { description: 'Pass it as `before` to get the next page. Null on the last page.' }),
}, { examples: [{ proposals: [example], next: null }] })

export const rolloutPage = Type.Object({ rollouts: Type.Array(proposal), next: proposalPage.properties.next }, {
  examples: [{ rollouts: [], next: null }],
})

const exampleEvent = { type: 'proposed', sequence: 1795470310057, timestamp: example.createdAt, revision: 1042, identity: 'corp:ann' }

const event = Type.Object({
  type: Type.String({ description: `Kind of event: ${proposalEventTypes.map((type) => `\`${type}\``).join(', ')}. Later releases can add kinds.` }),
  sequence: integer('Orders the events of all proposals. The numbers rise, but have gaps.'),
  timestamp: time('Time of the event.'),
  revision: integer('Revision of the data after the event.'),
  previous: Type.Optional(integer('Revision before the event. Set only if the event has changed data.')),
  identity: Type.Optional(Type.String({ description: 'The caller. Absent for an anonymous caller, and for the cluster itself.' })),
  root: attribution.root,
  ring: Type.Optional(Type.String({ description: 'In the events of a stage: its percentage, or the last segment of the name of its ring.' })),
  reason: Type.Optional(Type.String({ description: 'Explains the event to people. It can contain the text of an instance or a hook.' })),
  failedTenant,
  pauseCause: Type.Optional(Type.String({ description: 'The cause of a pause, as in the rollout. Absent in the events of release 0.3.0.' })),
})

const events = Type.Array(event, { description: 'All events, oldest first.' })

export const eventPage = Type.Object({
  events: Type.Array(Type.Object({ ...event.properties, proposal }), { description: 'Oldest first. `proposal` has its current state.' }),
  last: integer('Last sequence number that this page covers. Pass it as `since` to get the next page.'),
  atEnd: Type.Boolean({ description: 'True if the page includes the newest event.' }),
  missed: Type.Optional(Type.Boolean({ description: 'True if the cluster no longer has all events after `since`.' })),
}, { examples: [{ events: [{ ...exampleEvent, proposal: example }], last: exampleEvent.sequence, atEnd: true }] })

export const proposalDetails = Type.Object({
  ...proposal.properties,
  blocked: Type.Optional(Type.String({ description: 'Why an open proposal cannot be applied, if its author has lost the role.' })),
  skipsSchemas: Type.Optional(Type.Boolean({ description: 'True for a revert or an undo, which schemas do not check.' })),
  results,
  requests,
  events,
  changes: Type.Array(Type.Object({
    type: changeType,
    tenant: Type.String({ description: 'Name of the tenant.' }),
    collection: Type.Optional(Type.String({ description: 'Name of the collection.' })),
    key: Type.Optional(Type.String({ description: 'Name of the key.' })),
    ring: Type.Optional(Type.Boolean({ description: 'True if the new tenant is a ring.' })),
    tags: Type.Optional(Type.Array(Type.String(), { description: 'The tags of the change.' })),
    ttlSeconds: Type.Optional(Type.Integer({ description: 'The value ends this long after it is applied.' })),
    keepPrevious: Type.Optional(Type.Boolean({ description: 'The permanent value returns after the TTL.' })),
    promotedFrom: Type.Optional(Type.Object({ tenant: Type.String(), revision: Type.Integer() }, { description: 'Set in a promotion.' })),
    staged: Type.Optional(Type.Boolean({ description: 'With `stages`: false if no stage tries the change.' })),
    inheritedFrom: Type.Optional(Type.String({ description: 'Name of the tenant that shares the value in `inherited`.' })),
    inherited: Type.Optional(Type.Any({ description: 'The inherited value that a new key overrides, or that applies again after a deletion.' })),
    before: Type.Optional(Type.Any({ description: 'The value that the change replaces. For a collection, its previous sharing or schemas.' })),
    data: Type.Optional(data),
  }), { description: 'The changes, in order.' }),
}, {
  examples: [{
    ...example,
    events: [exampleEvent],
    changes: [{ type: 'put', tenant: 'acme/production', collection: 'settings', key: 'checkout', before: 3, data: 5 }],
  }],
})

const consumerCounts = Type.Object({
  current: Type.Integer(),
  late: Type.Integer(),
  rejected: Type.Integer(),
  failed: Type.Integer(),
  silent: Type.Integer(),
}, { description: 'Number of instances in each state.' })

export const rolloutDetails = Type.Object({
  ...proposal.properties,
  stages: Type.Array(Type.Object({ ...stage.properties, consumers: consumerCounts }), { description: 'The stages with their current instances.' }),
  programs: Type.Optional(Type.Array(Type.Object({
    ...program,
    hasSpare,
    counts: Type.Object({
      rejected: Type.Integer(),
      ended: Type.Integer(),
      picked: Type.Integer(),
      trying: Type.Integer(),
      waiting: Type.Integer(),
      untried: Type.Integer(),
    }, { description: 'Number of instances in each state.' }),
    instances: Type.Array(Type.Object({
      instance: Type.String({ description: 'Name of the instance. A reader has chosen it.' }),
      state: Type.Enum([...instanceStates], {
        description: '`waiting`: it has the old values. `picked`: it gets the new ones, and has not confirmed them. `trying`: it runs with them. ' +
          '`rejected`: it refuses them. `ended`: it has ended with them. `untried`: it gets only the last write.',
      }),
      readiness,
      job,
      workload,
      spare,
    }), { description: `Sorted by name. All programs together list at most ${instancesListedMax}, and omit the healthy ones with the old values first.` }),
  }), { description: `Only while the rollout runs or is paused: the first ${programsListedMax} programs that the change reaches, in rings or not.` })),
  gaps,
  results,
  requests,
  events,
}, { examples: [{ ...example, stages: [], gaps: [], events: [exampleEvent] }] })
