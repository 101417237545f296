import { execFileSync } from 'node:child_process'
import { test } from 'tap'
import { relativeTime } from '../../cli/terminal/time.ts'
import { valueChanges } from '../../cli/terminal/value-differences.ts'
import { program } from '../support/build.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { run } from './command.ts'
import { runInTerminal } from './terminal.ts'

test('uses colors only on a terminal, and never with NO_COLOR', async (t) => {
  const { url } = await startNodeProcess(t)
  const inTerminal = (environment: Record<string, string>): string => execFileSync('script', [
    '--quiet', '--return', '--command', `${process.execPath} ${program()} settings --url ${url}`, '/dev/null',
  ], { encoding: 'utf8', env: { PATH: process.env.PATH, TERM: 'xterm-256color', ...environment } })
  t.match(inTerminal({}), '\x1b[1mSETTING ')
  t.match(inTerminal({ NO_COLOR: '1' }), /^SETTING +VALUE/)
})

test('says instance on a terminal, and keeps the word of release 0.4.0 in a pipe', async (t) => {
  const { url } = await startNodeProcess(t)
  const put = ['put', 'acme/env', 'WORKERS', '1', '--wait', '60s', '--url', url]
  await run(t, ['collections', 'create', 'acme/env', '--parents', '--url', url])
  t.match((await run(t, put)).stderr, 'No live consumer reads this data')
  t.match((await runInTerminal(t, put)).output, 'No live instance reads this data')
  t.match((await runInTerminal(t, [...put, '2>&1', '>/dev/tty', '|', 'cat'])).output, 'No live consumer reads this data')
})

test('formats recent times as relative times, and older times as local times', async (t) => {
  const now = new Date(2026, 11, 17, 18, 23, 5)
  const ago = (seconds: number): string => relativeTime(new Date(now.getTime() - seconds * 1000), now)
  t.strictSame([-5, 1, 59, 60, 3599, 7200, 86_399].map(ago),
    ['0 seconds ago', '1 second ago', '59 seconds ago', '1 minute ago', '59 minutes ago', '2 hours ago', '23 hours ago'])
  t.equal(ago(86_400), '2026-12-16 18:23:05.000')
})

test('describes the differences of long values by their first difference', async (t) => {
  const differences = (before: unknown, after: unknown): string[] => (
    valueChanges(Buffer.from(JSON.stringify(before)), Buffer.from(JSON.stringify(after)), false).lines)
  const hosts = Array.from({ length: 50 }, (_, index) => index + 100)
  t.strictSame(differences({ hosts }, { hosts: [...hosts, 1] }), ['hosts: …,145,146,147,148,149] → …,145,146,147,148,149,1]'])
  t.strictSame(differences({ a: 1, b: 2 }, { b: 2, a: 1 }), [])
  matches(t, differences({}, { text: 'x'.repeat(100) }), [/^\+ text: "x{59}…$/])
})
