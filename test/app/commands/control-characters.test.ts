import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { escapeControls } from '../../../lib/escape-controls.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { project } from '../../support/project.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { commandsOf } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

const key = 'a\u202eb'
const field = '\x1b[31mRED\x07\r\u009b2J\nfake'
const controlsIn = (text: string): string[] => [
  // eslint-disable-next-line no-control-regex
  ...text.match(/[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g) ?? [],
]

test('shows control characters as text on a terminal, and keeps them in a pipe', async (t) => {
  const node = await startNodeWithCollection(t)
  const path = `${keysPath}/${encodeURIComponent(key)}`
  await node.put(path, { data: { text: 'one\n' } })
  await node.put(path, { data: { text: 'one\n\x1b]0;title\x07\n', [field]: '\u2066\u009b' }, message: 'why\u202e', tags: ['\u202e'] })
  const settings = { CHANGEWELL_URL: node.url, NO_COLOR: '1' }
  for (const command of [
    `get acme/settings ${key}`, `get acme/settings ${key} --json`, `get acme/settings x${key}`, 'ls acme/settings', 'find a acme',
    `history acme/settings ${key}`, 'history acme', 'diff acme --from 3', 'revert acme --at 3 --dry-run', 'dump', `${key}`,
  ]) {
    const { raw } = await runInTerminal(t, [`${command} 2>&1`], [], settings)
    // Only the progress of `dump` moves the cursor.
    t.strictSame(controlsIn(command === 'dump' ? raw.replaceAll('\x1b[0K', '') : raw), [], command)
    t.notMatch(raw, /\nfake/, `${command} adds no line`)
    t.match(raw, /\\u202e|\\u2066/, command)
  }
  const { raw } = await runInTerminal(t, ['diff acme --from 3'], [], { CHANGEWELL_URL: node.url, FORCE_COLOR: '1' })
  t.equal(raw.split('\r\n')[0], '\x1b[33m~ settings/a\\u202eb\x1b[39m', 'keeps the colors of the command')
  const piped = await commandsOf(t, node)('diff', 'acme', '--from', '3')
  t.ok(piped.stdout.startsWith(`~ settings/${key}\n`))
  t.ok(piped.stdout.includes(field))
})

test('keeps the value of JSON, and the line ends of a text', async (t) => {
  const value = { [field]: Array.from({ length: 0x2100 }, (_, code) => String.fromCharCode(code)).join('') }
  const escaped = escapeControls(JSON.stringify(value))
  t.strictSame(controlsIn(escaped), [])
  t.strictSame(JSON.parse(escaped), value)
  t.equal(escapeControls('a\tb\r\nc\rd\n'), 'a\tb\r\nc\\rd\n')
})

test('escapes the question of a command, and the log of a node', async (t) => {
  const node = await startNodeWithCollection(t)
  const asked = await runInTerminal(t, [`collections delete acme/${key} --url ${node.url}`], [['[y/N] ', 'n\r']])
  t.match(asked.raw, /Delete the collection acme\/a\\u202eb with/)
  const script = join(tempDir(t), 'log.mjs')
  writeFileSync(script, `import { openLog } from ${JSON.stringify(join(project, 'app/logger.ts'))}
    for (const logFormat of ['json', 'pretty']) {
      const text = ${JSON.stringify(key + field)}
      ;(await openLog({ logLevel: 'info', logFormat })).logger.warn({ key: text, err: new Error(text) }, text)
    }`)
  const args = ['--quiet', '--return', '--command', `${process.execPath} --import=tsx ${script}`, '/dev/null']
  const log = execFileSync('script', args, { cwd: project, encoding: 'utf8', env: { PATH: process.env.PATH, NO_COLOR: '1' } })
  t.match(log, /"msg":"a\\u202eb.*WARN: a\\u202eb/s)
  t.strictSame(controlsIn(log), [])
})
