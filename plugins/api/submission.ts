/* The fields with which imports, promotions, reverts and undos pass their write to `seams.plans.submit`. */
import type { FastifyReply } from 'fastify'
import type { Static } from 'typebox'
import { Type } from '../../lib/schema-type.ts'
import { causeTexts, resultNames } from '../../model/program-result.ts'
import { signals } from '../../model/requests.ts'
import { rolloutLimits, stageStates } from '../../model/rollout-record.ts'
import { programsListedMax, untriedCauses } from '../../model/trial.ts'
import { referenceTo } from '../http/references.ts'
import type { Submission, SubmissionResult } from '../seams/plans.ts'

const integer = (description: string) => Type.Integer({ minimum: 0, description })

export const checkName = Type.String({ pattern: '^[a-z0-9][a-z0-9-]{0,62}$', description: 'Name of a health check in the cluster settings.' })

const stageRequest = Type.Object({
  ring: Type.String({ minLength: 1, maxLength: 255, description: 'A percentage such as `5%`: the cluster picks this part of the instances of each program, which requires cluster version 4. Or the last segment of the name of a ring, such as `canary`: the stage uses this ring of each tenant that gets a change. A ring with a name such as `5%` wins.' }),
  seconds: Type.Integer({ minimum: 0, maximum: rolloutLimits.stageSeconds, description: 'Time for which the instances of the stage must stay healthy after they have confirmed.' }),
  check: Type.Optional(checkName),
}, { additionalProperties: false })

export const stageRequests = Type.Array(stageRequest, { maxItems: rolloutLimits.stages, description: 'The stages, in order.' })

export const expect = Type.Optional(Type.Array(Type.Enum([...signals]), {
  maxItems: signals.length,
  description: 'The intended effects of the change on requests, which do not stop its rollout. `failed`: more have a status from 500. `refused`: more have a status from 400. `slow`: more are slow. `idle`: instances get no more requests. Requires cluster version 6.',
}))

/** The fields of a request that turn its write into a proposal or a rollout. */
export const submission = {
  propose: Type.Optional(Type.Boolean({
    description: 'Stores the write as a proposal for a second person, and returns 202. Requires the roles `propose` and `read` instead of `write`, and cluster version 3.',
  })),
  stages: Type.Optional({
    ...stageRequests,
    description: 'Tries the values in these stages first, and returns 202. With `propose`, the rollout starts at the approval, and the default is the stages of the reached protections or default stages. Must be at least as careful as the stages of these protections. Also requires `read`, and cluster version 3.',
  }),
  rollout: Type.Optional(Type.Boolean({
    description: 'If the write reaches a protected tenant, starts a rollout with the stages of its protection, and returns 202. Otherwise, the write is direct. A repeated request gets the running rollout. Also requires `read`.',
  })),
  expect,
}

export const stage = Type.Object({
  ...stageRequest.properties,
  ring: Type.String({ description: 'A percentage, or the last segment of the name of a ring. If the reached tenants have different stages, it also names its tenant, as in `5% of acme/production`.' }),
  source: Type.Optional(Type.Enum(['protection', 'default'], { description: 'Where the stage comes from. Absent if the author has named it.' })),
  percent: Type.Optional(Type.Number({ description: 'Set if the cluster picks the instances.' })),
  tenants: Type.Array(Type.String(), { description: 'Full names of the rings. Empty with `percent`.' }),
  state: Type.Enum([...stageStates], { description: '`pending`: its instances have the old values. `confirming`: they get the new values, and not all have confirmed them. `baking`: its time runs. `passed`: the instances were healthy for that time. `skipped`: no instance could try the values, or a person has finished the rollout early. An aborted rollout keeps the states that its stages had.' }),
  secondsLeft: integer('Estimate of the time that the stage still has to bake.'),
})

const staging = {
  stages: Type.Optional(Type.Array(stage, { description: 'Absent without a rollout.' })),
  unstaged: Type.Optional(integer('With `stages`: number of changes that no stage tries, such as schemas. They happen in the last write.')),
}

export const gaps = Type.Array(Type.String(), { description: 'One sentence for each reason why instances can be missing.' })

export const program = {
  tenant: Type.String({ description: 'Name of the tenant that the program reads.' }),
  name: Type.String({ description: 'Name of the program. A reader has chosen it.' }),
}

export const hasSpare = Type.Optional(Type.Boolean({
  description: 'True if an extra instance of the program tries the values. Nodes up to 0.4.0 omit this field.',
}))

