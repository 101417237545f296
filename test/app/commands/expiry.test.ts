import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { durationText } from '../../../cli/terminal/time.ts'
import { matches } from '../../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { commandsOf, run, start } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

test('formats durations with two units, rounded down', async (t) => {
  t.strictSame([0, 59, 1800, 5399, 86_400, 90_061].map(durationText), ['0s', '59s', '30m', '1h 29m', '1d', '1d 1h'])
})

test('keys that expire', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  const settings = { CHANGEWELL_URL: node.url }
  const read = async (key: string, keys = keysPath) => JSON.parse((await node.get(`${keys}/${key}`)).text)

  await t.test('shows the time left, and the return of the inherited value', async (t) => {
    await changewell('collections', 'share', 'acme/settings')
    await node.put(`${keysPath}/level`, { data: 'info' })
    await node.post('/tenants', { name: 'acme/web' })
    const watch = start(t, ['watch', 'acme/web/settings'], settings)
    await new Promise((resolve) => watch.child.stderr!.once('data', resolve))
    matches(t, await changewell('put', 'acme/web/settings', 'level', '"debug"', '--ttl', '30m'), { code: 0, stdout: /^revision \d+\n$/, stderr: '' })
    t.match((await runInTerminal(t, ['ls', 'acme/web/settings'], [], settings)).output, /EXPIRES +SOURCE.*\r\nlevel .* in 2\dm( \d+s)? +overrides acme/)
    t.match((await runInTerminal(t, ['get', 'acme/web/settings', 'level'], [], settings)).output, /This value expires in 2\dm/)
    await changewell('patch', 'acme/web/settings', 'level', '[]', '--ttl', '1s')
    const changes = await watch.waitForOutput(/expired\n/)
    t.match(changes, /"debug"\t.*for 30m\n.*"debug"\t.*for 1s\n.*\tput\t.*"info"\tfrom acme\texpired\n$/)
    t.match((await changewell('history', 'acme/web/settings', 'level')).stdout, /\tdeleted \(expired\)\n.*\tsame value \(for 1s\)\n.*\t"debug" \(for 30m\)\n$/)
    t.match((await changewell('history', 'acme/web', '--limit', '1')).stdout, '- acme/web/settings/level (expired)\n')
  })

  await t.test('warns that a permanent value does not return, and keeps the time of an edited key', async (t) => {
    const { revision } = (await node.put(`${keysPath}/size`, { data: 1 })).body
    t.match((await changewell('put', 'acme/settings', 'size', '2', '--ttl', '1h')).stderr,
      `To restore it, run changewell undo with the revision of this write.\nOr run: changewell revert acme/settings size --at ${revision}\n`)
    const { expiresAt } = await read('size')
    await run(t, ['edit', 'acme/settings', 'size'], { ...settings, VISUAL: 'sed -i s/2/3/' })
    matches(t, await read('size'), { data: 3, expiresAt })
  })

  await t.test('grants, lists, renews and revokes a lease', async (t) => {
    const id = (await changewell('leases', 'grant', '--ttl', '1h', '--description', 'web-1')).stdout.trim()
    await changewell('put', 'acme/settings', 'here', 'true', '--lease', id)
    t.match((await changewell('leases')).stdout, new RegExp(`^${id}\t\t[^\t]+\t1h\tweb-1\tacme/settings/here\n$`))
    t.equal((await changewell('leases', 'show', id)).stdout, 'acme\tsettings\there\n')
    t.equal((await changewell('leases', 'renew', id)).stdout, `renewed ${id} for 1h\n`)
    t.equal((await changewell('leases', 'revoke', id)).stdout, `revoked ${id}, deleted 1 key\n`)
    matches(t, await changewell('leases', 'renew', id), { code: 1, stderr: new RegExp(id) })
  })

  await t.test('copies times with a dump, and leaves keys with a lease alone', async (t) => {
    const { id } = JSON.parse((await node.post('/leases', { ttlSeconds: 3600 })).text)
    await node.put(`${keysPath}/lock`, { data: 1, lease: id })
    const [dump, file] = [join(tempDir(t), 'dump.ndjson'), join(tempDir(t), 'values.json')]
    await changewell('dump', dump)
    writeFileSync(dump, readFileSync(dump, 'utf8').split('\n').slice(1, -2).join('\n').replaceAll('"acme', '"copy'))
    matches(t, await changewell('load', dump), { code: 0, stderr: /keys with a lease are left out \(1, such as "copy\/settings\/lock"\)/ })
    const copied = keysPath.replace('acme', 'copy')
    matches(t, [await read('size', copied), await read('lock', copied)], [{ data: 3, ttlSeconds: 3600 }, { status: 404 }])

    t.match((await changewell('export', 'acme/settings', '-')).stderr, '2 of the keys expire. An import would make them permanent')
    writeFileSync(file, '{"level":"info","size":3}')
    matches(t, await changewell('import', file, 'acme/settings', '--delete'), { code: 0 })
    t.strictSame([(await read('size')).expiresAt, (await read('size')).data, (await read('lock')).lease], [undefined, 3, id])
  })

  await t.test('keeps the permanent value with --for, and loads only this value from a dump', async (t) => {
    await node.put(`${keysPath}/pool`, { data: { size: 50 } })
    t.match((await changewell('put', 'acme/settings', 'pool', '1', '--for', '1h', '--dry-run')).stdout, '(for 1h, then the permanent value)')
    matches(t, await changewell('put', 'acme/settings', 'pool', '{"size":60}', '--for', '1h'), { code: 0, stderr: '' })
    matches(t, await changewell('patch', 'acme/settings', 'pool', '{"size":70}', '--for', '2h'), { code: 0, stderr: '' })
    await run(t, ['edit', 'acme/settings', 'pool', '--for', '3h'], { ...settings, VISUAL: 'sed -i s/70/80/' })
    matches(t, await read('pool'), { data: { size: 80 }, ttlSeconds: 10_800, previousJson: '{"size":50}' })
    t.match((await runInTerminal(t, ['get', 'acme/settings', 'pool'], [], settings)).output, 'Then the permanent value returns: {"size":50}')
    t.match((await changewell('put', 'acme/settings', 'pool', '1', '--ttl', '1h', '--dry-run')).stderr, 'With --for, it would return.')
    matches(t, await changewell('put', 'acme/settings', 'pool', '1', '--for', '1h', '--ttl', '1h'), { code: 2 })

    const folder = join(tempDir(t), 'config')
    await changewell('export', 'acme', folder, '--tree')
    t.match(readFileSync(join(folder, 'settings.yaml'), 'utf8'), 'size: 50')
    matches(t, await changewell('apply', folder, 'acme', '--delete', '--yes'), { code: 0 })
    matches(t, await read('pool'), { data: { size: 80 }, previousJson: '{"size":50}' })

    await node.put(`${keysPath}/banner`, { data: 1, ttlSeconds: 600 })
    t.match((await changewell('put', 'acme/settings', 'banner', '2', '--for', '1h')).stderr, 'the current value does not return')
    const dump = join(tempDir(t), 'dump.ndjson')
    await changewell('dump', dump)
    await node.put(`${keysPath}/banner`, { data: 3 })
    const { stderr } = await changewell('load', dump)
    t.match(stderr, 'get their permanent values')
    t.match(stderr, 'replace permanent values, which do not return when the keys expire (1, such as "acme/settings/banner")')
    const { data, ttlSeconds } = await read('pool')
    t.strictSame([data, ttlSeconds], [{ size: 50 }, undefined])
  })

  await t.test('says when a put changes whether a key is permanent', async (t) => {
    const { id } = JSON.parse((await node.post('/leases', { ttlSeconds: 3600 })).text)
    await node.put(`${keysPath}/mode`, { data: 1 })
    t.match((await changewell('put', 'acme/settings', 'mode', '1', '--lease', id)).stderr, /replaces a permanent value/)
    t.match((await changewell('put', 'acme/settings', 'mode', '1', '--dry-run')).stderr, /makes the key permanent/)
    await node.put(`${keysPath}/mode`, { data: 1 })
    t.match((await changewell('history', 'acme/settings', 'mode')).stdout, /^.*\tsame value \(permanent\)\n.*\(with lease \w+\)\n.*\t1\n$/)
  })

  await t.test('explains an invalid id of a lease', async (t) => {
    for (const words of [['put', 'acme/settings', 'here', '1', '--lease', ''], ['leases', 'revoke', 'nightly']]) {
      matches(t, await changewell(...words), { code: 2, stderr: /The id of a lease has 16 hexadecimal digits/ })
    }
  })
})
