import t from 'tap'
import { peopleOf } from '../../plugins/features/delivery/proposals/author.ts'
import { withSecret, type Credentials } from '../auth/secured.ts'
import { startIssuer } from '../support/issuer.ts'
import { matches } from '../support/matches.ts'
import { production, put, startTeam } from './team.ts'

const { node, admin, ann, bob, create, propose, startInstance } = await startTeam(t)
const [gitlab, corp] = [await startIssuer(t), await startIssuer(t)]
const rights = { read: ['acme'], write: ['acme'], propose: ['acme'], approve: ['acme'] }
const issuers = {
  gitlab: { ...gitlab.settings, audience: 'gitlab', clientId: 'gitlab', nameClaim: 'email' },
  ci: { ...gitlab.settings, audience: 'ci' },
  corp: { ...corp.settings, audience: 'corp', clientId: 'corp', nameClaim: 'email' },
  entra: { ...corp.settings, audience: 'entra', clientId: 'entra', nameClaim: 'oid' },
  'entra-cli': { ...corp.settings, audience: 'entra-cli', clientId: 'entra-cli', nameClaim: 'oid' },
  east: { ...corp.settings, audience: 'east' },
  west: { ...corp.settings, audience: 'west' },
}
for (const [name, settings] of Object.entries(issuers)) {
  await node.put(`/issuers/${name}`, settings, admin)
  await node.put(`/rules/group:${name}:team`, rights, admin)
}

async function caller (name: keyof typeof issuers, claims: object): Promise<Credentials> {
  const issuer = name === 'gitlab' || name === 'ci' ? gitlab : corp
  return withSecret(await issuer.sign({ aud: name, groups: ['team'], email_verified: true, exp: 4e9, ...claims }))
}

const gitlabJob = await caller('ci', { sub: 'deploy', user_id: '17', user_login: 'ann', user_email: 'ann@example.com' })
const githubJob = await caller('east', { sub: 'repo:acme@17/shop@42:ref:main', actor: 'Ann', actor_id: '5' })
const corpAnn = await caller('corp', { sub: 'a', email: 'ann@example.com', preferred_username: 'ann' })
const corpUser = (claims: object) => caller('corp', { sub: 'z', email: 'zoe@example.com', ...claims })
const gitlabUser = (claims: object) => caller('gitlab', { email: 'other@example.com', ...claims })
const hubUser = (claims: object) => gitlabUser({ sub: '99', ...claims })
let keys = 0

async function approval (author: Credentials, approver: Credentials) {
  const id = await propose([put(`K${keys++}`, 1)], {}, author)
  const { actions } = (await node.get(`/proposals/${id}`, approver)).body
  const { body } = await node.post(`/proposals/${id}/approve`, {}, approver)
  return { isOffered: actions.includes('approve'), result: body.code ?? body.state }
}

t.test('refuses the approval of the same person under another identity', async (t) => {
  const cases: Record<string, [Credentials, Credentials]> = {
    'id in GitLab': [gitlabJob, await gitlabUser({ sub: '17' })],
    'address of the starter': [gitlabJob, await corpUser({ email: 'Ann@example.com' })],
    'user name in Entra ID': [gitlabJob, await caller('entra', { oid: 'o', preferred_username: 'Ann@example.com' })],
    'login in GitHub': [githubJob, await hubUser({ preferred_username: 'ann' })],
    'stated login': [githubJob, await hubUser({ preferred_username: 'asmith', ci_login: 'ann' })],
    'token with the name of the starter': [githubJob, ann],
    'second job': [githubJob, await caller('east', { sub: 'review', actor: 'ann', actor_id: '5' })],
    'job as the approver': [corpAnn, gitlabJob],
    'case of the address': [corpAnn, await corpUser({ sub: 'a', email: 'Ann@example.com' })],
    'new address': [corpAnn, await corpUser({ sub: 'a' })],
    'second client': [await caller('entra', { oid: 'o', sub: '1' }), await caller('entra-cli', { oid: 'o', sub: '2' })],
    'token of the job': [await create('of-job', rights, gitlabJob), corpAnn],
    'tokens of both': [await create('child', rights, await create('parent', rights, gitlabJob)), await create('of-ann', rights, corpAnn)],
  }
  for (const [name, pair] of Object.entries(cases)) {
    t.strictSame(await approval(...pair), { isOffered: false, result: 'PROPOSAL_REFUSED' }, name)
  }
})

t.test('accepts the approval of another person with a similar name', async (t) => {
  const cases: Record<string, [Credentials, Credentials]> = {
    'other token': [gitlabJob, bob],
    'same login, other id': [gitlabJob, await gitlabUser({ sub: '18', preferred_username: 'ann' })],
    'same login, other address': [gitlabJob, await corpUser({ preferred_username: 'ann' })],
    'same id at another issuer': [gitlabJob, await corpUser({ sub: '17' })],
    'other stated login': [githubJob, await hubUser({ preferred_username: 'ann', ci_login: 'ann2' })],
    'two people with one login': [corpAnn, await caller('entra', { oid: 'p', preferred_username: 'ann' })],
    'unverified address': [corpAnn, await caller('entra', { oid: 'p', email: 'ann@example.com', email_verified: false })],
    'job of another person': [githubJob, await caller('east', { sub: 'review', actor: 'bob', actor_id: '6' })],
    'two clusters with one URL': [await caller('east', { sub: 'pod' }), await caller('west', { sub: 'pod' })],
  }
  for (const [name, pair] of Object.entries(cases)) {
    t.strictSame(await approval(...pair), { isOffered: true, result: 'applied' }, name)
  }
})

t.test('remembers the starter after another person has taken over the token of a job', async (t) => {
  const first = await create('shared', rights, gitlabJob)
  t.equal((await node.post('/tokens/shared/rotate', {}, await corpUser({}))).status, 200)
  t.equal((await approval(first, corpAnn)).result, 'PROPOSAL_REFUSED')
  t.equal((await approval(first, bob)).result, 'applied')
})

t.test('does not let the starter finish a rollout as its approver', async (t) => {
  await startInstance(t, production)
  const id = await propose([put('STAGED', 1)], { stages: [{ ring: '5%', seconds: 600 }] }, gitlabJob)
  await node.post(`/proposals/${id}/approve`, {}, bob)
  await node.post(`/rollouts/${id}/pause`, {}, bob)
  matches(t, (await node.post(`/rollouts/${id}/finish`, {}, ann)).body, { code: 'PROPOSAL_REFUSED', detail: /a job that you have started/ })
})

t.test('finds the people in a proposal of release 0.3.0', async (t) => {
  t.strictSame(peopleOf({ roots: ['ci:deploy'], actor: 'Ann' }), [{ login: 'ann', isStarter: true }])
  t.strictSame(peopleOf({ roots: ['corp:Ann@example.com'] }), [{ address: 'ann@example.com' }])
})
