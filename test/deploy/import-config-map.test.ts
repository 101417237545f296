import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { commandsOf, runWithInput, type CommandResult } from '../app/command.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { runTool } from './tools.ts'

const node = await startNode(t)
const changewell = commandsOf(t, node)
const folder = tempDir(t)

function importText (text: string, ...args: string[]): Promise<CommandResult> {
  writeFileSync(join(folder, 'input'), text)
  return runWithInput(t, join(folder, 'input'), ['import', '-', ...args], { CHANGEWELL_URL: node.url })
}

await t.test('imports the data of a ConfigMap as exact texts', { skip: without('kubectl') }, async (t) => {
  const data = {
    WORKERS: '010',
    DEBUG: 'true',
    EMPTY: '',
    '.hidden': 'null',
    'db.timeout': '1.0',
    'limits.json': '{ "max": 1 }',
    'app.yaml': '\ufeffa: 1\r\n  b: "<x>&" \\ \t $HOME {{ x }} é😀\n\n',
  }
  const files = Object.entries({ ...data, binary: Buffer.from([255, 0]) }).map(([name, content]) => {
    writeFileSync(join(folder, name), content)
    return `--from-file=${join(folder, name)}`
  })
  const output = runTool('kubectl', ['create', 'configmap', 'checkout', '--dry-run=client', ...files, '-o', 'jsonpath={.data}'])
  matches(t, await importText(output, 'acme/production/checkout/env'), { code: 0, stderr: '' })
  await changewell('export', 'acme/production/checkout/env', join(folder, 'stored.json'))
  t.strictSame(JSON.parse(readFileSync(join(folder, 'stored.json'), 'utf8')), data)
})

await t.test('creates nothing from the empty output of a failed kubectl, or from other input', async (t) => {
  matches(t, await importText('', 'other/env'), { code: 1, stderr: /standard input/ })
  matches(t, await importText('[1]', 'other/env'), { code: 1, stderr: /standard input must contain an object/ })
  matches(t, await importText('{"a":{"b":1}}', 'other/env', '--flatten'), { code: 2, stderr: /--flatten needs a file/ })
  t.equal((await fetch(`${node.url}/tenants/other`)).status, 404)
})