export const results = Type.Optional(Type.Object({
  programs: Type.Array(Type.Object({
    tenant: program.tenant,
    name: Type.Optional(Type.String({ description: 'Name of the program. A reader has chosen it. Absent with the cause `no-reader`.' })),
    result: Type.Enum([...resultNames], {
      description: '`pending`: it tries the change before the last write. `tried`: it has run well with it. ' +
        '`blocked`: it cannot try it now, so the rollout waits. `untried`: it does not try it, and the rollout continues.',
    }),
    cause: Type.Optional(Type.String({
      description: `With \`blocked\` and \`untried\`. ${Object.entries(causeTexts).map(([cause, text]) => `\`${cause}\`: ${text}.`).join(' ')} Later releases can add causes.`,
    })),
  }), { description: `The first ${programsListedMax} programs. Blocked and untried ones come first.` }),
  counts: Type.Object({
    blocked: Type.Integer(), untried: Type.Integer(), pending: Type.Integer(), tried: Type.Integer(),
  }, { description: 'Number of all programs with each result.' }),
  unmet: Type.Optional(Type.String({ description: 'Before the last write: a tenant whose protection has `requireTrial`, and in which no program tries the change.' })),
}, { description: 'One result for each program that the change reaches. Nodes up to 0.5.0 omit this field. A rollout keeps it only with a last write since cluster version 6.' }))

export const forecast = Type.Optional(Type.Object({
  programs: Type.Array(Type.Object({
    ...program,
    instances: integer('Number of instances that can get the values before the last write.'),
    stages: Type.Array(Type.Integer(), { description: 'For each stage, the number of them that have the values during it.' }),
    hasCanary: Type.Boolean({ description: 'False for a program with one instance, which gets the values after the other programs.' }),
    hasProbe: Type.Optional(Type.Boolean({ description: 'False if an instance has no readiness probe, so that only a rejection or an end can fail a stage. Nodes up to 0.4.0 omit this field.' })),
    hasRequests: Type.Optional(Type.Boolean({ description: 'False if no instance reports request counters, so that failed requests cannot stop the rollout. Nodes up to 0.5.0 omit this field.' })),
    hasSpare,
  }), { description: `The first ${programsListedMax} running programs that the change reaches.` }),
  programCount: integer('Number of all these programs.'),
  untried: Type.Array(Type.Object({
    ...program,
    instances: integer('Number of instances.'),
    cause: Type.Enum([...untriedCauses], {
      description: '`library`: the reader does not announce trials, like the libraries up to 0.3.0. `job`: the program has declared itself a job. ' +
        '`unwell`: the instances reject their values or keep restarting. `too-large`: the difference has more than 8 MiB.',
    }),
    workload: Type.Optional(Type.Boolean({ description: 'True if a controller reports for the instances, and has no spare that could try the values.' })),
  }), { description: `The first ${programsListedMax} groups of instances that get only the last write.` }),
  untriedCount: integer('Number of all these groups.'),
  seconds: integer('Estimate of the time until the end of the watch of the last write, if all instances confirm at once.'),
  gaps,
  results,
}, { description: 'How the rollout would run with the present instances. Absent without stages, and before cluster version 4.' }))

/** The member of the response to a dry run with `propose` or `stages`. */
export const plannedStaging = Type.Optional(Type.Object({ ...staging, forecast }, { description: 'Only in a dry run with `propose` or `stages`.' }))

export const stored = {
  id: integer('Id of the proposal or rollout.'),
  needsApproval: Type.Boolean({ description: 'False for a rollout that has started without a proposal.' }),
  ...staging,
}

const existing = Type.Optional(Type.Boolean({
  description: 'True if nothing was stored, because this identity already has an open proposal or a running rollout with the same changes, data and stages.',
}))

export const submitted = Type.Object({ ...stored, existing, forecast }, { description: 'Stored as a proposal, or started as a rollout. The changes are not applied yet.', examples: [{ id: 17, needsApproval: true }] })

export function isSubmission ({ propose, rollout, stages = [] }: Submission): boolean {
  return propose === true || rollout === true || stages.length > 0
}

/** Sets the status 202 and the location, and returns the body. */
export function acceptSubmission (reply: FastifyReply, result: SubmissionResult): Static<typeof submitted> {
  const { id, needsApproval, existing } = result
  reply.code(202).header('location', referenceTo(`/${needsApproval ? 'proposals' : 'rollouts'}/${id}`, reply.request.url))
  return { id: id!, needsApproval, ...existing && { existing }, ...result.staging }
}
