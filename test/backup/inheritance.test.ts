import { join } from 'node:path'
import { test } from 'tap'
import { run } from '../app/command.ts'
import { bearer, files, tokenOf } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const policy = { identities: { ann: { admin: true, read: ['*'], write: ['*'] }, bob: { read: ['acme/eu/web'] } } }

const warning = (copy: string): string => (
  `changewell: warning: ${copy} does not contain values and schemas that acme/eu/web inherits. To include them, select the tenant acme.\n`)

test('warns if the copy of a tenant lacks inherited values or schemas', async (t) => {
  const node = await startNode(t, files(t, { tokens: ['ann', 'bob'], policy }).config)
  await waitFor(() => node.app.database.clusterVersion >= 2, 'cluster version 2')
  const changes = [
    ...['acme', 'acme/eu', 'acme/eu/web'].map((tenant) => ({ type: 'tenant-create', tenant })),
    { type: 'collection-create', tenant: 'acme', collection: 'config' },
    { tenant: 'acme', collection: 'config', key: 'database', data: 'db.internal' },
  ]
  await node.post('/imports', { changes }, bearer('ann'))
  const config = '/tenants/acme/collections/config'
  const directory = tempDir(t)
  const [part, whole] = [join(directory, 'part.backup'), join(directory, 'whole.backup')]
  const command = (args: string[], user = 'ann') => run(t, args, { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(user) })
  const dump = ['dump', '--tenant', 'acme/eu/web']

  const { stdout, ...plain } = await command(dump)
  matches(t, plain, { code: 0, stderr: '' }, 'the ancestors have nothing to inherit')
  matches(t, await command(dump, 'bob'), { code: 0, stderr: warning('the dump') }, 'the ancestors are hidden')
  await node.put(`${config}/schemas/timeoutMs`, { schema: { type: 'integer' } }, bearer('ann'))
  matches(t, await command(['dump', '--tenant', '3']), { code: 0, stderr: warning('the dump') }, 'a schema without sharing')
  await node.delete(`${config}/schemas/timeoutMs`, bearer('ann'))
  matches(t, await command([...dump, '--at', '5']), { code: 0, stdout, stderr: warning('the dump') })

  await node.put(`${config}/sharing`, undefined, bearer('ann'))
  matches(t, await command(['backup', part, '--tenant', 'acme/eu/web']), { code: 0, stderr: warning('the backup') })
  matches(t, await command(['backup', 'verify', part]), { code: 0, stderr: warning('the backup') })
  const { stderr } = await command(['restore', part, '--data-dir', join(directory, 'data')])
  t.ok(stderr.includes(warning('the backup')), stderr)
  matches(t, await command(['restore', part, '--tenant', 'acme']), { code: 1, stderr: /contains only the tenant acme\/eu\/web/ })
  matches(t, await command(['restore', part, '--tenant', 'acme/eu/web']), { code: 0, stderr: warning('the restored data') })
  matches(t, await command(['backup', whole, '--tenant', 'acme']), { code: 0, stderr: '' })
  matches(t, await command(['restore', whole, '--tenant', 'acme/eu/web', '--as', 'copy']), { code: 0, stderr: warning('the restored data') })
})
