/* `npm run test:git-install` runs this file. CI does not run it, because npm needs minutes of CPU time. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { tempDir } from '../support/temp-dir.ts'
import { checkNode, freshClone, npm } from './installation.ts'

// Each test downloads the dependencies and compiles the program, so the tests run at the same time.
t.jobs = 2

t.test('installs the command globally from a Git URL', async (t) => {
  const prefix = tempDir(t)
  await npm(tempDir(t), 'install', '--global', '--prefix', prefix, `git+file://${freshClone(t)}`)
  await checkNode(t, join(prefix, 'bin/changewell'))
})

t.test('installs the package in a project from a Git URL', async (t) => {
  const home = tempDir(t)
  writeFileSync(join(home, 'package.json'), '{}')
  await npm(home, 'install', `git+file://${freshClone(t, { hasTestTools: true })}`)
  await checkNode(t, join(home, 'node_modules/.bin/changewell'))
})
