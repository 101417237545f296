import { Problem } from '../../../model/problem.ts'
import type { Command, Operation, WriteDraft } from '../../../model/types.ts'
import { abortWrite, conditionalWrite, finalWrite } from '../../../plugins/proposals/step-writes.ts'
import { planOverrides } from '../../../plugins/proposals/stages.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readProposalContent } from '../../../storage/read/proposals.ts'
import fc from '../fast-check.ts'
import { startProposal } from './start-proposal.ts'

type Plan = (database: Database) => Promise<WriteDraft>

const ring = 'canary'
const createRing: WriteDraft = { kind: 'write', compare: [], then: [{ type: 'tenant-create', tenant: `b/${ring}`, ring: true }] }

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
  if (version > 1) return aborts ? abortWrite(record, 'rejected') : finalWrite(record, content, { state: 'applied', event: { type: 'finished' } })
  const { then } = await planOverrides(database, content, rollout.stages[0]!, rollout.lease)
  return conditionalWrite(record, content, { state: 'running', event: { type: 'stage-started', ring } }, then)
})

/** Steps of proposals and rollouts for the collection `c` of the tenant `b`. Each command depends on the data. */
export const proposalSteps = fc.oneof(fc.tuple(start), fc.tuple(start, advance), fc.tuple(advance))
  .map((plans) => [async () => createRing, ...plans].map((plan) => async (database: Database): Promise<Command> => {
    const write = await plan(database).catch((error) => {
      if (error instanceof Problem) return createRing
      throw error
    })
    return { ...write, timestamp: 1_000_000 } as Command
  }))
