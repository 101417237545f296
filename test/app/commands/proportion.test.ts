import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'tap'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { countRows } from '../../support/store/count-rows.ts'
import { tempDir } from '../../support/temp-dir.ts'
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
    t.ok(rows > 0 && rows < 1500, `${args.join(' ')} reads ${rows} rows`)
  }
  await check(['revert', 'acme', '--at', before, '--dry-run'], /^~ acme\/settings\/key-7\n.*\nNothing was written.* 1 change\.\n$/)
  await check(['diff', 'acme', '--from', before], /^~ settings\/key-7\n {4}7 → "new"\n$/)
  await check(['diff', 'acme/settings', '--from', String(node.app.database.revision), '--to', before], /^~ key-7\n {4}"new" → 7\n$/)
  await check(['export', 'acme/small', '-'], /^\{\s*"only": 1\s*\}\n$/)
  await check(['export', 'acme/small', '-', '--at', before], /^\{\s*"only": 1\s*\}\n$/)
  await check(['find', 'only', 'acme/small'], /acme\/small\sonly\s1\n$/)
  await check(['dump', '--tenant', 'acme/web'], /"name":"acme\/web".*\n\{"end":\{"lines":2,/)
  const file = join(tempDir(t), 'small.json')
  await writeFile(file, '{"only": 2}')
  await check(['import', file, 'acme/small', '--dry-run'], /\n0 to add, 1 to change, 0 to delete, 0 unchanged/)

  await node.request('PUT', '/tenants/acme/collections/settings/sharing')
  const shared = String(node.app.database.revision)
  await node.put(`${keysPath}/key-8`, { data: 'new' })
  await check(['diff', 'acme/web', '--from', shared], /^~ settings\/key-8\n {4}8 → "new"\n$/)
})
