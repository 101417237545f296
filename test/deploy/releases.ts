import { execFileSync, spawnSync } from 'node:child_process'
import type { Test } from 'tap'
import { project } from '../support/project.ts'
import { skipOutsideCi } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

/** Commits of the releases whose values files and kustomizations must keep working. */
export const releases = ['856cbe0', 'fb3517e7', '0361dce1', '9dd6d10d', 'b10df2c8', 'd57ea13b']

const hasHistory = releases.every((commit) => spawnSync('git', ['cat-file', '-e', commit], { cwd: project }).status === 0)

/** The reason why tests with earlier releases are skipped, or false. In CI, these tests fail instead. */
export const withoutReleases = skipOutsideCi(!hasHistory && 'requires the Git history')

/** Returns a directory with `deploy` and `test/kubernetes` of a commit. */
export function checkOut (t: Test, commit: string): string {
  const directory = tempDir(t)
  const input = execFileSync('git', ['archive', commit, 'deploy', 'test/kubernetes'], { cwd: project, maxBuffer: Infinity })
  execFileSync('tar', ['-x', '-C', directory], { input })
  return directory
}
