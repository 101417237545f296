import assert from 'node:assert/strict'
import { join } from 'node:path'
import t from 'tap'
import { openReplica, type Replica } from '../../../clients/node/src/index.ts'
import type { Credentials } from '../../auth/secured.ts'
import { production, put, startTeam } from '../../proposals/team.ts'
import { Gate } from '../../rollouts/gate.ts'
import { matches } from '../../support/matches.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { withFiles } from '../../tree/folders.ts'
import { start } from '../command.ts'

const { node, admin, ann, create, write, until } = await startTeam(t)
await waitFor(() => node.app.database.clusterVersion >= 4, 'cluster version 4')
await write(
  { type: 'collection-create', tenant: 'acme', collection: 'defaults' },
  { tenant: 'acme', collection: 'defaults', key: 'ZONE', data: 'UTC' },
  put('MODE', 'older'), put('POOL', { size: 1 }), put('MODE', 'staging', 'acme/staging'))
const lastPut = await write(put('MODE', 'old'))

const env = `${production}/env`
const folder = withFiles(tempDir(t), { 'tree/env.json': '{"MODE":"new"}' })
const tokenOf = ({ authorization }: Credentials): string => authorization.replace('Bearer ', '')
const startAs = (caller: Credentials, line: string) => (
  start(t, line.split(' '), { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(caller) }))

async function run (line: string, caller = admin) {
  const result = await startAs(caller, line).ended
  assert.equal(result.code, 0, result.stderr)
  return result
}

/** This name would end a block of Markdown, and mention a team. */
const name = '``` @all'
const replicas: Replica[] = []
const gate = new Gate()
for (const instance of ['a', 'b', 'c', 'd']) {
  const replica = await openReplica({
    url: node.url, token: tokenOf(admin), tenant: production, inherit: true, consumer: { name, instance },
  })
  replica.on('change', gate.listener)
  replicas.push(replica)
}
t.teardown(() => Promise.all(replicas.map((replica) => replica.close())))
const consumers = async () => (await node.get('/tenants/acme/consumers?descendants=true', admin)).body
await waitFor(async () => (await consumers()).counts.current === 4, 'the reports')

const plan = /4 instances of 1 program .*\n.*Program +Instances +25% +50%\n.* ``` @all in acme\/production +4 +1 +2\n/
const stages = '--stages 25%:1h,50%:1h'

t.test('each command prints the plan of a dry run on standard error', async (t) => {
  const lines = [
    `put ${env} MODE --text new`, `rm ${env} MODE`, `patch ${env} POOL {"size":2}`, `import ${folder}/tree/env.json ${env}`,
    `apply ${folder}/tree ${production}`, `promote acme/staging ${production}`, `revert ${env} --at ${lastPut - 1}`, `undo ${lastPut}`,
    'collections share acme/defaults',
  ]
  for (const line of lines) {
    const { stdout, stderr } = await run(`${line} ${stages} --dry-run`)
    matches(t, stderr, plan, line)
    t.notMatch(stdout, 'Instances')
  }
  t.equal(await node.revision(), lastPut)
})

t.test('keeps the plan in the code block of Markdown, for a caller who can only read', async (t) => {
  const reader = await create('reader', { read: ['acme'] })
  const { stdout } = await run(`apply ${folder}/tree ${production} ${stages} --dry-run --format markdown`, reader)
  matches(t, stdout, plan)
  t.strictSame(stdout.split('\n').filter((line) => /^\s*```/.test(line)), ['```diff', '```'])
})

t.test('shows the plan of a proposal, and warns if no program can try a change', async (t) => {
  const { stdout: id } = await run(`put ${env} MODE --text proposed --propose ${stages}`, ann)
  matches(t, (await run(`proposals show ${id.trim()}`)).stdout, plan)
  const renewed = await run(`proposals renew ${id.trim()} ${stages}`, ann)
  matches(t, renewed.stderr, plan)
  await run(`proposals withdraw ${renewed.stdout.trim()}`, ann)
  const { stderr } = await run('put acme/staging/env MODE --text new --stages 5%:1h --wait 1m')
  t.match(stderr, /Warning: \S+: untried, because no program.*warning: \S+: untried, because no program/s)
})

t.test('shows which instance tries a deletion', async (t) => {
  const { stdout, stderr } = await run(`rm ${env} MODE ${stages}`)
  t.match(stdout, /^\d+\n$/)
  matches(t, stderr, plan)
  const id = Number(stdout)
  await until(id, ({ stages }) => stages[0].state === 'baking')
  const picked = 'abcd'[replicas.findIndex((replica) => replica.collection('env').get('MODE') === undefined)]
  t.match((await run(`rollouts show ${id}`)).stdout, new RegExp(`^${name} in ${production} +1 trying, 3 waiting +${picked}$`, 'm'))
  const rows = (await run('consumers acme')).stdout.slice(0, -1).split('\n').map((row) => row.split('\t'))
  t.strictSame(rows.filter((cells) => cells[8] !== '').map((cells) => [cells[2], cells[7], cells[8]]), [[picked, '', String(id)]])

  const waiting = startAs(admin, `rollouts wait ${id}`)
  await waitFor(() => waiting.output.stderr.includes('25%: baking, instances: 1 trying, 3 waiting'), 'the progress')
  await run(`rollouts abort ${id} -m Enough`)
  const ended = await waiting.ended
  matches(t, ended, { code: 4, stdout: '' })
  t.equal(ended.stderr.match(/Enough/g)?.length, 1)
  await waitFor(() => replicas.every((replica) => replica.collection('env').has('MODE')), 'the old value')
})

t.test('rolls out the start of sharing in waves, and repeats no line', async (t) => {
  const open = gate.close(1)
  const id = Number((await run('collections share acme/defaults --stages 25%:0s')).stdout)
  const waiting = startAs(admin, `rollouts wait ${id}`)
  await waitFor(() => waiting.output.stderr.includes('the rest follows in waves, instances: 1 picked, 1 trying, 2 waiting'), 'the first wave')
  t.match((await run(`rollouts show ${id}`)).stdout, /^progress +the stages are over, and the other instances follow in waves$/m)
  open()
  const { code, stderr } = await waiting.ended
  t.equal(code, 0)
  const lines = stderr.split('\n')
  t.strictSame(lines, [...new Set(lines)])
  t.strictSame(replicas.map((replica) => replica.collection('defaults').get('ZONE')), ['UTC', 'UTC', 'UTC', 'UTC'])
})

t.test('rolls out the end of sharing and a sealed value, and prints the verdict once', async (t) => {
  matches(t, (await run(`collections unshare acme/defaults ${stages} --dry-run`)).stderr, plan)
  const id = (await run('collections unshare acme/defaults --stages 25%:0s')).stdout.trim()
  await run(`rollouts wait ${id}`)
  const { stderr } = await run(`put ${env} MODE --text new --stages 25%:0s --wait 1m`)
  t.equal(stderr.match(/4 of 4 instances/g)?.length, 1, stderr)
  t.strictSame(replicas.map((replica) => replica.collection('defaults').get('ZONE')), [undefined, undefined, undefined, undefined])

  await run(`recipients create ${production} web --private-key-file ${join(folder, 'web.key')}`)
  const sealed = withFiles(tempDir(t), { 'env.json': '{"PASSWORD":"secret"}' })
  matches(t, (await run(`import ${sealed}/env.json ${env} --seal PASSWORD ${stages}`)).stderr, plan)
  await waitFor(() => replicas.filter((replica) => replica.collection('env').get('PASSWORD') !== undefined).length === 1, 'the trial')
})
