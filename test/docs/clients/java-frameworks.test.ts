import { execFile } from 'node:child_process'
import { copyFile, readFile, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { test } from 'tap'
import { dependency, download } from '../../support/maven.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { project } from '../../support/project.ts'
import { skipOutsideCi } from '../../support/requirements.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { codeOf } from '../code.ts'

const run = promisify(execFile)

/** The parent defines the versions of the dependencies. */
const parent = dependency('parent', 'io.micronaut.platform', 'micronaut-parent', '<version>4.10.8</version>')
const processor = dependency('dependency', 'io.micronaut', 'micronaut-inject-java', '')

test('the beans in the documentation work with Micronaut', async (t) => {
  const folder = tempDir(t)
  const page = 'docs/clients/micronaut.md'
  // Removes the dependency on the client, because the test compiles the client from its sources.
  const dependencies = (await codeOf(page, 'xml')).replace(/^<dependency>\s+<groupId>io\.changewell.*?<\/dependency>/s, '')
  const failure = await download(folder, parent, dependencies + processor)
  if (failure !== null) {
    t.pass('Maven can download the packages', { skip: skipOutsideCi(failure) })
    return
  }

  const code = await codeOf(page, 'java')
  const [, className] = /public class (\w+)/.exec(code)!
  await writeFile(join(folder, `${className}.java`), code)
  await copyFile(join(project, 'test/docs/clients/micronaut/Main.java'), join(folder, 'Main.java'))
  const jars = await readFile(join(folder, 'jars'), 'utf8')
  const sources = join(project, 'clients/java/src/main/java')
  const classes = { cwd: folder, env: { ...process.env, CLASSPATH: [folder, jars].join(delimiter) } }
  await run('javac', ['-parameters', '-d', folder, '-cp', [sources, jars].join(delimiter), 'Main.java', `${className}.java`], { cwd: folder })

  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/checkout`, { data: { currency: 'EUR' } })
  const { stdout } = await run('java', ['-XX:TieredStopAtLevel=1', 'example.Main', node.url], classes)
  t.match(stdout, /^setting: Setting\[currency=EUR\]$/m)
  t.match(stdout, /^health: UP \{.*\}$/m)
  t.match(stdout, /^age: \d/m)
  t.match(stdout, /^at the end: CLOSED$/m)
})
