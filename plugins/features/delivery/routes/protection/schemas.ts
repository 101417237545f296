import { Type } from '../../../../../lib/schema-type.ts'
import { guardLimits } from '../../../../../model/protection.ts'
import { collectionNameLimits } from '../../../../http/limits.ts'
import { attribution } from '../../../../http/route-schemas.ts'
import { stageRequests } from '../../../../api/submission.ts'
import { reason } from '../proposals/schemas.ts'

const tenant = Type.String({ description: 'Name of the tenant. The entry also applies to its descendants.' })

const stages = {
  ...stageRequests,
  description: 'The stages of each write that changes an effective value. An empty list lifts the protection of an ancestor.',
}

const exempt = Type.Array(Type.String({ examples: ['switches'], limits: collectionNameLimits }), {
  maxItems: guardLimits.exempt,
  description: 'Names of the collections that need no stages, and that a freeze does not stop, such as kill switches.',
})

const requireTrial = Type.Optional(Type.Boolean({
  description: 'True if a rollout stores a change only after a program inside the protection has tried it. Otherwise, it pauses, and aborts at its deadline. Requires stages, and cluster version 6.',
}))

const exampleStages = [{ ring: '5%', seconds: 600 }, { ring: '25%', seconds: 1800 }]
const exampleProtection = { tenant: 'acme/production', stages: exampleStages, exempt: ['switches'] }
const exampleFreeze = { tenant: 'acme/production', reason: 'Incident 212', identity: 'corp:ann', createdAt: '2026-11-23T21:45:10.057Z' }

export const newProtection = Type.Object({ stages, exempt: Type.Optional(exempt), requireTrial }, {
  additionalProperties: false, examples: [{ stages: exampleStages }],
})

export const protection = Type.Object({ tenant, stages, exempt, requireTrial }, { examples: [exampleProtection] })

export const unprotected = Type.Object({
  wasProtected: Type.Boolean({ description: 'False if the tenant had no protection of its own.' }),
}, { examples: [{ wasProtected: true }] })

export const newFreeze = Type.Object({
  reason: { ...reason, minLength: 1, description: 'Explains the freeze. Each refused caller sees it.' },
}, { additionalProperties: false, examples: [{ reason: exampleFreeze.reason }] })

const freeze = Type.Object({
  tenant,
  reason: Type.String({ description: 'Explains the freeze.' }),
  identity: Type.Optional(Type.String({ description: 'The caller that has frozen the tenant. Absent for an anonymous caller.' })),
  root: attribution.root,
  createdAt: Type.String({ format: 'date-time', description: 'Start of the freeze.' }),
})

export const frozen = Type.Object({
  ...freeze.properties,
  pausedRollouts: Type.Array(Type.Integer(), { description: 'Ids of the rollouts that the freeze holds, as far as the caller can see them.' }),
}, { examples: [{ ...exampleFreeze, pausedRollouts: [17] }] })

export const unfrozen = Type.Object({
  wasFrozen: Type.Boolean({ description: 'False if the tenant had no freeze of its own.' }),
  remaining: Type.Array(freeze, { description: 'The freezes of its ancestors, which still apply.' }),
}, { examples: [{ wasFrozen: true, remaining: [] }] })

const isDeleted = Type.Optional(Type.Boolean({
  description: 'True if the tenant was deleted. The entry applies again after an undo, or to a new tenant with this name.',
}))

export const guardList = Type.Object({
  protections: Type.Array(Type.Object({ ...protection.properties, isDeleted }), { description: 'Sorted by tenant. The nearest protection of a tenant applies.' }),
  freezes: Type.Array(Type.Object({ ...freeze.properties, isDeleted }), { description: 'Sorted by tenant.' }),
}, { examples: [{ protections: [exampleProtection], freezes: [exampleFreeze] }] })
