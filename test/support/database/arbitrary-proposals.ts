import { Problem } from '../../../model/problem.ts'
import type { ProposalRecord } from '../../../model/proposal-record.ts'
import { withoutTrial } from '../../../model/rollout-record.ts'
import type { Command, CommandDraft, Operation, WriteDraft } from '../../../model/types.ts'
import { abortAtOnceWrite, abortWrite, conditionalWrite, finalWrite, stepWrite } from '../../../plugins/features/delivery/proposals/step-writes.ts'
import { planOverrides } from '../../../plugins/features/delivery/proposals/stages.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readMark } from '../../../storage/read/marks.ts'
import { readProposalContent } from '../../../storage/read/proposals.ts'
import fc from '../fast-check.ts'
import { startProposal } from './start-proposal.ts'

type Plan = (database: Database) => Promise<CommandDraft>

const ring = 'canary'
export const createRing: WriteDraft = { kind: 'write', compare: [], then: [{ type: 'tenant-create', tenant: `b/${ring}`, ring: true }] }

const start = fc.record({ key: fc.constantFrom('k', 'l', 'm'), data: fc.nat(), isStaged: fc.boolean() })
  .map(({ key, data, isStaged }): Plan => (database) => {
    const put: Operation = { type: 'put', tenant: 'b', collection: 'c', key, data: Buffer.from(String(data)) }
    return startProposal(database, [put], isStaged ? [{ ring, seconds: 0 }] : [])
  })

/** Makes the next step of the newest active proposal. */
const advance = fc.boolean().map((aborts): Plan => async (database) => {
  const record = database.proposals.byId.get(Math.max(...database.proposals.active.keys()))
  if (record === undefined) return createRing
  const { id, rollout, version } = record
  const content = await readProposalContent(database.store, id)
  if (rollout === undefined) return finalWrite(record, content, { state: 'applied', event: { type: 'approved', identity: 'bob' } })
  if (version > 1) return aborts ? abortWrite(record, { reason: 'rejected' }) : finalWrite(record, content, { state: 'applied', event: { type: 'finished' } })
  const { then } = await planOverrides(database, content, rollout.stages[0]!, rollout.lease)
  return conditionalWrite(record, content, { state: 'running', event: { type: 'stage-started', ring } }, then)
})

export const trialAction = fc.constantFrom('ring', 'wave', 'wave', 'wave', 'progress', 'retry', 'abort', 'finish', 'abort at once')

export type TrialAction = typeof trialAction extends fc.Arbitrary<infer Action> ? Action : never

export const version4: CommandDraft = { kind: 'cluster-version', version: 4 }

/** Starts a rollout of `b/c/tried` with a ring and a percentage. */
export function startTrial (database: Database): Promise<WriteDraft> {
  const put: Operation = { type: 'put', tenant: 'b', collection: 'c', key: 'tried', data: Buffer.from(String(database.revision)) }
  return startProposal(database, [put], [{ ring, seconds: 0 }, { ring: '5%', seconds: 0 }])
}

/** Returns a step of the newest rollout from `startTrial`, or starts one if none is active. */
export async function trialStep (database: Database, action: TrialAction): Promise<WriteDraft> {
  const [withdrawing] = database.proposals.withdrawing.values()
  if (withdrawing !== undefined) return returnStep(withdrawing)
  const record = [...database.proposals.active.values()].findLast(({ rollout }) => rollout?.stages.length === 2)
  if (record === undefined) return await startTrial(database)
  const rollout = record.rollout!
  const content = await readProposalContent(database.store, record.id)
  if (action === 'abort') return abortWrite(record, { reason: 'rejected' })
  if (action === 'abort at once') return abortAtOnceWrite(record, { reason: 'unhealthy' })
  if (action === 'finish') return finalWrite(record, content, { state: 'applied', event: { type: 'finished' } })
  if (action === 'progress' || (action === 'ring' && rollout.overrides > 0)) {
    return stepWrite(record, { state: 'running', rollout: { ...rollout, waitedMs: record.version } })
  }
  if (action === 'retry') return stepWrite(record, { state: 'running', event: { type: 'retried' }, rollout: { ...withoutTrial(rollout), retry: {} } })
  if (action === 'ring') {
    const { then } = await planOverrides(database, content, rollout.stages[0]!, rollout.lease)
    return conditionalWrite(record, content, { state: 'running', event: { type: 'stage-started', ring } }, then)
  }
  const { revision = 0, startedAt = 0, steps = 0, places = {} } = rollout.trial ?? {}
  const picks = { '1 web': [...places['1 web'] ?? [], `pick-${steps}`] }
  const trial = { revision, startedAt, steps: steps + 1, waves: steps + 1, places: picks, moved: [] }
  return stepWrite(record, { state: 'running', rollout: { ...rollout, trial } })
}

/** Removes one place of a withdrawal. */
function returnStep (record: ProposalRecord): WriteDraft {
  const { withdrawal, ...rollout } = record.rollout!
  const picks = withdrawal!.places['1 web']!.slice(1)
  const rest = { ...withdrawal!, steps: withdrawal!.steps + 1, places: { '1 web': picks } }
  const next = picks.length > 0 ? { ...rollout, withdrawal: rest } : rollout
  return stepWrite(record, { state: record.state, rollout: next })
}

/** Version 5 withdraws a trial in waves. */
export const trialVersion = fc.constantFrom(4, 5).map((version) => ({ kind: 'cluster-version', version } as const))

const trialActions = fc.array(trialAction, { minLength: 2, maxLength: 5 })

const trialPlans = fc.tuple(trialVersion, trialActions).map(([version, actions]): Plan[] => (
  [async () => version, ...actions.map((action): Plan => (database) => trialStep(database, action))]))

/** The proposal can be active, erased or missing. */
const erasure = fc.nat({ max: 2 }).map((age): Plan[] => [
  async () => version4,
  async ({ proposals }) => ({ kind: 'proposal-erase', id: Math.max(1, proposals.counters.lastId - age), author: 'ann' }),
])

/** Starts a proposal that replaces a mark, or that fails because of it. */
const marked = fc.tuple(start, fc.constantFrom('b', 'missing'), fc.base64String(), fc.boolean())
  .map(([plan, tenant, content, isOutdated]): Plan[] => [async () => version4, async (database) => {
    const { version } = await readMark(database, { tenant, kind: 'git' })
    return { ...await plan(database), mark: { tenant, kind: 'git', ifVersion: version + Number(isOutdated), content } } as WriteDraft
  }])

/** Gives the marks the ids of their tenants. */
const version5 = fc.constant<Plan[]>([async () => ({ kind: 'cluster-version', version: 5 })])

/** Steps of proposals and rollouts for the collection `c` of the tenant `b`. Each command depends on the data. */
export const proposalSteps = fc.oneof(
  fc.tuple(start), fc.tuple(start, advance), fc.tuple(advance), trialPlans, erasure, marked, version5)
  .map((plans) => [async () => createRing, ...plans].map((plan) => async (database: Database): Promise<Command> => {
    const write = await plan(database).catch((error) => {
      if (error instanceof Problem) return createRing
      throw error
    })
    return { ...write, timestamp: 1_000_000 } as Command
  }))
