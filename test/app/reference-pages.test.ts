import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'tap'
import { settings } from '../../app/config.ts'
import { explainedErrors } from '../../app/errors-page.ts'
import { variableName } from '../../app/read-settings.ts'
import { settingsTable } from '../../cli/commands/node/settings-table.ts'
import { tempDir } from '../support/temp-dir.ts'
import { run } from './command.ts'

test('finds the current output of `npm run docs` in docs/reference', async (t) => {
  const folder = tempDir(t)
  t.equal((await run(t, ['docs', folder])).code, 0)
  for (const name of ['settings.md', 'errors.md', 'commands.md']) {
    const text = await readFile(join(folder, name), 'utf8')
    const found = await readFile(new URL(`../../docs/reference/${name}`, import.meta.url), 'utf8')
    t.equal(found, text, `docs/reference/${name} is stale: run npm run docs`)
  }
})

test('describes each setting in the table', async (t) => {
  const lines = settingsTable().split('\n').map((line) => line.trim())
  for (const name of Object.keys(settings)) {
    t.match(lines.find((line) => line.startsWith(`${variableName(name)} `)), /^\S+ {2,}[A-Z]/)
  }
})

test('the detail of every error ends with a full stop, and the title does not', async (t) => {
  for (const { code, status, title, detail, members } of explainedErrors()) {
    t.ok(status >= 400 && status < 600, code)
    t.match(title, /^[A-Z].*[^.]$/, code)
    t.match(detail, /^["\w/].*[^.]\.$/, code)
    t.notMatch(detail, /undefined|\[object/, code)
    t.ok(members.length > 0, code)
  }
})
