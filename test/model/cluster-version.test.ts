import { test } from 'tap'
import { versionRefusal } from '../../model/cluster-version.ts'
import type { CommandDraft } from '../../model/types.ts'

type Case = [version: number, fields: object]

const review = (fields: object) => ({ attribution: { review: fields } })
const put = (fields: object) => ({ then: [{ type: 'put' }, { type: 'put', ...fields }] })
const rollout = (fields: object) => ({ step: { id: 1, rollout: { stages: [], ...fields } } })
const proposal = (fields: object, content = {}) => ({ step: { proposal: { author: {}, ...fields }, content } })
const token = (fields: object) => ({ change: { action: 'token-create', token: { rights: {}, ...fields } } })

const writes: Case[] = [
  [1, { author: 'ann' }],
  [2, { skipsSchemas: true }],
  [2, put({ type: 'collection-update' })],
  [2, put({ promotedFrom: {} })],
  [2, put({ ttlSeconds: 1 })],
  [2, put({ keepsExpiry: true })],
  [2, { else: [{ lease: '1' }] }],
  [3, { else: [{ ring: true }] }],
  [3, put({ keepPrevious: true })],
  [3, { attribution: {} }],
  [3, { expectedCollections: [] }],
  [3, review({ undoneProposal: 1 })],
  [3, proposal({})],
  [3, rollout({ stages: [{ ring: 'canary' }] })],
  [4, { mark: {} }],
  [4, { repair: {} }],
  [4, { isBlind: true }],
  [4, review({ commit: {} })],
  [4, review({ emergency: 'outage' })],
  [4, review({ skippedBy: 'ann' })],
  [4, proposal({ author: { people: [] } })],
  [4, proposal({}, { mark: {} })],
  [4, proposal({ rollout: { stages: [{ percent: 5 }] } })],
  [4, rollout({ stages: [{ source: 'default' }] })],
  [4, rollout({ watchSeconds: 0 })],
  [4, rollout({ trial: {} })],
  [4, rollout({ retry: {} })],
  [5, { mark: { deletes: true } }],
  [5, review({ skippedStages: 1 })],
  [5, review({ automatic: true })],
  [5, rollout({ withdrawal: {} })],
  [6, rollout({ results: {} })],
  [6, rollout({ trial: { repairing: '1 web' } })],
  [6, rollout({ trial: { returned: {} } })],
  [6, rollout({ trial: { alarms: {} } })],
  [6, rollout({ requests: [] })],
  [6, rollout({ expect: ['refused'] })],
]

const casesByKind: Record<string, Case[]> = {
  write: writes,
  access: [
    [2, token({})],
    [2, { change: { issuer: { settings: {} }, action: 'issuer-set' } }],
    [3, { change: { issuer: { settings: { userinfoKey: '' } }, action: 'issuer-set' } }],
    [3, { ...token({}), expectedTokens: [] }],
    [3, token({ id: '1' })],
    [3, token({ rights: { propose: [] } })],
    [3, token({ rights: { audit: [] } })],
    [3, { change: { rule: { rights: { approve: [] } } } }],
    [3, { change: { recipient: {} } }],
    [3, { change: { action: 'token-expire' } }],
    [4, token({ id: '1', people: [] })],
    [6, { change: { action: 'auth-enforce' } }],
    [6, { change: { action: 'auth-enable-permissive' } }],
  ],
  settings: [
    [1, { settings: { webhooks: [{}] } }],
    [2, { settings: {}, author: 'ann' }],
    [3, { settings: { webhooks: [{ inherit: false }] } }],
    [3, { settings: { defaultStages: [] } }],
    [3, { settings: { healthChecks: [{}] } }],
    [4, { settings: { healthChecks: [{ allowHttp: false }] } }],
    [4, { settings: {}, expectedHash: '' }],
  ],
  'lease-grant': [[2, { lease: {} }], [3, { lease: { tokenId: '1' } }], [3, { lease: { actor: 'ann' } }]],
  'lease-revoke': [[2, {}], [3, { attribution: {} }]],
  expiry: [[2, {}]],
  'tokens-used': [[2, {}]],
  guard: [[4, { change: {} }], [6, { change: { requireTrial: true } }]],
  'proposal-erase': [[4, {}]],
  'cluster-version': [[5, { version: 5 }]],
  node: [[1, {}], [2, { author: 'ann' }]],
}

/** Returns the first version that accepts a command with these fields. */
function versionOf (kind: string, fields: object): number {
  const draft = { kind, then: [], ...fields } as unknown as CommandDraft
  let version = 1
  while (versionRefusal(draft, version) !== null) version++
  return version
}

test('refuses each command and field before its version', async (t) => {
  for (const [kind, cases] of Object.entries(casesByKind)) {
    t.strictSame(cases.filter(([version, fields]) => versionOf(kind, fields) !== version), [], kind)
  }
})

test('requires the higher version for a write with two fields', async (t) => {
  const wrong = []
  for (const [lower, first] of writes) {
    for (const [higher, second] of writes.filter(([version]) => version > lower)) {
      if (versionOf('write', { ...first, ...second }) !== higher) wrong.push([first, second])
    }
  }
  t.strictSame(wrong, [])
})
