import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { put, startTeam } from '../../proposals/team.ts'
import { Fleet } from '../../rollouts/fleet.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { withFiles } from '../../tree/folders.ts'
import { commandsOf, runWithInput } from '../command.ts'

const node = await startNode(t)
const cli = commandsOf(t, node)
const run = (line: string, ...words: string[]) => cli(...line.split(' '), ...words)
const valueOf = async (tenant: string, key: string) => (
  await node.get(`/tenants/${encodeURIComponent(tenant)}/collections/env/keys/${key}`)).body.data

/** Returns a company whose service `web` has two instances, and is protected. */
async function protectedFleet (stages = '50%:1h') {
  const fleet = await Fleet.create(t, node, ['web', 'dev'])
  const web = `${fleet.tenant}/web`
  const { revision } = await fleet.write([fleet.put('POOL', { size: 1 }, 'web')])
  await fleet.add(2)
  matches(t, await run(`protect ${web} --stages ${stages}`), { code: 0, stdout: `${web} is protected: stages ${stages}\n` })
  return { fleet, web, revision }
}

function startedId ({ code, stdout, stderr }: Awaited<ReturnType<typeof run>>): number {
  assert.deepEqual({ code, stdout }, { code: 0, stdout: '' }, stderr)
  assert.match(stderr, /\/web is protected, so this write needs a rollout\.\n/)
  assert.match(stderr, /Stages: 50%:1h\b/)
  return Number(/Rollout (\d+) has started\. Nothing is applied yet\. .* rollouts wait \1\n/.exec(stderr)![1])
}

t.jobs = 3

t.test('each command starts the rollout of a protected write, and prints no id', async (t) => {
  const { fleet, web, revision } = await protectedFleet()
  const { tenant } = fleet
  await fleet.write([fleet.put('POOL', { size: 3 }, 'dev')])
  const folder = withFiles(tempDir(t), { 'env.json': '{"MODE":"new"}' })
  const dump = (await run(`dump - --tenant ${web}`)).stdout
  await run(`backup ${folder}/backup --tenant ${web}`)
  await node.post('/imports', { changes: [fleet.put('POOL', { size: 2 }, 'web')] }, { 'changewell-emergency': 'test' })
  writeFileSync(join(folder, 'dump'), dump)
  const lines = [
    `put ${tenant}/env MODE "new"`, `patch ${web}/env POOL {"size":5}`, `rm ${web}/env POOL`, `import ${folder}/env.json ${web}/env`,
    `load ${folder}/dump`, `promote ${tenant}/dev ${web} --yes`, `revert ${web}/env --at ${revision}`, `collections unshare ${tenant}/env`,
    `collections delete ${web}/env --yes`, `restore ${folder}/backup --tenant ${web}`,
  ]
  for (const line of lines) {
    const id = startedId(await run(line))
    t.equal((await node.post(`/rollouts/${id}/abort`, {})).body.state, 'aborted', line)
  }
  t.strictSame([await valueOf(tenant, 'MODE'), await valueOf(web, 'POOL')], ['old', { size: 2 }])
  const id = startedId(await run(`tenants delete ${tenant} --yes`))
  const { changes } = (await node.get(`/proposals/${id}`)).body
  t.strictSame(changes.filter(({ type }: any) => type === 'tenant-delete').map((each: any) => each.tenant), [web, `${tenant}/dev`, tenant])
})

t.test('an undo that uncovers a value that was never in effect starts a rollout', async (t) => {
  const { fleet, web } = await protectedFleet()
  const { revision } = JSON.parse((await run(`put ${web}/env MODE "own" --json --emergency test`)).stdout)
  await fleet.write([fleet.put('MODE', 'untried')])
  t.equal(fleet.record(startedId(await run(`undo ${revision} --yes`))).state, 'running')
})

t.test('reads standard input once, and shows the stages in a dry run', async (t) => {
  const { fleet, web } = await protectedFleet()
  for (const line of [`put ${web}/env MODE 1`, `collections unshare ${fleet.tenant}/env`]) {
    matches(t, await run(`${line} --dry-run`), { code: 0, stdout: /Nothing was written/, stderr: /Stages: 50%:1h\nThe rollout updates 2 instances/ }, line)
  }
  const input = join(withFiles(tempDir(t), { value: '"piped"' }), 'value')
  const { stdout } = await runWithInput(t, input, ['put', `${web}/env`, 'MODE', '-', '--json'], { CHANGEWELL_URL: node.url })
  const { id, revision } = JSON.parse(stdout)
  t.equal(revision, undefined)
  t.equal((await node.get(`/proposals/${id}`)).body.changes[0].data, 'piped')
})

t.test('explains why --propose needs authentication', async (t) => {
  const { web } = await protectedFleet()
  matches(t, await run(`put ${web}/env A 1 --propose`), { code: 1, stderr: /nothing was proposed, because .* auth enable/ })
})

t.test('--wait follows a rollout that takes longer, and prints its revision', async (t) => {
  const { fleet } = await protectedFleet('50%:2s')
  const { code, stdout, stderr } = await run(`put ${fleet.tenant}/env MODE "new" --wait 1s --bake 1h --revert-on-failure`)
  const { revision } = (await node.get(`/tenants/${fleet.tenant}/collections/env/keys/MODE`)).body
  t.strictSame({ code, stdout }, { code: 0, stdout: `revision ${revision}\n` })
  t.match(stderr, '--bake has no effect')
  t.match(stderr, new RegExp(`is applied\\. To undo this, run: changewell undo ${revision}\n$`))
  t.equal(await valueOf(fleet.tenant, 'MODE'), 'new')
})

