import { join } from 'node:path'
import t, { test } from 'tap'
import { findDroppedFields } from '../../cli/tree/dropped-fields.ts'
import { planChanges } from '../../cli/tree/plan.ts'
import { readFolder } from '../../cli/tree/folder/read-folder.ts'
import { commandsOf } from '../app/command.ts'
import { containing, matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'

type Files = Record<string, string>

const files: Files = {
  '_tenant.yaml': 'shared: [web]',
  'web.yaml': 'db: {host: a, tls: {verify: true, a.b: 1}, pool: {max: 1}, hosts: [{a: 1}]}',
  'production/web.yaml': 'db: {host: b}',
}

/** Returns the warnings for a change of the files. */
async function warnings (changed: Files, earlier: Files = {}): Promise<string[]> {
  const read = async (files: Files) => (await readFolder(withFiles(tempDir(t), files), 'a')).tree
  const current = await read({ ...files, ...earlier })
  const wanted = await read({ ...files, ...earlier, ...changed })
  const { changes } = planChanges(wanted, current, { deletes: true, parents: [] })
  const findings = await findDroppedFields(() => Promise.reject(new Error('no request is needed')), 'a', changes, current)
  return findings.map(({ type, tenant, fields }) => `${type} ${tenant}: ${fields!.join()}`)
}

test('names the fields that a new or changed override lacks', async (t) => {
  t.strictSame(await warnings({ 'staging/web.yaml': 'db: {tls: {verify: false}, pool: null, hosts: [{}]}' }), ['dropped-fields a/staging: host,tls.a\\.b'])
  t.strictSame(await warnings({ 'production/web.yaml': 'db: {host: c}' }), ['dropped-fields a/production: tls,pool,hosts'])
  t.strictSame(await warnings({ 'production/web.yaml': 'db: off' }), [])
})

test('names only the newly hidden fields for an unchanged override', async (t) => {
  t.strictSame(await warnings({ 'web.yaml': 'db: {host: c, tls: {other: 1}, port: 1}' }), ['hidden-fields a/production: port'])
  t.strictSame(await warnings({ 'web.yaml': 'db: {host: c, tls: {other: 1}}', 'production/web.yaml': 'db: {host: b}\nx: {}' }), [])
  t.strictSame(await warnings(files, { '_tenant.yaml': '{}' }), ['hidden-fields a/production: tls,pool,hosts'])
})

test('compares with the value that the tenant would inherit', async (t) => {
  const below = { 'production/eu/web.yaml': 'db: {}' }
  t.strictSame(await warnings(below), ['dropped-fields a/production/eu: host,tls,pool,hosts'])
  t.strictSame(await warnings({ ...below, 'production/eu/_tenant.yaml': 'ring: true' }), ['dropped-fields a/production/eu: host'])
  t.strictSame(await warnings(below, { '_tenant.yaml': '{}' }), [])
})

test('warns in the plan of a subfolder and in an import', async (t) => {
  const changewell = commandsOf(t, await startNode(t))
  const folder = withFiles(tempDir(t), { ...files, 'production/eu/web.yaml': 'db: {host: c}' })
  matches(t, await changewell('apply', folder, 'acme', '--format', 'markdown'), {
    code: 0, stdout: containing('! Warning: These overrides drop inherited fields: acme/production/web/db (tls, pool, hosts), '),
  })
  withFiles(folder, { 'production/eu/web.yaml': 'db: {host: d, tls: 1, hosts: 1}' })
  const [planned, imported] = await Promise.all([
    changewell('apply', join(folder, 'production/eu'), 'acme/production/eu', '--dry-run', '--json'),
    changewell('import', join(folder, 'production/eu/web.yaml'), 'acme/production/eu/web', '--dry-run'),
  ])
  t.strictSame(JSON.parse(planned.stdout).warnings, [
    { type: 'dropped-fields', tenant: 'acme/production/eu', collection: 'web', key: 'db', detail: 'pool', fields: ['pool'] },
  ])
  matches(t, imported, { code: 0, stderr: /acme\/production\/eu\/web\/db \(pool\)\. .* "merged" .* --keep-dots/ })
  matches(t, await changewell('import', join(folder, 'production/web.yaml'), 'acme/production/web'), { code: 0, stderr: '' })
})
