import { test } from 'tap'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { countRows } from '../../support/store/count-rows.ts'
import { commandsOf } from '../command.ts'

test('reads few rows for a small result', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  const create = (changes: object[]) => node.post('/imports', { changes })
  const many = (change: (at: number) => object): object[] => Array.from({ length: 3000 }, (_, at) => change(at))
  await create([{ type: 'tenant-create', tenant: 'acme/web' }, { type: 'collection-create', tenant: 'acme', collection: 'small' }])
  await create([{ tenant: 'acme', collection: 'small', key: 'only', data: 1 }])
  await create(many((at) => ({ tenant: 'acme', collection: 'settings', key: `key-${at}`, data: at })))
  await create(many((at) => ({ type: 'tenant-create', tenant: `other-${at}` })))
  const before = String(node.app.database.revision)
  await node.put(`${keysPath}/key-7`, { data: 'new' })

  async function check (args: string[], expected: RegExp): Promise<void> {
    const rows = await countRows(node.app.database.store, async () => {
      const { stdout } = await changewell(...args)
      t.ok(expected.test(stdout), stdout)
    })
    t.ok(rows < 1500, `${args.join(' ')} reads ${rows} rows`)
  }
  await check(['revert', 'acme', '--at', before, '--dry-run'], /^~ acme\/settings\/key-7\n.*\nNothing was written.* 1 change\.\n$/)
})
