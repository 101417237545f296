import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'tap'
import { program } from '../../support/build.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { commandsOf } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

test('asks on a terminal before it deletes', async (t) => {
  const node = await startNodeWithCollection(t)
  const revert = (args: string, keys = '') => runInTerminal(t, [`revert acme --url ${node.url} ${args}`], [['[y/N] ', keys]])
  const status = async (): Promise<number> => (await node.get(`${keysPath}/k`)).status
  await node.put(`${keysPath}/k`, { data: 1 })
  await node.post('/tenants', { name: 'acme/eu' })
  const refused = await revert('--at 2', 'n\r')
  t.match(refused.output, /^- acme\/settings\/k\r\n- acme\/eu\/\r\n/)
  t.match(refused.output, /This deletes 1 tenant with all data, 1 key\. Continue\? .*canceled/s)
  t.strictSame([refused.code, await status()], [1, 200])
  t.match((await revert('--at 2', 'y\r')).output, /\[y\/N\] y\s+Reverted to revision 2 with 2 changes\. .* changewell undo 6\r\n$/)
  t.equal(await status(), 404)
  for (const [args, expected] of [['--at 4', 200], ['--at 2 --yes', 404], ['--at 4', 200], ['--at 2 | cat', 404]] as const) {
    t.notMatch((await revert(args, 'n\r')).output, /Continue/, args)
    t.equal(await status(), expected)
  }
})

test('deletes nothing that was written after the question', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/k`, { data: 1 })
  const command = `${process.execPath} ${program()} revert acme --at 2 --url ${node.url}`
  const terminal = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'])
  t.teardown(() => terminal.kill('SIGKILL'))
  let output = ''
  terminal.stdout.on('data', (text: Buffer) => { output += text.toString() })
  await waitFor(() => output.includes('[y/N]'), 'the question')
  await node.put(`${keysPath}/later`, { data: 2 })
  terminal.stdin.write('y\r')
  t.equal((await once(terminal, 'close'))[0], 1)
  t.match(output, /the data has changed in the meantime, so nothing was written/)
  t.equal(node.app.database.revision, 4)
})

test('prints a hint that undoes the revert', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  const state = async (): Promise<string[]> => (await node.get('/snapshot')).text.split('\n').slice(1, -2)
    .map((line) => line.replace(/"(id|revision|timestamp)":[^,}]+/g, ''))
  async function revertAndUndo (place: string, hint: RegExp): Promise<void> {
    const before = await state()
    const { stdout } = await changewell('revert', place, '--at', '3')
    t.ok(hint.test(stdout), stdout)
    t.strictNotSame(await state(), before)
    const [, at, command] = /run the command with --at (\d+)\n|run: changewell (.*)\n/.exec(stdout)!
    await changewell(...command?.split(' ') ?? ['revert', place, '--at', at!], '--yes')
    t.strictSame(await state(), before)
  }
  await node.put(`${keysPath}/k`, { data: 1 })
  await node.delete('/tenants/acme/collections/settings?recursive=true')
  await revertAndUndo('acme', /--at 4\n$/)
  await revertAndUndo('acme/settings', /changewell undo \d+\n$/)
  await node.post('/tenants/acme/collections', { name: 'settings' })
  await node.post('/tenants', { name: 'acme/settings' })
  await revertAndUndo('acme/settings', /changewell undo \d+\n$/)
})

test('shows all digits of the current value', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  for (const value of ['12345678901234567000', '12345678901234567890']) await changewell('put', 'acme/settings', 'k', value)
  t.match((await changewell('revert', 'acme', '--at', '3', '-n')).stdout, /\n {4}12345678901234567890 → 12345678901234567000\n/)
})