t.test('refuses what cannot have stages, and writes it in an emergency', async (t) => {
  const { fleet, web } = await protectedFleet()
  const lease = (await node.post('/leases', { ttlSeconds: 600 })).body.id
  const many = Object.fromEntries(Array.from({ length: 10_001 }, (_, at) => [`K${at}`, at]))
  const folder = withFiles(tempDir(t), { 'one.json': '{"MODE":"new"}', 'many.json': JSON.stringify(many) })
  const refusal = { code: 1, stdout: '', stderr: /web is protected.*Nothing was written.*--emergency REASON/ }
  const lines = [
    `put ${web}/env A 1 --lease ${lease}`, `import ${folder}/one.json ${web}/env --in-parts`,
    `import ${folder}/many.json ${web}/env --in-parts`, `tenants rename ${web} ${web}2`, `put ${web}/env A 1 --stages 50%:1s`,
  ]
  for (const line of lines) matches(t, await run(line), refusal, line)
  matches(t, await run(`put ${web}/env A 1 --emergency now --propose`), { code: 2, stderr: /cannot be used with/ })
  matches(t, await run(`put ${web}/env A 1 --emergency --json`), { code: 2, stderr: /Give a reason/ })
  for (const line of [`put ${web}/env A 1 --lease ${lease}`, `tenants rename ${web} ${web}2`, `tenants delete ${fleet.tenant} --yes`]) {
    const { stdout } = await run(`${line} --emergency`, 'Störung 7')
    t.equal((await node.get(`/changes/${/^revision (\d+)\n$/.exec(stdout)![1]}`)).body.emergency, 'Störung 7', line)
  }
})

t.test('a freeze pauses rollouts, and each refusal names its reason', async (t) => {
  const { fleet, web } = await protectedFleet()
  const { tenant } = fleet
  const id = startedId(await run(`put ${web}/env MODE "new"`))
  matches(t, await run(`freeze ${web}`), { code: 2, stderr: /needs a reason/ })
  matches(t, await run(`freeze ${web} -m`, 'Incident 212'), { code: 0, stdout: new RegExp(`: Incident 212\nRollout ${id} is paused\\.\n$`) })
  matches(t, await run(`rollouts show ${id}`), { stdout: /paused \(an anonymous caller has frozen \S+: Incident 212/ })
  matches(t, await run('freeze'), { stdout: new RegExp(`^${web}\tfrozen\tby an anonymous caller since \\S+: Incident 212$`, 'm') })
  const reason = /web was frozen by an anonymous caller .*"Incident 212".*--emergency REASON/
  matches(t, await run(`rm ${web}/env POOL`), { code: 1, stderr: reason })

  const folder = withFiles(tempDir(t), { 'env.json': '{"POOL":2}' })
  const stdout = /~ \S+\/POOL\n/
  matches(t, await run(`apply ${folder} ${web} --dry-run`), { code: 1, stdout, stderr: reason })
  matches(t, await run(`apply ${folder} ${web} --check`), { code: 1, stdout, stderr: /^(changewell: )?warning: .*Incident 212/i })

  await run(`freeze ${tenant} -m Holidays`)
  matches(t, await run(`unfreeze ${web}`), { code: 1, stderr: new RegExp(`still refused.*Holidays\n.*unfreeze ${tenant}\n`) })
  matches(t, await run(`unfreeze ${tenant} --json`), { code: 0, stdout: '{"wasFrozen":true,"remaining":[]}\n' })
  await fleet.event(id, 'resumed')
})

t.test('rollouts wait explains a proposal without stages', async (t) => {
  const team = await startTeam(t)
  const { id } = (await team.node.post('/imports', { changes: [put('MODE', 'new')], propose: true }, team.ann)).body
  const result = await commandsOf(t, team.node)('rollouts', 'wait', String(id), '--token', team.ann.authorization.slice('Bearer '.length))
  matches(t, result, { code: 1, stdout: '', stderr: /proposal \d+ has no stages, .* The proposal is open\./ })
})

t.test('lists, lifts and removes protections', async (t) => {
  const { fleet: { tenant }, web } = await protectedFleet()
  await run(`protect ${tenant} --stages 5%:10m --exempt switches locks`)
  await run(`protect ${tenant}/dev --stages none`)
  t.equal((await run(`protect ${tenant}`)).stdout,
    `${tenant}\tprotected\tstages 5%:10m; exempt: switches, locks\n${tenant}/dev\tunprotected\tstages none\n${web}\tprotected\tstages 50%:1h\n`)
  matches(t, await run(`put ${tenant}/dev/env MODE 1`), { code: 0, stdout: /^revision \d+\n$/ })
  matches(t, await run(`unprotect ${web}`), { code: 1, stderr: new RegExp(`still need stages, because ${tenant} is protected`) })
  matches(t, await run(`protect ${tenant} --stages 5%:10m --exempt locks`), { code: 0, stderr: /no longer exempt: switches\./ })
  matches(t, await run(`unprotect ${tenant}`), { code: 0 })
  matches(t, await run(`put ${web}/env MODE 1`), { code: 0, stdout: /^revision \d+\n$/ })
})
