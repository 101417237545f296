import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import { files, tokenOf } from '../auth/files.ts'
import { containing, matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { withFiles } from '../tree/folders.ts'
import { production, Site } from './setup.ts'

const config = 'acme/production/config'

function report (site: Site, name: string, revision: number, fields: object = {}): Promise<unknown> {
  return site.node.post(`${production}/consumers`, { name, instance: 'one', revision, inherit: true, intervalSeconds: 600, ...fields })
}

/** Starts a command with --wait, and returns when it waits for a consumer. */
async function startWaiting (site: Site, args: string[]) {
  const command = site.start([...args, '--wait', '60s'])
  await waitFor(() => command.output.stderr !== '', 'the progress')
  return { ...command, revision: await site.node.revision() }
}

test('each command that writes waits until the consumers have applied its write', async (t) => {
  const site = await Site.start(t)
  const start = await site.write({ k: { a: 1 } })
  await site.write({ promoted: 1 }, 'acme')
  await report(site, 'elsewhere', 0, { collections: ['other'] })
  matches(t, await site.run(['put', config, 'unread', '1', '--wait', '60s']), { code: 0, stderr: containing('No live consumer') })
  writeFileSync(join(site.folder, 'in.json'), '{"x":1,"y":2}')
  for (const args of [
    ['put', 'acme/config', 'inherited', '1'],
    ['patch', config, 'k', '{"a":2}'],
    ['import', join(site.folder, 'in.json'), config],
    ['rm', config, 'x', 'y'],
    ['promote', 'acme', 'acme/production', '--yes'],
    ['revert', config, 'k', '--at', String(start)],
  ]) {
    await report(site, 'web', await site.node.revision())
    const { ended, revision } = await startWaiting(site, args)
    await report(site, 'web', revision)
    const stderr = `0 of 1 consumer have applied revision ${revision}.\n1 of 1 consumer has applied revision ${revision}.\n` +
      '1 of 1 instance runs with it.\n'
    matches(t, await ended, { code: 0, stderr }, args[0])
  }
  const shadowed = await site.run(['put', 'acme/config', 'k', '1', '--wait', '60s', '--json'])
  matches(t, shadowed, { code: 0, stderr: containing('changes no value of the live consumers, so nothing has confirmed it. Overrides hide it') })
  t.equal(JSON.parse(shadowed.stdout).revision, await site.node.revision())
})

test('fails with the names of late consumers, also of one that falls silent during the wait', async (t) => {
  const site = await Site.start(t)
  await report(site, 'gone', 0, { intervalSeconds: 1 })
  await waitFor(async () => (await site.consumers())[0]!.state === 'silent', 'the silence')
  await report(site, 'slow', 0)
  await report(site, 'crashed', 0)
  const command = site.start(['put', config, 'k', '1', '--wait', '8s'])
  await waitFor(() => command.output.stderr !== '', 'the progress')
  await report(site, 'crashed', 1, { intervalSeconds: 1 })
  const { code, stderr } = await command.ended
  t.equal(code, 1)
  t.match(stderr, 'Warning: ignored 1 silent or failed consumer:\n  gone (one) in acme/production: stopped reporting at revision 0\n')
  t.equal(stderr.split('changewell: ')[1], `2 consumers did not apply revision 6 within 8 s:
  slow (one) in acme/production: still at revision 0
  crashed (one) in acme/production: stopped reporting at revision 1
The write remains. To undo it, run: changewell undo 6\n`)
})

test('undoes a rejected write, but no write of another client', async (t) => {
  const site = await Site.start(t)
  const values = async () => (await site.node.get(`${production}/collections/config/keys`)).body.keys.map(({ key, data }: any) => `${key}=${data}`)
  const reject = (applied: number, revision: number) => (
    report(site, 'web', applied, { rejected: { revision, reason: 'unknown directive' } }))
  await report(site, 'web', await site.write({ a: 1 }))

  const put = await startWaiting(site, ['put', config, 'a', '2', '--revert-on-failure'])
  await site.write({ b: 1 })
  await reject(put.revision - 1, put.revision)
  const failure = 'rejected revision 7:\n  web (one) in acme/production: unknown directive\nThe write was undone at revision 9.\n'
  matches(t, await put.ended, { code: 1, stderr: containing(failure) })
  t.strictSame(await values(), ['a=1', 'b=1'])

  const file = join(site.folder, 'in.json')
  writeFileSync(file, '{"a":3,"c":3}')
  const imported = await startWaiting(site, ['import', file, config, '--revert-on-failure'])
  const later = await site.write({ c: 4 })
  await reject(imported.revision - 2, imported.revision)
  matches(t, await imported.ended, { code: 1, stderr: containing(`not undone: The later write at revision ${later} has changed the key "c"`) })
  t.strictSame(await values(), ['a=3', 'b=1', 'c=4'])
  await site.write({ c: 3 })
  matches(t, await site.run(['import', file, config, '--wait', '60s']), { code: 1, stderr: containing('unknown directive') }, 'a second run fails too')

  const created = await startWaiting(site, ['import', file, 'acme/production/new', '--revert-on-failure'])
  await reject(created.revision - 3, created.revision)
  matches(t, await created.ended, { code: 1, stderr: containing('The write was undone') })
  t.equal((await site.node.get(`${production}/collections/new`)).status, 404)
})

/** Restarts a node that has had the consumer `web`. */
async function restarted (t: Test, change: (dataDir: string) => void = () => {}, name = 'web'): Promise<Site> {
  const dataDir = tempDir(t)
  const earlier = await Site.start(t, { dataDir })
  await report(earlier, name, await earlier.node.revision())
  await earlier.node.app.close()
  change(dataDir)
  return await Site.start(t, { dataDir })
}

test('waits beyond its time for the consumers of a restarted node, and only until they return', async (t) => {
  const site = await restarted(t)
  const { ended, output } = site.start(['put', config, 'k', '1', '--wait', '1s', '--revert-on-failure'])
  await waitFor(() => output.stderr.includes('Waiting for the consumers to report again'), 'the extension')
  const listed = async () => (await site.node.get(`${production}/consumers`)).body
  const { incompleteSeconds } = await listed()
  await waitFor(async () => (await listed()).incompleteSeconds <= incompleteSeconds - 3, 'the end of --wait')
  await report(site, 'web', await site.node.revision())
  matches(t, await ended, { code: 0, stderr: containing('1 of 1 instance runs with it.') })
  matches(t, await listed(), { restarted: [], incompleteSeconds: 0 })
})

test('keeps the roster through a restart if a name contains a line separator', async (t) => {
  const name = 'web\u2028a'
  const site = await restarted(t, () => {}, name)
  await report(site, name, await site.node.revision())
  matches(t, (await site.node.get(`${production}/consumers`)).body, { consumers: [{ name }], incompleteSeconds: 0 })
})

for (const [fault, change] of Object.entries({
  missing: (path: string) => rmSync(path),
  empty: (path: string) => writeFileSync(path, ''),
  'cut off': (path: string) => writeFileSync(path, readFileSync(path).subarray(0, 200)),
  'from another cluster': (path: string) => writeFileSync(path, readFileSync(path, 'utf8').replace('"clusterId":"', '$&0')),
})) {
  test(`waits for unknown consumers after a restart if the roster is ${fault}`, async (t) => {
    const site = await restarted(t, (dataDir) => change(join(dataDir, 'roster.jsonl')))
    const { ended, output, revision } = await startWaiting(site, ['put', config, 'k', '1'])
    t.match(output.stderr, /^The list of consumers is incomplete. The node .* has just restarted/)
    await report(site, 'web', revision - 1, { rejected: { revision, reason: 'no' } })
    matches(t, await ended, { code: 1, stderr: containing('1 consumer rejected') })
  })
}

test('writes nothing if it cannot wait', async (t) => {
  const policy = { anonymous: { write: ['*'] }, identities: { writer: {} } }
  const site = await Site.start(t, files(t, { tokens: ['writer'], policy }).config)
  const put = (...more: string[]) => site.run(['put', config, 'k', '1', '--token', tokenOf('writer'), ...more])
  matches(t, await put('--wait', '5s'), { code: 1, stderr: containing('nothing was written, because --wait cannot list') })
  matches(t, await put('--wait', '5'), { code: 2, stderr: containing('with its unit') })
  matches(t, await put('--revert-on-failure'), { code: 2, stderr: containing('needs --wait') })
  matches(t, await put('--bake', '2m'), { code: 2, stderr: containing('--bake needs --wait') })
  matches(t, await put('--strict'), { code: 2, stderr: containing('--strict needs --wait') })
  matches(t, await put('--wait', '5s', '--min-consumers', 'all'), { code: 2, stderr: containing('Write a whole number') })
  t.equal(site.node.app.database.revision, 5)
})

test('import fails while a consumer lacks an unchanged key, although it does not read the changed one', async (t) => {
  const site = await Site.start(t)
  const file = join(site.folder, 'in.json')
  let hidden = 0
  function importWith (workers: number, ...options: string[]) {
    writeFileSync(file, JSON.stringify({ workers, hidden: ++hidden }))
    return site.run(['import', file, 'acme/config', '--revert-on-failure', '--wait', ...options])
  }
  const good = await site.write({ hidden: 'override' })
  const bad = await site.write({ workers: 800 }, 'acme')
  await report(site, 'web', good, { rejected: { revision: bad, reason: 'too many' } })
  matches(t, await importWith(800, '60s'), {
    code: 1,
    stderr: `changewell: 1 consumer did not apply the unchanged keys:
  web (one) in acme/production: rejects revision ${bad}: too many
Nothing was undone.\n`,
  })
  await report(site, 'web', good)
  matches(t, await importWith(800, '1s'), { code: 1, stderr: containing(`web (one) in acme/production: still at revision ${good}`) })
  await report(site, 'web', good, { failed: true, rejected: { revision: bad, reason: 'exit code 1' } })
  matches(t, await importWith(800, '1s'), { code: 1, stderr: containing(`failed with revision ${bad}: exit code 1`) })

  await report(site, 'web', bad)
  await report(site, 'own values only', 0, { inherit: false, rejected: { revision: good, reason: 'no' } })
  matches(t, await importWith(800, '60s'), { code: 0 }, 'a consumer that reads none of the keys does not count')
})

test('import fails if a value in a part, or an unchanged one, is replaced during the wait', async (t) => {
  const site = await Site.start(t, { bodyBytesMax: 1024 })
  const file = join(site.folder, 'in.json')
  async function importWhile (values: object, meanwhile: Record<string, unknown>) {
    writeFileSync(file, JSON.stringify(values))
    await report(site, 'web', await site.node.revision())
    const { ended } = await startWaiting(site, ['import', file, config, '--in-parts', '--delete', '--yes'])
    await report(site, 'web', await site.write(meanwhile))
    return await ended
  }
  const many = (value: number) => Object.fromEntries(Array.from({ length: 100 }, (_, number) => [`k${number}`, value]))
  const replaced = (key: string) => ({ code: 1, stderr: containing(`has replaced the imported key "${key}"`) })
  matches(t, await importWhile(many(1), { extra: 1 }), { code: 0 }, 'another key has no effect')
  matches(t, await importWhile(many(2), { extra: 2 }), replaced('extra'), 'a deleted key returns')
  matches(t, await importWhile(many(3), { k7: 'other' }), replaced('k7'))
  matches(t, await importWhile(many(3), { k8: undefined }), replaced('k8'), 'beside an atomic write')
})

test('apply, promote and revert fail while a consumer lacks a key that they leave unchanged', async (t) => {
  const site = await Site.start(t)
  await site.node.post('/tenants', { name: 'source' })
  await site.node.post('/tenants/source/collections', { name: 'config' })
  const good = await site.write({ hidden: 'override' })
  const bad = await site.write({ workers: 800 }, 'acme')
  await site.write({ workers: 800, hidden: 1 }, 'source')
  await report(site, 'web', good, { rejected: { revision: bad, reason: 'too many' } })
  const run = (...args: string[]) => site.run([...args, '--yes', '--wait', '60s'])
  const lacks = { code: 1, stderr: containing(`unchanged keys:\n  web (one) in acme/production: rejects revision ${bad}: too many`) }
  const folder = withFiles(tempDir(t), { 'config.yaml': 'workers: 800\nhidden: 2' })
  matches(t, await run('apply', folder, 'acme'), lacks, 'apply')
  matches(t, await run('apply', folder, 'acme'), { code: 1, stderr: containing('too many') }, 'apply again')
  matches(t, await run('promote', 'source', 'acme'), lacks, 'promote')
  matches(t, await run('revert', 'acme', '--at', String(bad)), lacks, 'revert')
  await site.write({ same: 1 }, 'source')
  await site.write({ same: 1 }, 'acme')
  await site.write({ same: 'override' })
  matches(t, await run('promote', 'source/config', 'acme', 'hidden', 'same'), { code: 0 }, 'other keys do not count')
})
