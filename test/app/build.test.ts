import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

test('compiles only after a change, and removes the output of deleted source files', async (t) => {
  const directory = tempDir(t)
  for (const file of ['console', 'tools', 'package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json']) {
    cpSync(join(project, file), join(directory, file), { recursive: true })
  }
  for (const entry of ['main.tsx', 'manual/documentation-search.ts']) writeFileSync(join(directory, 'console', entry), '')
  // The build also creates web pages from the documentation.
  for (const name of ['node_modules', 'docs', 'clients', 'bench']) symlinkSync(join(project, name), join(directory, name))
  const { folders } = JSON.parse(readFileSync(join(project, 'tools/build-inputs.json'), 'utf8'))
  const { files: exported } = JSON.parse(readFileSync(join(project, 'tsconfig.build.json'), 'utf8'))
  for (const folder of [...folders, 'plugins/features/schemas', 'plugins/extensions']) mkdirSync(join(directory, folder), { recursive: true })
  for (const entry of ['app/bin.ts', 'lib/kubernetes-client.ts', 'plugins/features/schemas/worker.ts', ...exported]) {
    writeFileSync(join(directory, entry), 'export {}\n')
  }
  const source = (name: string): string => join(directory, 'lib', `${name}.ts`)
  const hasOutput = (name: string) => readdirSync(join(directory, 'dist/chunks')).some((file) => file.startsWith(`${name}-`))
  const build = (): { status: number | null, isCompiled: boolean } => {
    const { status, stderr } = spawnSync(process.execPath, ['tools/build.js'], { cwd: directory, encoding: 'utf8' })
    return { status, isCompiled: /^Compiling Changewell\./.test(stderr) }
  }

  writeFileSync(source('a'), "void import('./b.ts')\n")
  writeFileSync(source('b'), 'export const b = 1\n')
  writeFileSync(join(directory, 'app/main.ts'), "void import('../lib/a.ts')\n")
  t.strictSame(build(), { status: 0, isCompiled: true })
  t.ok(hasOutput('b'))
  t.ok(existsSync(join(directory, 'dist/browser/index.html')))
  t.strictSame(build(), { status: 0, isCompiled: false })

  rmSync(source('b'))
  for (let attempt = 0; attempt < 2; attempt++) t.strictSame(build(), { status: 1, isCompiled: true }, 'an import is missing')
  writeFileSync(source('a'), 'export const a = 1\n')
  t.strictSame(build(), { status: 0, isCompiled: true })
  t.notOk(hasOutput('b'))
})
