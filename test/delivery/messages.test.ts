import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'
import { production, Site } from './setup.ts'

const config = 'acme/production/config'

test('messages name the cause and a next step that fits the command', async (t) => {
  const site = await Site.start(t)
  const file = join(site.folder, 'in.json')
  writeFileSync(file, '{}')
  const last = await site.write({ N: 50, ON: true, DB: { port: 1 } }, 'acme')
  const isTenant = 'acme/production is a tenant, not a collection. Write acme/production/COLLECTION.'
  for (const [args, code, text] of [
    [['export', 'acme/production', join(site.folder, 'out')], 1, isTenant],
    [['sync', 'acme/production', join(site.folder, 'out'), '--once'], 1, isTenant],
    [['put', 'acme/production', 'k', '1'], 1, 'If acme/production is a tenant, write acme/production/COLLECTION.'],
    [['import', file, 'acme/production', '--dry-run'], 0, 'warning: acme/production is also a tenant.'],
    [['tenants', 'delete', config, '--yes'], 1, `If ${config} is a collection, name only its tenant. To list all tenants`],
    [['collections', 'delete', 'acme/production', '--yes'], 1, 'To list the collections of acme'],
    [['diff', file, config], 1, `run: changewell import ${file} TENANT/COLLECTION --dry-run`],
    [['undo', '99999'], 1, `The latest revision on this node is ${last}. Check the number.`],
    [['get', config, 'none'], 1, `of tenant "acme/production". To list all keys, run: changewell ls ${config}\n`],
    [['run', 'none/config', '--', 'true'], 1, 'To list all tenants, run: changewell tenants\n'],
    [['run', config, '--start-time', '1s', '--', 'sh', '-c', 'sleep 2; exit 7'], 7, `sh failed (exit code 7) with the values of revision ${last}\n`],
  ] as const) {
    matches(t, await site.run([...args]), { code, stderr: containing(text) }, args.join(' '))
  }

  await t.test('revert says why it stops at a later revision', async (t) => {
    await site.write({ later: 1 }, 'acme')
    matches(t, await site.run(['revert', 'acme', '--at', String(last - 2)]), {
      code: 0,
      stdout: containing(`Reverted to revision ${last} with 1 change.`),
      stderr: containing(`revision ${last - 2} is part of an atomic write that ends at revision ${last}`),
    })
  })

  await t.test('sync gives an .env file the same texts as run gives a program', async (t) => {
    matches(t, await site.run(['sync', config, join(site.folder, '.env'), '--once']), { code: 0, stderr: '' })
    t.equal(readFileSync(join(site.folder, '.env'), 'utf8'), 'DB=\'{"port":1}\'\nN=50\nON=true\n')
  })

  await t.test('the API advises inherit=true where a tenant can inherit', async (t) => {
    await site.node.post('/tenants', { name: 'acme/bare' })
    const detailOf = async (tenant: string, key: string) => (await site.node.get(`${tenant}/collections/config/keys/${key}`)).body.detail
    for (const tenant of [production, '/tenants/acme%2Fbare']) t.match(await detailOf(tenant, 'N'), 'read it with inherit=true')
    t.match(await detailOf('/tenants/acme', 'none'), /"acme"\. Create it with PUT\.$/)
  })

  await t.test('sync advises commands after its token is revoked', async (t) => {
    const admin = { CHANGEWELL_TOKEN: (await site.run(['auth', 'enable'])).stdout.trim() }
    const token = (await site.run(['tokens', 'create', 'web', '--read', 'acme'], admin)).stdout.trim()
    // A file is in the place of the folder.
    const sync = site.start(['sync', config, join(site.folder, 'out.json'), '--token', token], { CHANGEWELL_CACHE: file })
    await sync.waitForOutput(/Wrote/)
    await site.run(['tokens', 'revoke', 'web'], admin)
    await waitFor(() => sync.output.stderr.includes('run changewell login'), 'the refusal')
    t.notMatch(sync.output.stderr, /GET|Authorization/)
    const counts = [`The copy in ${file}`, 'The replica of tenant'].map((text) => sync.output.stderr.split(text).length - 1)
    t.strictSame(counts, [1, 0], 'the library does not repeat the warnings')
  })

  await t.test('sync prints its own warning while it waits for a first copy', async (t) => {
    await site.node.app.close()
    const sync = site.start(['sync', config, join(site.folder, 'out.json'), '--once', '--no-cache'])
    await waitFor(() => sync.output.stderr.endsWith('\n'), 'the warning')
    t.match(sync.output.stderr, /^changewell: warning: The replica .* is waiting for its first copy\..*\n$/)
  })
})
