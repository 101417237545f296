/* Texts of one user in the output of another. test/sealed/plans.test.ts covers the names in values. */
import assert from 'node:assert/strict'
import t from 'tap'
import { put, startTeam } from '../../proposals/team.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { withFiles } from '../../tree/folders.ts'
import { run } from '../command.ts'

const { node, admin } = await startTeam(t)
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: admin.authorization!.split(' ')[1]! }

const forged = 'x\nforged\x1b[2J'
const stages = [{ ring: forged, seconds: 0 }, { ring: '50%', seconds: 0 }]
const production = '/tenants/acme%2Fproduction'

async function send (method: 'POST' | 'PUT', path: string, body: object): Promise<any> {
  const response = await node.request(method, path, body, admin)
  assert.ok(response.status < 300, response.text)
  return response.body
}

await send('PUT', '/cluster/settings', { defaultStages: [{ tenant: 'acme/staging', stages }] })
await send('PUT', `${production}/protection`, { stages })
const { id } = await send('POST', '/imports', { changes: [put('A', 1)], rollout: true })
await send('POST', '/tenants/acme%2Fstaging/consumers', { name: 'web', revision: 1, rejected: { revision: 2, reason: forged } })

const invalid = withFiles(tempDir(t), { [`${forged}.json`]: '{' })
const hidden = withFiles(tempDir(t), { 'a.json': '1', [`.${forged}`]: '' })
const valid = withFiles(tempDir(t), { 'env.json': '{"B":1}' })

const commands: Record<string, string[]> = {
  'a ring in a rollout': ['rollouts', 'show', String(id)],
  'a ring in the default stages': ['rollouts', 'defaults'],
  'a ring in a protection': ['protect'],
  'a ring in a plan': ['apply', valid, 'acme/production', '--dry-run'],
  'the reason of a consumer': ['consumers'],
  'the name of an invalid file': ['apply', invalid, 'acme/staging', '--dry-run'],
  'the name of an ignored file': ['import', hidden, 'acme/staging/env', '--dry-run'],
  'a name in the error of a node': ['ls', `acme/${forged}`],
}

t.jobs = 2

for (const [name, args] of Object.entries(commands)) {
  t.test(`escapes ${name}`, async (t) => {
    const { stdout, stderr } = await run(t, args, settings)
    const output = stdout + stderr
    t.match(output, 'x\\nforged\\u001b[2J')
    t.notMatch(output, '\nforged')
  })
}
