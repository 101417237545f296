import { appendFile, copyFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import { goLibraries } from '../../../test/prepare/go.ts'
import { buildGo } from '../../../test/support/go.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'

/** Builds a program that uses the Go client and `goLibraries`, and returns its path. */
export async function buildProgram (t: Test, code: string): Promise<string> {
  const folder = tempDir(t)
  for (const name of ['go.mod', 'go.sum']) await copyFile(goLibraries.path(name), join(folder, name))
  await appendFile(join(folder, 'go.mod'), `
    require changewell v0.0.0
    replace changewell => ${JSON.stringify(join(project, 'clients/go'))}\n`)
  await writeFile(join(folder, 'main.go'), code)
  await buildGo(folder, ['-mod=mod', '.'], { GOMODCACHE: goLibraries.path('modules'), GOPROXY: 'off' })
  return join(folder, 'program')
}
