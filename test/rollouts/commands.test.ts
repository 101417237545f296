import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { run } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { Service } from './service.ts'

const node = await startNode(t)
const service = await Service.create(node)
const { tenant, canary } = service
const folder = join(tempDir(t), 'tree')
const changewell = (line: string) => run(t, line.split(' '), { CHANGEWELL_URL: node.url, EDITOR: 'printf edited >' })

t.test('rolls out with each command, also after earlier rollouts in the ring', async (t) => {
  const start = await node.revision()
  await changewell(`export ${tenant} ${folder} --tree --format json`)
  writeFileSync(join(folder, 'env.json'), '{"MODE":"file"}')
  const wait = '--wait 5m --min-consumers 1'
  const cases = {
    [`edit ${tenant}/env MODE`]: 'edited',
    [`import ${folder}/env.json ${tenant}/env ${wait}`]: 'file',
    [`patch ${tenant}/env MODE {"a":1} ${wait}`]: { a: 1 },
    [`apply ${folder} ${tenant} --delete --yes ${wait}`]: 'file',
    [`revert ${tenant} --at ${start} --yes ${wait}`]: 'old',
  }
  for (const [line, parent] of Object.entries(cases)) {
    const command = changewell(`${line} --stages canary:0s`)
    service.id++
    await waitFor(() => service.record !== undefined, line)
    await service.confirm('canary')
    await service.event('finished')
    for (const ring of [canary, service.early]) await service.report(ring)
    matches(t, await command, { code: 0, stdout: `${service.id}\n` }, line)
    t.strictSame(await service.values(), { parent })
  }
})

t.test('shows an applied rollout as one write, whose revision undoes it', async (t) => {
  const { stdout } = await changewell(`history ${tenant} --limit 2`)
  t.strictSame(stdout.match(/rollout \d+/g), ['rollout 5', 'rollout 4'])
  t.notMatch(stdout, /canary/)
  t.match((await changewell(`history ${canary} --inherit`)).stdout, 'Stage canary of rollout 1')
  matches(t, await changewell(`undo ${stdout.split(' ')[1]}`), { code: 0 })
  t.strictSame(await service.values(), { parent: 'file' })
})
