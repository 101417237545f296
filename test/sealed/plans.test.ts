/* Runs each command that prints a plan, with secrets and with a name that tries to forge a line. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { seal } from '../../model/sealed/cipher.ts'
import { run, start } from '../app/command.ts'
import { put, startTeam } from '../proposals/team.ts'
import { containing, matches } from '../support/matches.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { withFiles } from '../tree/folders.ts'
import { newRecipient } from './keys.ts'

const { node, admin, ann, write, until } = await startTeam(t)
const settings = { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: admin.authorization!.split(' ')[1]! }

/** All secrets start with this text. */
const secret = 'q7secret'
const forged = { 'a\nforged\x1b[2J': 1 }
const env = 'acme/production/env'
const recipient = newRecipient('web')
const files = { DB_PASSWORD: `${secret}-file`, web: forged }
const folder = withFiles(tempDir(t), { 'tree/env.json': JSON.stringify(files) })
const at = (name: string): string => join(folder, name)

async function post (path: string, body: object, caller = admin): Promise<any> {
  const response = await node.post(path, body, caller)
  assert.ok(response.status < 300, response.text)
  return response.body
}

// Only its sealing shows that PEPPER is a secret.
await node.put('/tenants/acme/recipients/web', { publicKey: recipient.publicKey }, admin)
await write(put('DB_PASSWORD', `${secret}-staging`, 'acme/staging'), put('web', forged, 'acme/staging'))
const plain = await write(put('PEPPER', `${secret}-pepper`), put('DB_PASSWORD', `${secret}-old`), put('web', forged))
for (const command of ['backup', 'dump']) assert.equal((await run(t, [command, at(command)], settings)).code, 0)
const sealed = JSON.parse(await seal(`"${secret}-pepper"`, { collection: 'env', key: 'PEPPER' }, [recipient]))
const sealing = await write(put('PEPPER', sealed), put('DB_PASSWORD', `${secret}-new`), put('web', {}))

const unsealing = { changes: [put('PEPPER', { text: `${secret}-pepper` }), put('web', forged)], propose: true }
const open = (await post('/imports', unsealing, ann)).id
const staged = { changes: [put('API_TOKEN', `${secret}-staged`, 'acme/staging')], stages: [{ ring: '50%', seconds: 0 }] }
const rollout = (await post('/imports', staged)).id
await until(rollout, 'applied')

const plans: Record<string, string[]> = {
  put: [env, 'PEPPER', `{"text":"${secret}"}`, '--dry-run'],
  patch: [env, 'web', JSON.stringify({ ...forged, password: secret }), '--dry-run'],
  undo: [String(sealing), '--dry-run'],
  revert: ['acme/production', '--at', String(plain), '--dry-run'],
  promote: ['acme/staging', 'acme/production', '--dry-run'],
  diff: ['acme/staging/env', env, '--from', String(plain - 1)],
  import: [at('tree/env.json'), env, '--dry-run'],
  load: [at('dump'), '--dry-run'],
  restore: [at('backup'), '--tenant', 'acme/production', '--dry-run'],
  apply: [at('tree'), 'acme/production', '--dry-run'],
  'proposals show': [String(open)],
  'proposals approve': [String(open)],
  'rollouts show': [String(rollout)],
}

/** Their plans and questions have only names. */
const withoutValues = [
  'tokens revoke', 'recover', 'rm', 'proposals erase', 'tenants delete', 'collections share', 'collections unshare',
  'collections delete', 'schema set', 'reseal', 'auth enable', 'auth enforce',
]

t.test('knows each command that has a dry run or a confirmation', async (t) => {
  // `npm run docs` generates this page from the registered commands, and a test keeps it current.
  const sections = readFileSync(join(project, 'docs/reference/commands.md'), 'utf8').split(/^\*\*`/m).slice(1)
  const found = sections.filter((section) => /`(-n, )?--(dry-run|yes|plan)\b/.test(section.split(/^(```|## )/m)[0]!))
  const names = found.map((section) => /^[a-z ]+/.exec(section)![0].trim())
  t.strictSame(names.filter((name) => !(name in plans)).sort(), withoutValues.toSorted())
})

const markdown = [...plans.apply!, '--format', 'markdown']
for (const [name, args] of [...Object.entries(plans), ['apply', markdown] as const]) {
  t.test(`hides secrets and forges no line: ${name}${args === markdown ? ' as Markdown' : ''}`, async (t) => {
    const { stdout, stderr } = await run(t, [...name.split(' '), ...args], settings)
    const output = stdout + stderr
    // In a pipe, these two list only names. A terminal gets the text of `import`.
    matches(t, output, containing(name === 'load' || name === 'restore' ? `~ ${env}/PEPPER` : '<hidden'))
    t.notMatch(output, new RegExp(secret))
    // In a pipe, a diff has the exact names of members.
    if (name !== 'diff') t.notMatch(output, '\nforged')
  })
}

t.test('hides a restored override of a default that has since been sealed', async (t) => {
  const place = { tenant: 'acme/staging', collection: 'shared', key: 'SALT' }
  const top = { ...place, tenant: 'acme' }
  const before = await write(
    { type: 'collection-create', tenant: 'acme', collection: 'shared' },
    { type: 'collection-update', tenant: 'acme', collection: 'shared', shared: true },
    { type: 'collection-create', tenant: place.tenant, collection: 'shared' },
    { ...place, data: secret }
  )
  const deletion = await write({ type: 'delete', ...place })
  await write({ ...top, data: JSON.parse(await seal(`"${secret}"`, top, [recipient])) })
  for (const args of [['undo', String(deletion)], ['revert', place.tenant, '--at', String(before)]]) {
    const { stdout, stderr } = await run(t, [...args, '--dry-run'], settings)
    t.match(stdout, /overrides acme.*sealed for web → "<hidden>"/s, args[0]!)
    t.notMatch(stdout + stderr, new RegExp(secret), args[0]!)
  }
})

t.test('hides secrets and forges no line in the warning of an undo, and in the message for a chat', async (t) => {
  await node.put('/tenants/acme%2Fproduction/collections/env/schemas/PEPPER', { schema: { type: 'object' } }, admin)
  const watch = start(t, ['watch', 'acme/production', '--writes'], settings)
  await waitFor(() => watch.output.stderr.includes('Watching'), 'the start of the watch')
  const { stdout, stderr } = await run(t, ['undo', String(sealing)], settings)
  t.match(stderr, 'must be object (type), found <hidden>')
  const message = await watch.waitForOutput(/PEPPER.*\n/)
  t.match(message, 'sealed for web → "<hidden>"')
  t.notMatch(stdout + stderr + message, new RegExp(`${secret}|\nforged`))
})
