import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { bearer, files, tokenOf } from '../../auth/files.ts'
import { containing, matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { run, start, type CommandResult } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

const policy = { identities: { ann: { read: ['*'], write: ['*'] }, bob: { read: ['acme/dev'], write: ['acme/dev'] } } }

test('commands with shared collections', async (t) => {
  const node = await startNode(t, files(t, { tokens: ['ann', 'bob'], policy }).config)
  const settingsOf = (user: string): Record<string, string> => (
    { CHANGEWELL_URL: node.url, CHANGEWELL_TOKEN: tokenOf(user), EDITOR: 'sed -i s/250/300/' })
  /** Bob has no rights on the tenant that shares. */
  const [ann, bob] = ['ann', 'bob'].map((user) => (line: string): Promise<CommandResult> => run(t, line.split(' '), settingsOf(user)))
  const output = async (line: string, user = ann!): Promise<string> => (await user(line)).stdout
  const onTerminal = async (line: string): Promise<string> => (await runInTerminal(t, [line], [], settingsOf('ann'))).output
  const put = (tenant: string, key: string, data: unknown): object => ({ tenant, collection: 'config', key, data })
  const write = (...changes: object[]) => node.post('/imports', { changes }, bearer('ann'))
  const dropOverride = (key: string) => write({ type: 'delete', tenant: 'acme/dev', collection: 'config', key })
  await write(
    ...['acme', 'acme/dev', 'acme/production'].map((tenant) => ({ type: 'tenant-create', tenant })),
    ...['acme', 'acme/production'].map((tenant) => ({ type: 'collection-create', tenant, collection: 'config' })),
    put('acme', 'db', 'db-1'), put('acme', 'http', { timeoutMs: 250 }),
    put('acme/production', 'http', { timeoutMs: 100 }), put('acme/production', 'replicas', 3))

  t.test('shares a collection, and lists it', async (t) => {
    t.equal(await output('collections acme/dev'), '')
    t.equal(await output('collections share acme/config -m Für_alle'), 'revision 10\n')
    t.match(await output('history acme/config --limit 1'), /"Für_alle"\n~ acme\/config\/: shared\n$/)
    t.strictSame(await Promise.all([output('collections acme/dev', bob), output('collections acme/dev --own')]), ['config\n', ''])
    t.match(await onTerminal('collections acme/dev'), /config +4 +inherited from acme/)
    t.match(await onTerminal('collections acme'), /config +4 +shared/)
    matches(t, await ann!('collections delete acme/dev/config --yes'), { code: 1, stderr: /only inherits the collection config from acme/ })
  })

  t.test('hints at an inherited key with a similar name, only on a terminal', async (t) => {
    t.match(await onTerminal('put acme/dev/config HTTP 1 --dry-run'), /the key "HTTP" is new\. Did you mean the existing key "http"\?/)
    t.notMatch(await onTerminal('put acme/dev/config http 1 --dry-run'), /Did you mean/)
    matches(t, await bob!('put acme/dev/config HTTP 1 --dry-run'), { code: 0, stderr: '' })
  })

  t.test('reads effective values, or own values on request', async (t) => {
    t.equal(await output('get acme/dev/config http', bob), '{"timeoutMs":250}\n')
    matches(t, JSON.parse(await output('get 2/config db --json --at 10', bob)), { from: 'acme', data: 'db-1' })
    t.equal((await ann!('get acme/production/config db --own')).code, 1)
    const { keys } = JSON.parse(await output('ls acme/production/config --json'))
    t.strictSame(keys.map(({ key, from, overrides }: Record<string, string>) => [key, from, overrides]),
      [['db', 'acme', undefined], ['http', 'acme/production', 'acme'], ['replicas', undefined, undefined]])
    t.equal(await output('ls acme/production/config --own'), 'http\nreplicas\n')
    t.match(await onTerminal('ls acme/production/config'), /db .* from acme .*\nhttp .* overrides acme .*\nreplicas .* own /s)
    t.strictSame(await Promise.all([output('find db-1 acme'), output('find db-1 acme/dev/config', bob), output('find db-1 acme/dev --own')]),
      ['acme/config\tdb\t"db-1"\n', 'acme/config\tdb\t"db-1"\n', ''])
    t.equal(await output('diff acme/dev/config acme/production/config'), '~ http\n    timeoutMs: 250 → 100\n+ replicas: 3\n')
    t.equal(await output('diff acme/dev acme/production --own'), '+ config/\n+ config/http: {"timeoutMs":100}\n+ config/replicas: 3\n')
    const exported = await bob!('export acme/dev/config -')
    t.strictSame(JSON.parse(exported.stdout), { db: 'db-1', http: { timeoutMs: 250 } })
    t.match(exported.stderr, /2 of the keys are inherited.*--own/)
    t.strictSame(Object.keys(JSON.parse(await output('export acme/production/config - --own'))), ['http', 'replicas'])
    matches(t, await ann!('history acme/dev/config db'), { code: 1, stderr: /Run: changewell history acme\/config db\n/ })
  })

  t.test('overrides an inherited key, and returns to the default', async (t) => {
    const refusal = {
      code: 1, stderr: /inherits the key http from acme, and cannot delete it.*changewell rm acme\/config http\n/,
    }
    matches(t, await bob!('rm acme/dev/config http'), refusal)
    t.equal(await output('put acme/dev/config http {"timeoutMs":1} -n', bob), '+ acme/dev/config/http (overrides acme)\n    timeoutMs: 250 → 1\nNothing was written.\n')
    t.equal((await bob!('put acme/dev/config http {"timeoutMs":1}')).code, 0)
    t.equal(await output('rm acme/dev/config http -n', bob), '- acme/dev/config/http (inherits again from acme)\nNothing was written.\n')
    matches(t, await bob!('rm acme/dev/config http'), { code: 0, stdout: /^revision \d+\n$/, stderr: /inherits the key http from acme again/ })
    matches(t, await bob!('rm acme/dev/config http'), refusal)
    await bob!('patch acme/dev/config http {"retries":3}')
    t.equal(await output('get acme/dev/config http --own'), '{"timeoutMs":250,"retries":3}\n')
    await dropOverride('http')
    matches(t, await bob!('edit acme/dev/config http'), { code: 0, stderr: /now overrides the whole value/ })
    t.strictSame(await Promise.all([output('get acme/dev/config http --own'), output('get acme/config http')]), ['{"timeoutMs":300}\n', '{"timeoutMs":250}\n'])
    await dropOverride('http')
  })

  t.test('shows the tenants that a change reaches in each dry run', async (t) => {
    await write(put('acme/dev', 'http', 1))
    const { revision } = (await write(put('acme', 'http', { timeoutMs: 200 }))).body
    await dropOverride('http')
    const reach = 'acme/config/http is shared and reaches 1 tenant: acme/dev\n    overridden in 1 tenant: acme/production\n'
    const file = join(tempDir(t), 'values.json')
    writeFileSync(file, '{"http":1}')
    const changed = `~ acme/config/http\n    timeoutMs: 200 → 5\n${reach}Nothing was written.\n`
    t.equal(await output('put acme/config http {"timeoutMs":5} --dry-run'), changed)
    t.equal(await output('patch acme/config http {"timeoutMs":5} --dry-run'), changed)
    t.equal(await output('rm acme/config http --dry-run'), `- acme/config/http\n${reach}Nothing was written.\n`)
    t.match(await output(`revert acme/config --at ${revision - 1} --dry-run`), containing(reach))
    t.match(await output('promote acme/production/config acme http --dry-run'), containing(reach))
    matches(t, await ann!(`import ${file} acme/config --dry-run`), { stdout: /^~ acme\/config\/http\n0 to add/, stderr: containing(reach) })
    matches(t, JSON.parse(await output('put acme/config http 1 --dry-run --json')), {
      changes: [{ before: { timeoutMs: 200 }, data: 1 }], reach: [{ key: 'http', reaches: ['acme/dev'], overriddenBy: ['acme/production'] }],
    })
    matches(t, await ann!('patch acme/config http [{"op":"remove","path":"/none"}] -n'), { code: 1, stderr: /"\/none" does not exist/ })
    matches(t, await ann!('put acme/config http 1 --if-revision 1 -n'), { code: 1, stderr: /is at revision/ })
    t.equal(node.app.database.revision, revision + 1)
  })

  t.test('watches effective changes, and reports the end of sharing', async (t) => {
    const watch = (line: string) => start(t, ['watch', ...line.split(' '), '--json'], settingsOf('bob'))
    const [collection, effective, tenant] = [watch('acme/dev/config'), watch('acme/dev --inherit'), watch('acme/dev')]
    await waitFor(() => [collection, effective, tenant].every(({ output }) => output.stderr.includes('Watching')), 'the start')
    t.match(tenant.output.stderr, /acme\/dev inherits values.*--inherit/)
    await write(put('acme', 'db', 'db-2'))
    t.match(await output('collections unshare acme/config --dry-run'), /^acme\/config\/db is shared and reaches .*acme\/dev/m)
    matches(t, await ann!('collections unshare acme/config'), {
      stdout: /^revision \d+\n$/, stderr: /acme\/dev, acme\/production lose \d inherited keys?: db/,
    })
    await write(put('acme/dev', 'last', 1))
    const changesOf = async ({ waitForOutput }: typeof tenant): Promise<unknown[]> => (await waitForOutput(/"last".*\n/)).trim().split('\n')
      .map((line) => JSON.parse(line)).map(({ type, key, from }) => [type, key, from])
    const expected = [['put', 'db', 'acme'], ['inheritance-changed', undefined, undefined], ['put', 'last', undefined]]
    t.strictSame(await Promise.all([collection, effective, tenant].map(changesOf)),
      [expected, expected, expected.slice(2)])
  })

  t.test('lists inherited changes on a terminal, and in a pipe on request', async (t) => {
    const unshared = /^revision \d+ [^(]*\n~ acme\/dev\/config\/: no longer shared\r?\n {4}inherited from acme$/m
    matches(t, await onTerminal('history acme/dev --limit 2'), /^revision \d+ [^(]*\n~ acme\/config\/: child tenants no longer inherit its keys\r?$/m)
    matches(t, await output('history acme/dev/config --inherit', bob), unshared)
    t.notMatch(await output('history acme/dev'), /inherited/)
    t.notMatch(await onTerminal('history acme/dev --own'), /inherited/)
  })
})
