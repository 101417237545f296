import { execFile } from 'node:child_process'
import { copyFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { test } from 'tap'
import { micronautJars } from '../../prepare/maven.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { project } from '../../support/project.ts'
import { without } from '../../support/requirements.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { codeOf } from '../code.ts'

const run = promisify(execFile)

test('the beans in the documentation work with Micronaut', { skip: without('javac') || micronautJars.missing }, async (t) => {
  const folder = tempDir(t)
  const code = await codeOf('docs/clients/frameworks.md', 'java')
  const [, className] = /public class (\w+)/.exec(code)!
  await writeFile(join(folder, `${className}.java`), code)
  await copyFile(join(project, 'test/docs/clients/micronaut/Main.java'), join(folder, 'Main.java'))
  const jars = micronautJars.path('*')
  const sources = join(project, 'clients/java/src/main/java')
  await run('javac', ['-parameters', '-d', folder, '-cp', [sources, jars].join(delimiter), 'Main.java', `${className}.java`], { cwd: folder })

  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/checkout`, { data: { currency: 'EUR' } })
  const CLASSPATH = [folder, jars].join(delimiter)
  const env = { ...process.env, CLASSPATH, CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: folder }
  const { stdout } = await run('java', ['-XX:TieredStopAtLevel=1', 'example.Main'], { cwd: folder, env })
  t.match(stdout, /^setting: Setting\[currency=EUR\]$/m)
  t.match(stdout, /^health: UP \{.*\}$/m)
  t.match(stdout, /^age: \d/m)
  t.match(stdout, /^at the end: CLOSED$/m)
})
