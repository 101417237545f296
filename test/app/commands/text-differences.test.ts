import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { test } from 'tap'
import { describeTexts } from '../../../cli/terminal/line-differences.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { commandsOf } from '../command.ts'
import { runInTerminal } from '../terminal.ts'

const textOf = (port: number): string => `# a\n# b\nserver {\n  listen ${port};\n}\n`
const describe = (before: string, after: string): string => stripVTControlCharacters(describeTexts([{ name: '', before, after }]))

test('shows changed lines on a terminal, and one line for each value in a pipe', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/nginx.conf`, { data: textOf(80) })
  await node.put(`${keysPath}/nginx.conf`, { data: textOf(443) })
  const shown = async (command: string): Promise<string> => (
    (await runInTerminal(t, [command, '--url', node.url])).output.replaceAll('\r\n', '\n'))
  const lines = (from: number, to: number): string => (
    `    @@ -2,4 +2,4 @@\n     # b\n     server {\n    -  listen ${from};\n    +  listen ${to};\n     }\n`)
  t.equal(await shown('diff acme --from 3'), `~ settings/nginx.conf\n${lines(80, 443)}`)
  t.ok((await shown('revert acme --at 3 -n')).startsWith(`~ acme/settings/nginx.conf\n${lines(443, 80)}`))
  t.ok((await shown('history acme/settings nginx.conf')).includes(`  text changed\n${lines(80, 443)}3  `))
  const changewell = commandsOf(t, node)
  const line = '…\\nserver {\\n  listen 80;\\n}\\n" → …\\nserver {\\n  listen 443;\\n}\\n"'.replaceAll('…\\n', '…n')
  t.equal((await changewell('diff', 'acme', '--from', '3')).stdout, `~ settings/nginx.conf\n    ${line}\n`)
  t.equal((await changewell('history', 'acme/settings', 'nginx.conf')).stdout.split('\n')[0]!.split('\t')[4], line)
  for (const port of [80, 443]) await node.put(`${keysPath}/web`, { data: { files: { conf: textOf(port) }, port } })
  t.ok((await changewell('history', 'acme', '--limit', '1')).stdout.endsWith(`    port: 80 → 443\n    files.conf:\n${lines(80, 443)}`))
})

test('writes diffs that git can apply', async (t) => {
  const directory = tempDir(t)
  const texts = ['', 'a\n', 'a\nb', `${textOf(1)}x\ny\nz\n${textOf(2)}`, `${textOf(3)}x\ny\nz\n${textOf(4)}`, 'b\n\n', '']
  for (const [index, after] of texts.slice(1).entries()) {
    writeFileSync(join(directory, 'f'), texts[index]!)
    const input = `--- a/f\n+++ b/f\n${describe(texts[index]!, after).replace(/^ {4}/gm, '')}`
    execFileSync('git', ['apply', '--whitespace=nowarn'], { cwd: directory, input })
    t.equal(readFileSync(join(directory, 'f'), 'utf8'), after)
  }
})

test('shows changed line ends, and gives up on texts with little in common', async (t) => {
  t.equal(describe('a\r\n', 'a\n'), '    @@ -1,1 +1,1 @@\n    -a\\r\n    +a\n')
  const numbers = (start: number): string => Array.from({ length: 50_000 }, (_, index) => `${start + index}\n`).join('')
  t.equal(describe(numbers(0), numbers(100_000)), '    too many changed lines to show (50000 before, 50000 after)\n')
})
