import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ESLint } from 'eslint'
import { test } from 'tap'
import { project } from '../support/project.ts'

test('updates cached results when another file closes or opens a cycle', async (t) => {
  const cwd = t.testdir({
    'eslint.config.mjs': `export { default } from '${pathToFileURL(join(project, 'eslint.config.js'))}'\n`,
    plugins: {
      a: { 'one.ts': "import '../b/two.ts'\n", 'two.ts': '' },
      b: { 'one.ts': "import '../c/two.ts'\n", 'two.ts': '' },
      c: { 'two.ts': '' },
    },
  })
  async function lint (): Promise<string[]> {
    const args = [join(project, 'node_modules/eslint/bin/eslint.js'), '--cache', '--format=json', 'plugins']
    const output = await new Promise<string>((resolve) => {
      execFile(process.execPath, args, { cwd }, (_error, stdout) => resolve(stdout))
    })
    const results = JSON.parse(output) as ESLint.LintResult[]
    return results.flatMap(({ messages }) => messages.map(({ message }) => message)).sort()
  }
  t.strictSame(await lint(), [])

  const closing = join(cwd, 'plugins/c/one.ts')
  writeFileSync(closing, "import '../a/two.ts'\n")
  const faults = await lint()
  t.equal(faults.length, 3)
  t.equal(faults[2], 'Folder cycle: plugins/c/ -> plugins/a/ -> plugins/b/ -> plugins/c/, because ' +
    'plugins/a/one.ts imports plugins/b/two.ts and plugins/b/one.ts imports plugins/c/two.ts.')

  rmSync(closing)
  t.strictSame(await lint(), [])
})
