import { existsSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { removeDirectory } from '../../cli/transfer/temp-directory.ts'

/** A RAM disk if the system has one, for tests that open a Raft log thousands of times. */
const memoryDir = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()

/**
 * Creates a temporary directory, and deletes it when the test ends. Teardown handlers that are added later run first.
 */
export function tempDir (t: Pick<Test, 'teardown'>, where: 'disk' | 'memory' = 'disk'): string {
  const path = mkdtempSync(join(where === 'memory' ? memoryDir : tmpdir(), 'changewell-test-'))
  // Child processes of a killed program can still create files.
  t.teardown(() => removeDirectory(path))
  return path
}
