import { join } from 'node:path'
import { test } from 'tap'
import { run } from '../app/command.ts'
import type { Credentials } from '../auth/secured.ts'
import { production, put, startTeam } from '../proposals/team.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from '../tree/folders.ts'

const env = `${production}/env`
const stages = [{ ring: '5%', seconds: 3600 }]

test('commands name the rollouts and proposals that concern their keys', async (t) => {
  const { node, admin, create, write, propose, startInstance, until } = await startTeam(t)
  await startInstance(t, production)
  const as = ({ authorization }: Credentials) => (line: string) => run(t, line.split(' '), {
    CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: authorization.slice('Bearer '.length), EDITOR: 'true',
  })
  const changewell = as(admin)
  const roll = async (...changes: object[]): Promise<number> => {
    const id = await propose(changes, { propose: false, stages }, admin)
    await node.post(`/rollouts/${id}/pause`, {}, admin)
    return id
  }
  const folder = withFiles(tempDir(t), { 'same.yaml': 'A: 1', 'new.yaml': 'A: 3\nB: 3', 'other.yaml': 'B: 1' })
  const first = await write(put('A', 1), put('B', 1), put('A', 1, 'acme/staging'), put('B', 1, 'acme/staging'))
  const repeated = await write(put('A', 1))
  await changewell(`dump ${folder}/dump.ndjson`)
  const id = await roll(put('A', 2))
  const warning = `changewell: warning: rollout ${id} is about to change ${env}/A. To see it, run: changewell rollouts show ${id}\n`

  await t.test('when they find nothing to do', async (t) => {
    const outputs = {
      [`import ${folder}/same.yaml ${env}`]: /^0 added, 0 changed, 0 deleted, 1 unchanged\n$/,
      [`load ${folder}/dump.ndjson --dry-run`]: /^0 to add, 0 to change, 0 to delete, 4 unchanged\n$/,
      [`promote acme/staging ${production} --yes`]: /^Nothing to do.*\n$/,
      [`revert acme --at ${first}`]: /^Nothing to do.*\n$/,
      [`undo ${repeated}`]: /^Nothing to do.*\n$/,
      [`diff acme/staging ${production}`]: '',
      [`edit ${env} A`]: '',
      [`export acme ${join(folder, 'tree')} --tree`]: /^Saved.*\n$/,
    }
    await Promise.all(Object.entries(outputs).map(async ([line, stdout]) => {
      const result = await changewell(line)
      matches(t, result, { code: 0, stdout }, line)
      t.equal(result.stderr.replace('The value is unchanged. Nothing was written.\n', ''), warning, line)
    }))
  })

  await t.test('but not for other keys and earlier states', async (t) => {
    const lines = [`import ${folder}/other.yaml ${env}`, `promote acme/staging/env ${production} B --yes`, `diff acme --from ${first} --to ${repeated}`]
    await Promise.all(lines.map(async (line) => matches(t, await changewell(line), { code: 0, stderr: '' }, line)))
  })

  await t.test('when they end them', async (t) => {
    const open = await propose([put('B', 2)])
    const aborts = `changewell: warning: this write aborts rollout ${id}, which changes ${env}/A.\n`
    const outdates = `changewell: warning: this write outdates the open proposal ${open}, which changes ${env}/B.\n`
    t.match((await changewell(`import ${folder}/new.yaml ${env} --dry-run`)).stderr, aborts + outdates)
    t.equal((await changewell(`rm ${env} B --dry-run`)).stderr, outdates)
    t.notMatch((await changewell(`put ${env} B 2 --propose`)).stderr, 'warning')
    matches(t, await changewell(`put ${env} A 1`), { code: 0, stdout: /^revision \d+\n$/, stderr: aborts })
    await until(id, 'aborted')
  })

  await t.test('also for an inherited key of a hidden tenant', async (t) => {
    const shared = { tenant: 'acme', collection: 'env' }
    await write({ ...shared, type: 'collection-create' }, { ...shared, type: 'collection-update', shared: true })
    const hidden = await roll(put('C', 1, 'acme'))
    const reader = as(await create('reader', { read: [production] }))
    t.match((await reader(`diff ${env} --from ${first}`)).stderr, `rollout ${hidden} is about to change acme/env/C.`)
    t.equal((await reader(`diff ${env} --from ${first} --own`)).stderr, '')
  })
})
