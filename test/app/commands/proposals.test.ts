import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { files, tokenOf } from '../../auth/files.ts'
import type { Credentials } from '../../auth/secured.ts'
import { production, put, startTeam } from '../../proposals/team.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { withFiles } from '../../tree/folders.ts'
import { run, type CommandResult } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

const env = `${production}/env`

async function setUp (t: Test) {
  const team = await startTeam(t)
  const settingsOf = ({ authorization }: Credentials) => (
    { CHANGEWELL_URL: team.node.url, CHANGEWELL_TOKEN: authorization.slice('Bearer '.length), EDITOR: 'echo 7 >' })
  const as = (caller: Credentials) => (line: string) => run(t, line.split(' '), settingsOf(caller))
  return { team, settingsOf, ann: as(team.ann), bob: as(team.bob), admin: as(team.admin) }
}

function idOf ({ code, stdout, stderr }: CommandResult): number {
  assert.equal(code, 0, stderr)
  assert.match(stdout, /^\d+\n$/)
  return Number(stdout)
}

test('each command that writes can propose, and prints only the id', async (t) => {
  const { team, ann, admin } = await setUp(t)
  const first = await team.write(put('k', { a: 0 }), put('k', 'staged', 'acme/staging'))
  const second = await team.write(put('k', { a: 1 }))
  const folder = withFiles(tempDir(t), { 'env.yaml': 'other: 2' })
  const keyFile = join(tempDir(t), 'web.key')
  matches(t, await admin(`recipients create ${production} web --private-key-file ${keyFile}`), { code: 0 })
  const { revision } = team.node.app.database
  const replaced = [{ key: 'other', data: 2 }, { type: 'delete', key: 'k' }]
  const cases: Record<string, object[]> = {
    [`put ${env} k 5 --for 1h --tag a --if-revision ${second}`]: [{ data: 5, ttlSeconds: 3600, keepPrevious: true, tags: ['a'] }],
    [`put ${env} secret --seal -f ${folder}/env.yaml`]: [{ data: { $sealed: { ciphertext: /./ } } }],
    [`patch ${env} k {"b":2}`]: [{ data: { a: 1, b: 2 } }],
    [`edit ${env} k`]: [{ data: 7 }],
    [`rm ${env} k`]: [{ type: 'delete', key: 'k' }],
    [`import ${folder}/env.yaml ${env} --delete`]: replaced,
    [`apply ${folder} ${production} --delete --force`]: replaced,
    [`promote acme/staging ${production}`]: [{ data: 'staged' }],
    [`revert ${env} --at ${first}`]: [{ data: { a: 0 } }],
    [`undo ${second}`]: [{ data: { a: 0 } }],
  }
  for (const [line, changes] of Object.entries(cases)) {
    const id = idOf(await ann(`${line} --propose -m why`))
    matches(t, await team.until(id, 'open'), { author: 'token:ann', message: 'why', changes }, line)
  }
  matches(t, await ann(`revert ${env} --at ${first} --propose --dry-run`), { code: 0, stdout: /a: 1 → 0\nNothing was written/ })
  matches(t, await ann(`revert ${env} --at ${second} --propose`), { code: 0, stdout: '', stderr: /Nothing to do/ })
  matches(t, await ann(`put ${env} k 5 --if-revision 0 --propose`), { code: 1, stdout: '', stderr: /revision/ })
  matches(t, await ann(`put ${env} k 5`), { code: 1, stderr: /add --propose to the command\. / })
  t.equal(team.node.app.database.revision, revision, 'nothing was written')
  t.equal((await ann('proposals')).stdout.match(/^\d+\topen\ttoken:ann\tacme\/production\t\d\twhy$/gm)?.length, 9, 'the undo repeats the revert')

  await t.test('reseal proposes the sealed values', async (t) => {
    await team.node.post('/proposals/2/approve', {}, team.bob)
    await admin(`recipients create ${production} offline --private-key-file ${keyFile}2`)
    const id = idOf(await ann(`reseal ${env} --unseal ${keyFile} --propose`))
    const { changes: [{ data }] } = await team.until(id, 'open')
    t.equal(data.$sealed.recipients.length, 2)
  })

  await t.test('refuses what only a direct write can do', async (t) => {
    await team.write({ ...put('temporary', {}), ttlSeconds: 3600 })
    matches(t, await ann(`patch ${env} temporary {"a":1} --propose`), { code: 1, stderr: /cannot keep this end/ })
    matches(t, await ann(`rm ${env} k --propose --if-lock`), { code: 2, stderr: /--if-lock cannot be used with --propose/ })
    matches(t, await ann(`rm ${env} k --propose --wait 1s`), { code: 2, stderr: /Add it to: changewell proposals approve/ })
  })
})

