import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'tap'
import { program } from '../../support/build.ts'
import { matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { commandsOf } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

test('promote', async (t) => {
  const node = await startNode(t)
  const changewell = commandsOf(t, node)
  const pathOf = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}`
  /** @param name such as `acme/staging/config/http` */
  async function put (name: string, text: string): Promise<void> {
    const segments = name.split('/')
    const [collection, key] = segments.splice(-2)
    for (const at of segments.keys()) await node.post('/tenants', { name: segments.slice(0, at + 1).join('/') })
    await node.post(`${pathOf(segments.join('/'))}/collections`, { name: collection })
    await node.put(`${pathOf(segments.join('/'))}/collections/${collection}/keys/${key}`, `{"data":${text}}`)
  }
  const state = async (tenant: string): Promise<string[]> => (await node.get(`/snapshot?tenant=${tenant}`)).text.split('\n').slice(1, -2)
    .map((line) => line.replace(/"(id|revision|timestamp)":[^,}]+/g, ''))

  t.test('applies the plan of an earlier dry run, and shows the origin in the history', async (t) => {
    await put('a/staging/config/http', '{"timeoutMs":12345678901234567891}')
    await put('a/staging/flags/beta', 'true')
    await put('a/staging/eu/config/http', '1')
    await put('a/production/config/http', '{"timeoutMs":250}')
    await put('a/production/config/legacy', '1')
    const { revision } = node.app.database
    const promote = (...args: string[]) => changewell('promote', 'a/staging', 'a/production', ...args)
    const preview = '~ a/production/config/http\n    timeoutMs: 250 → 12345678901234567891\n+ a/production/flags/\n+ a/production/flags/beta: true\n' +
      'Only in a/production, and kept without --delete: config/legacy\nChild tenants are not promoted: a/staging/eu\n'
    const { plan } = JSON.parse((await promote('--dry-run', '--json')).stdout)
    t.equal((await promote('-n')).stdout, `${preview}Nothing was written. To make exactly these 3 changes, replace --dry-run with: --plan ${plan}\n`)
    matches(t, await promote(), { code: 2, stdout: preview, stderr: /add --yes/ })
    matches(t, await promote('--plan', plan, '--delete'), { code: 1, stderr: /other changes than in the preview, so nothing was written/ })
    t.equal(node.app.database.revision, revision)
    t.strictSame(await promote('--plan', plan, '-m', 'Release 42'), {
      code: 0, stdout: `${preview}The earlier state returns with: changewell revert a/production --at ${revision}\nPromoted 3 changes to a/production. To undo this, run: changewell undo ${revision + 3}\n`, stderr: '',
    })
    matches(t, await promote('--plan', plan), { code: 0, stdout: /Nothing to do: a\/production already has the own values of a\/staging \(2 keys\)\.\n$/ })
    t.match((await changewell('history', 'a/production', '--limit', '1')).stdout, new RegExp(`  promoted from a/staging at ${revision}  .*\n"Release 42"\n`))
    t.match((await changewell('history', 'a/production/config', 'http')).stdout, `\tRelease 42 (promoted from a/staging at ${revision})\t`)
  })

  t.test('prints two commands that undo the promotion, but no later change elsewhere', async (t) => {
    for (const name of ['staging/config/a', 'staging/config/b', 'staging/new/a', 'staging/canary/a']) await put(`b/${name}`, '2')
    for (const name of ['production/config/a', 'production/canary/a', 'production/canary/config/a']) await put(`b/${name}`, '1')
    for (const args of [
      ['b/staging/config', 'b/production', 'a'],
      ['b/staging/config', 'b/production/config'],
      ['b/staging/new', 'b/production/new'],
      ['b/staging/canary', 'b/production/canary'],
    ] as const) {
      for (const hint of [/run: changewell (undo .*)\n$/, /changewell (revert .*)\n/]) {
        await put('b/production/canary/config/a', '5')
        const before = await state('b')
        await put('b/production/canary/config/a', '1')
        const { stdout } = await changewell('promote', ...args, '--yes')
        await put('b/production/canary/config/a', '5')
        t.strictNotSame(await state('b'), before)
        await changewell(...hint.exec(stdout)![1]!.split(' '))
        t.strictSame(await state('b'), before)
      }
    }
  })

  t.test('explains wrong arguments', async (t) => {
    for (const name of ['staging/config/a', 'production/other/a', 'production/canary/other/a']) await put(`c/${name}`, '1')
    for (const [line, code, stderr] of [
      ['c/none c/production', 1, /there is no tenant or collection c\/none/],
      ['c/staging c/none', 1, /changewell tenants create c\/none\n/],
      ['c/staging/config c/production/other', 1, /a collection with the same name/],
      ['c/staging c/production a', 1, /name their collection/],
      ['c/staging/config c/production typo', 1, /c\/staging\/config has no own value for the key typo/],
      ['c/staging c/staging', 2, /the same tenant/],
      ['c/production/canary c/production --delete', 2, /^changewell: --delete is not allowed for a source below the target/],
    ] as const) matches(t, await changewell('promote', ...line.split(' '), '--yes'), { code, stderr }, line)
  })

  t.test('asks on a terminal, and makes only the changes that it has shown', async (t) => {
    await put('d/staging/config/a', '2')
    await put('d/production/config/a', '1')
    const line = `promote d/staging d/production --url ${node.url}`
    const terminal = spawn('script', ['--quiet', '--return', '--command', `${process.execPath} ${program()} ${line}`, '/dev/null'])
    t.teardown(() => terminal.kill('SIGKILL'))
    let output = ''
    terminal.stdout.on('data', (text: Buffer) => { output += text.toString() })
    await waitFor(() => output.includes('Make 1 change in d/production? [y/N]'), 'the question')
    await put('d/staging/config/a', '3')
    const { revision } = node.app.database
    terminal.stdin.write('y\r')
    t.equal((await once(terminal, 'close'))[0], 1)
    t.equal((await runInTerminal(t, [line], [['[y/N] ', 'n\r']])).code, 1)
    t.equal(node.app.database.revision, revision)
    t.match((await runInTerminal(t, [line], [['[y/N] ', 'y\r']])).output, /1 → 3.*Promoted 1 change/s)
  })
})
