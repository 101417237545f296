import type { ErrorTable } from '../../http/problems/render.ts'
import { stagesText } from '../../../model/stage-notation.ts'
import { quoted, sentence } from '../../http/problems/words.ts'

const howToInsist = 'In an emergency, give a reason with --emergency, or in the header Changewell-Emergency.'

function howToEnd (id: number, state: string): string {
  if (state === 'applied') return `Wait for the watch of its last write with \`changewell rollouts wait ${id}\`, then retry.`
  if (state === 'aborted') return `Wait for the return of its instances with \`changewell rollouts wait ${id}\`, then retry.`
  const command = state === 'open' || state === 'outdated' ? 'proposals reject' : 'rollouts abort'
  return `Run \`changewell ${command} ${id}\`, then retry.`
}

export const deliveryErrors = {
  PROPOSAL_NOT_FOUND: {
    status: 404,
    title: 'Proposal not found',
    detail: ({ id }) => `There is no proposal or rollout ${id}, or the caller cannot read all its tenants. To list them, run ` +
      '`changewell proposals --all` or `changewell rollouts --all`.',
    example: { id: 17 },
  },
  PROPOSAL_REFUSED: {
    status: 403,
    title: 'Second person required',
    detail: ({ reason }) => `Nothing was changed: ${sentence(reason)}`,
    example: { reason: 'you cannot approve your own proposal, also not with a token. Ask another person who has the role approve' },
  },
  PROPOSAL_STATE: {
    status: 409,
    title: 'Proposal in another state',
    detail: ({ id, state, action }) => {
      if (action === 'erase') return `Cannot erase proposal or rollout ${id}, because it has not ended. ${howToEnd(id, state)}`
      const pausesByItself = action === 'resume' && state === 'paused'
      const reason = pausesByItself ? 'it continues by itself when the cause of its pause has ended' : `it is ${state}`
      const kind = ['pause', 'resume', 'abort', 'finish'].includes(action) ? 'rollout' : 'proposal'
      return `Cannot ${action} ${kind} ${id}, because ${reason}. This request has changed nothing. To see its events, run ` +
        `\`changewell ${kind}s show ${id}\`.`
    },
    example: { id: 17, state: 'rejected', action: 'approve' },
  },
  PROPOSAL_OUTDATED: {
    status: 409,
    title: 'Proposal outdated',
    detail: ({ id, reason }) => `Proposal ${id} is outdated: ${sentence(reason)} Nothing was written. To propose the same values ` +
      `again, run \`changewell proposals renew ${id}\`.`,
    example: { id: 17, reason: 'the key "checkout" in acme/production/settings has changed at revision 1050' },
  },
  RENEWAL_REFUSED: {
    status: 409,
    title: 'Renewal refused',
    detail: ({ id, reason }) => `Proposal ${id} cannot be proposed again: ${sentence(reason)} Nothing was stored. Repeat the command that ` +
      'made the proposal, so that it starts from the current data.',
    example: { id: 17, reason: 'it would take back a later change to the member "retries" in the key "checkout" of acme/production/settings' },
  },
  PROPOSAL_CHANGED: {
    status: 409,
    title: 'Proposal changed',
    detail: ({ id }) => `Proposal ${id} has changed since it was read. This request has changed nothing. Read it again, then retry.`,
    example: { id: 17 },
  },
  PROPOSAL_TOO_LARGE: {
    status: 413,
    title: 'Proposal too large',
    detail: ({ limit }) => `A proposal or a rollout can have at most ${limit}. Nothing was stored. Divide the change.`,
    example: { limit: '10000 changes' },
  },
  PROPOSAL_LIMIT_REACHED: {
    status: 409,
    title: 'Proposal limit reached',
    detail: ({ limit }) => `The limit of ${limit} is reached. Nothing was stored. Withdraw proposals that you no longer need, or ` +
      'wait until your rollouts have ended.',
    example: { limit: '200 open proposals and rollouts for one person' },
  },
  ROLLOUT_CONFLICT: {
    status: 409,
    title: 'Key in another rollout',
    detail: ({ id, tenant, collection, key }) => `Rollout ${id} is changing the key ${quoted(key)} in collection ${quoted(collection)} ` +
      `of tenant ${quoted(tenant)}. Nothing was written. Wait for it, or run \`changewell rollouts abort ${id}\`.`,
    example: { id: 17, tenant: 'acme/production', collection: 'env', key: 'WORKERS' },
  },
  STAGES_REQUIRED: {
    status: 409,
    title: 'Stages required',
    detail: ({ tenant, stages, canStage, hasOtherStages, temporaryValue: hiding }) => {
      if (hiding !== undefined) {
        return `Tenant ${quoted(tenant)} is protected, and no stage can try this change, because the key ${quoted(hiding.key)} has a ` +
          `temporary value in ${quoted(`${hiding.tenant}/${hiding.collection}`)}. Nothing was written. ` +
          `Wait for the end of this value, or delete it or make it permanent in the same write. ${howToInsist}`
      }
      const advice = !canStage
        ? 'A rename, a key with a lease, and a TTL that deletes a permanent value cannot be staged. An administrator can exempt the collection of such keys.'
        : hasOtherStages
          ? 'Omit the other stages, or start with ones that are at least as careful.'
          : 'The command line and the console start the rollout. A program sends its changes to POST /imports with "rollout": true.'
      return `Tenant ${quoted(tenant)} is protected, so this change needs the stages ${stagesText(stages)}. Nothing was written. ` +
        `${advice} ${howToInsist}`
    },
    example: { tenant: 'acme/production', stages: [{ ring: '5%', seconds: 600 }], canStage: true },
  },
  TENANT_FROZEN: {
    status: 409,
    title: 'Tenant frozen',
    detail: ({ tenant, reason, identity = 'an anonymous caller', root, createdAt }) => (
      `Tenant ${quoted(tenant)} was frozen by ${identity}${root === undefined ? '' : ` (${root})`} at ${createdAt}: ${quoted(reason)}. ` +
      `Nothing was written. Wait for the end of the freeze, or end it with \`changewell unfreeze\`. ${howToInsist}`),
    example: { tenant: 'acme/production', reason: 'Incident 212', identity: 'corp:ann', createdAt: '2026-11-23T21:45:10.057Z' },
  },
  GUARD_LIMIT_REACHED: {
    status: 409,
    title: 'Too many protections or freezes',
    detail: ({ kind, limit }) => `The limit of ${limit} ${kind} is reached. Nothing was changed. Replace the ${kind} of several ` +
      'tenants with one for their parent.',
    example: { kind: 'freezes', limit: 200 },
  },
} satisfies Partial<ErrorTable>
