import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import t from 'tap'
import { javaClasspath, withoutJdk } from '../../../clients/contract/java-classes.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { project } from '../../support/project.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { codeOf } from '../code.ts'

const run = promisify(execFile)
const page = 'docs/clients/failures.md'
const rejection = /The program rejects revision \d+: pool.min exceeds pool.max/

const node = await startNodeWithCollection(t)
await node.put(`${keysPath}/pool.min`, { data: 20 })
await node.put(`${keysPath}/pool.max`, { data: 3 })
const env = { ...process.env, CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: tempDir(t) }

t.test('the example for Node.js rejects values that do not fit together', async (t) => {
  const cwd = tempDir(t)
  const contents = `import { connect } from './clients/node/src/index.ts'
    ${await codeOf(page, 'js')}`
  await build({ stdin: { contents, resolveDir: project }, bundle: true, platform: 'node', format: 'esm', outfile: join(cwd, 'main.mjs') })
  await t.rejects(run(process.execPath, ['main.mjs'], { cwd, env }), rejection)
})

t.test('the example for Java rejects values that do not fit together', { skip: withoutJdk }, async (t) => {
  const cwd = tempDir(t)
  await writeFile(join(cwd, 'Main.java'), `
    import io.changewell.client.*; import java.util.Map;
    class Main { public static void main(String[] args) {
      ${await codeOf(page, 'java')}
    } }`)
  await t.rejects(run('java', ['-XX:TieredStopAtLevel=1', '-cp', javaClasspath(), 'Main.java'], { cwd, env }), rejection)
})
