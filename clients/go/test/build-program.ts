import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import { buildGo } from '../../../test/support/go.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'

/**
 * Builds a program that uses the Go client, and returns its path.
 *
 * @param dependency path and version of another module
 */
export async function buildProgram (t: Test, dependency: string, code: string): Promise<string> {
  const folder = tempDir(t)
  await writeFile(join(folder, 'go.mod'), `module program
    go 1.24
    require ${dependency}
    require changewell v0.0.0
    replace changewell => ${JSON.stringify(join(project, 'clients/go'))}\n`)
  await writeFile(join(folder, 'main.go'), code)
  await buildGo(folder, '-mod=mod', '.')
  return join(folder, 'program')
}