test('a second person reviews and decides', async (t) => {
  const { team, settingsOf, ann, bob, admin } = await setUp(t)
  const long = 'x'.repeat(200)
  await team.write(put('k', { url: `a${long}a` }), { type: 'tenant-create', tenant: `${production}/canary`, ring: true })
  const report = (revision: number) => team.node.post('/tenants/acme%2Fproduction%2Fcanary/consumers', {
    name: 'web', instance: 'web-1', revision, inherit: true, intervalSeconds: 600,
  }, team.admin)
  await report(team.node.app.database.revision)

  await t.test('shows whole values, approves the plan, and undoes it without the write role', async (t) => {
    await team.write(put('text', 'a\n'.repeat(1100)))
    const id = await team.propose([put('k', { url: `b${long}b` }), put('new', long), put('text', 'b\n'.repeat(1100))])
    const { plan } = await team.until(id, 'open')
    const unconfirmed = await bob(`proposals approve ${id}`)
    matches(t, unconfirmed, { code: 2, stderr: /add --yes/ })
    t.match(unconfirmed.stdout, `~ ${env}/k\n    url: "a${long}a" → "b${long}b"\n+ ${env}/new\n    "${long}"\n`)
    t.match(unconfirmed.stdout, /data +passed\nreaches +1 tenant: acme\/production\/canary\nconsumers +1\n +web web-1/)
    t.equal(unconfirmed.stdout.match(/^ {4}\+b$/gm)?.length, 1100, 'a text with too many changes for a diff')
    matches(t, await ann(`proposals approve ${id}`), { code: 1, stderr: /other than its author/ })
    matches(t, await ann(`proposals approve ${id} --yes`), { code: 1, stderr: /cannot approve your own proposal/ })
    matches(t, await bob(`proposals approve ${id} --plan other`), { code: 1, stderr: /has another plan/ })
    t.equal(await team.valueOf(production, 'new'), undefined)

    const approval = bob(`proposals approve ${id} --plan ${plan} --wait 5m --min-consumers 1`)
    const { revision } = await team.until(id, 'applied')
    await report(revision)
    matches(t, await approval, { code: 0, stdout: new RegExp(`applied at revision ${revision}\n$`), stderr: /1 of 1/ })
    matches(t, await ann(`undo ${revision}`), { code: 0 })
    t.equal(await team.valueOf(production, 'new'), undefined)
    matches(t, await bob(`proposals approve ${id} --yes`), { code: 1, stderr: /it is now undone/ }, 'a repeated approval')
  })

  await t.test('renews an outdated proposal, and keeps the reason of a rejection', async (t) => {
    const id = await team.propose([put('k', 1)])
    await team.write(put('k', 2))
    matches(t, await bob(`proposals approve ${id} --yes`), { code: 1, stderr: /outdated: the key "k".*proposals renew/ })
    const renewed = idOf(await ann(`proposals renew ${id}`))
    const declined = await runInTerminal(t, [`proposals approve ${renewed}`], [['[y/N] ', 'n\r']], settingsOf(team.bob))
    matches(t, declined, { code: 1, output: /2 → 1.*Apply 1 change\?/s })
    matches(t, await bob(`proposals reject ${renewed} -m late`), { code: 0, stdout: `proposal ${renewed}: rejected (late)\n`, stderr: '' })
    matches(t, await bob(`proposals reject ${renewed} -m other`), { code: 0, stderr: /reason was not stored/ })
    matches(t, JSON.parse((await ann(`proposals show ${renewed} --json`)).stdout), { reason: 'late', changes: [{ before: 2 }] })
  })

  await t.test('starts a rollout with and without an approval', async (t) => {
    matches(t, await admin(`put ${env} k 3 --stages early:1h`), { code: 2, stderr: /^changewell: stage 1 names no ring/ })
    const started = idOf(await admin(`put ${env} k 3 --stages canary:1h`))
    await team.until(started, ({ stages }) => stages[0].state === 'confirming')
    t.strictSame([await team.valueOf(`${production}/canary`, 'k'), await team.valueOf(production, 'k')], [3, 2])

    matches(t, await admin(`rollouts defaults ${production} canary:2h`), { code: 0 })
    const stderr = 'Stages: canary:2h\n' +
      'The rollout updates 1 instance of 1 program step by step, and takes about 2h 1m.\n' +
      '  Program                        Instances  canary\n' +
      '  web in acme/production/canary  1          1\n' +
      'Note: Without a readiness probe, a program can pass a stage while it answers with errors: ' +
      'web in acme/production/canary. Add one with "run --ready URL", or in the client library.\n'
    matches(t, await ann(`put ${env} other 4 --propose --dry-run`), { code: 0, stderr })
    const id = idOf(await ann(`put ${env} other 4 --propose --stages canary:1h`))
    const approval = bob(`proposals approve ${id} --yes --wait 5m`)
    await team.until(id, ({ stages }) => stages[0].state === 'confirming')
    await team.node.post(`/rollouts/${id}/abort`, {}, team.ann)
    matches(t, await approval, { code: 4, stdout: /^stages +canary:1h$/m, stderr: /was aborted/ })
  })
})

test('the policy file, tokens and rules grant propose, approve and audit', async (t) => {
  const ann = { read: ['acme'], propose: ['acme'], approve: ['acme/web'], audit: true }
  const policy = { identities: { ann, root: { read: ['*'], write: ['*'], admin: true } } }
  const { url } = await startNode(t, files(t, { tokens: ['ann', 'root'], policy }).config)
  const as = (token: string, line: string) => run(t, line.split(' '), { CHANGEWELL_URL: url, CHANGEWELL_TOKEN: token })
  const roles = '--propose acme --approve acme/web --audit'
  const created = await as(tokenOf('root'), `tokens create bob ${roles}`)
  for (const token of [tokenOf('ann'), created.stdout.trim()]) {
    matches(t, await as(token, 'whoami'), { stdout: /\npropose\tacme\napprove\tacme\/web\naudit\tyes\n$/ })
  }
  await as(tokenOf('root'), `rules set user:cy ${roles}`)
  matches(t, await as(tokenOf('ann'), 'rules'), { stdout: 'user:cy\tpropose acme; approve acme/web; audit\n' })
  matches(t, await as(tokenOf('root'), 'rules set user:cy --propose acme'), { stderr: 'Removed from the rule: approve acme/web; audit\n' })
})
