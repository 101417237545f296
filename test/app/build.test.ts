import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

test('compiles only after a change, and removes the output of deleted source files', async (t) => {
  const directory = tempDir(t)
  for (const file of ['tools/build.js', 'tools/build-command.js', 'package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json']) {
    cpSync(join(project, file), join(directory, file))
  }
  cpSync(join(project, 'console'), join(directory, 'console'), { recursive: true })
  for (const entry of ['main.tsx', 'manual/documentation-search.ts']) writeFileSync(join(directory, 'console', entry), '')
  // The build also creates web pages from the documentation.
  for (const name of ['node_modules', 'docs', 'clients', 'bench']) symlinkSync(join(project, name), join(directory, name))
  const { include } = JSON.parse(readFileSync(join(project, 'tsconfig.build.json'), 'utf8')) as { include: string[] }
  for (const folder of include) mkdirSync(join(directory, folder), { recursive: true })
  const source = (name: string): string => join(directory, 'lib', `${name}.ts`)
  const output = (name: string): string => join(directory, 'dist/lib', `${name}.js`)
  const build = (): { status: number | null, isCompiled: boolean } => {
    const { status, stderr } = spawnSync(process.execPath, ['tools/build.js'], { cwd: directory, encoding: 'utf8' })
    return { status, isCompiled: /^Compiling Changewell\./.test(stderr) }
  }

  writeFileSync(source('a'), "export { b } from './b.ts'\n")
  writeFileSync(source('b'), 'export const b = 1\n')
  writeFileSync(join(directory, 'app/main.ts'), 'export {}\n')
  writeFileSync(source('schema-type'), 'export {}\n')
  t.strictSame(build(), { status: 0, isCompiled: true })
  t.ok(existsSync(output('b')))
  t.ok(existsSync(join(directory, 'dist/browser/index.html')))
  t.strictSame(build(), { status: 0, isCompiled: false })

  rmSync(source('b'))
  for (let attempt = 0; attempt < 2; attempt++) t.strictSame(build(), { status: 1, isCompiled: true }, 'an import is missing')
  writeFileSync(source('a'), 'export const a = 1\n')
  t.strictSame(build(), { status: 0, isCompiled: true })
  t.notOk(existsSync(output('b')))
})
