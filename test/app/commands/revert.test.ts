import { test } from 'tap'
import { parseMoment } from '../../../cli/options/moment.ts'
import { matches } from '../../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { commandsOf } from '../command.ts'

test('get, ls and diff read an earlier state, and revert returns to it', async (t) => {
  const node = await startNodeWithCollection(t)
  const changewell = commandsOf(t, node)
  await node.put(`${keysPath}/http`, { data: { timeoutMs: 250, 'a/b': 1 } })
  await node.put(`${keysPath}/old`, { data: 1 })
  await changewell('put', 'acme/settings', 'http', '{"timeoutMs":25}', '-m', 'Faster')
  await changewell('rm', 'acme/settings', 'old', '-m', 'Clean up')
  await node.put(`${keysPath}/new`, { data: 2 })
  t.strictSame((await node.newest(3)).map(({ message }) => message), ['Faster', 'Clean up', undefined])

  t.equal((await changewell('get', 'acme/settings', 'old', '--at', '4')).stdout, '1\n')
  t.equal((await changewell('ls', 'acme/settings', '--at', '4')).stdout, 'http\nold\n')
  const difference = '~ http\n    timeoutMs: 250 → 25\n    - a/b\n+ new: 2\n- old\n'
  t.strictSame(await changewell('diff', 'acme/settings', '--from', '4'), { code: 1, stdout: difference, stderr: '' })
  const { differences } = JSON.parse((await changewell('diff', 'acme/settings', '--from', '4', '--to', '5', '--json')).stdout)
  matches(t, differences, [{ name: 'http', patch: [{ op: 'replace', path: '/timeoutMs', value: 25 }, { op: 'remove', path: '/a~1b' }] }])
  matches(t, await changewell('diff', 'acme'), { code: 2, stderr: /--from/ })

  const changes = '~ acme/settings/http\n    timeoutMs: 25 → 250\n    + a/b: 1\n- acme/settings/new\n+ acme/settings/old: 1\n'
  matches(t, await changewell('revert', 'acme', '--at', '4', '--dry-run'), { code: 0, stdout: `${changes}Nothing was written. Without --dry-run, this command makes 3 changes.\n` })
  matches(t, await changewell('revert', 'acme', '--at', '4'), { code: 0, stdout: `${changes}Reverted to revision 4 with 3 changes. To undo this, run the command with --at 7\n` })
  matches(t, await changewell('revert', 'acme', '--at', '4'), { code: 0, stdout: 'Nothing to do: the data is the same as at revision 4.\n' })
  matches(t, await changewell('revert', 'acme/settings', 'new', '--at', '7'), { code: 0, stdout: /^\+ acme\/settings\/new: 2\n/ })
  await changewell('collections', 'delete', 'acme/settings', '--yes')
  await node.delete('/tenants/acme/collections/settings?recursive=true')
  matches(t, await changewell('revert', 'acme/settings', '--at', '10'), { code: 0, stdout: /^\+ acme\/settings\/\n.*changewell collections delete acme\/settings\n.*run: changewell undo \d+\n$/s })
  matches(t, await changewell('revert', 'acme/missing', '--at', '10'), { code: 1, stderr: /at that time, there was no tenant or collection acme\/missing/ })
})

test('understands times and revisions', async (t) => {
  const now = new Date(2026, 11, 22, 10, 0)
  const at = (hour: number, day = 22): object => ({ at: new Date(2026, 11, day, hour, 0).toISOString() })
  t.strictSame(parseMoment('1042', now), { revision: '1042' })
  t.strictSame(parseMoment('9:00', now), at(9))
  t.strictSame(parseMoment('14:00', now), at(14, 21), 'the last 14:00 was yesterday')
  t.strictSame(parseMoment('yesterday 9:00', now), at(9, 21))
  t.strictSame(parseMoment('2 hours ago', now), at(8))
  t.strictSame(parseMoment('2026-12-16T14:00Z', now), { at: '2026-12-16T14:00:00.000Z' })
  t.strictSame(parseMoment('tuesday 14:00', now), at(14, 15), 'now is Tuesday morning')
  for (const text of ['', 'soon', 'about 9:00 or so']) t.throws(() => parseMoment(text, now), /^Write a time/, text)
  for (const text of ['2026-12-16', 'friday']) t.throws(() => parseMoment(text, now), /^Add a time/, text)
  for (const text of ['tomorrow', '2027-01-01 9:00']) t.throws(() => parseMoment(text, now), /is in the future/, text)
})
