import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { tempDir } from '../../test/support/temp-dir.ts'

/** Writes a file in which the names lead to 127.0.0.1, and returns its path. */
export function hostsFile (t: Test, names: readonly string[]): string {
  const path = join(tempDir(t), 'hosts')
  writeFileSync(path, names.map((name) => `127.0.0.1 ${name}\n`).join(''))
  return path
}
