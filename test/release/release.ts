import { execFile, execFileSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { version as current } from '../../app/version.ts'
import { python, withoutPythonTools } from '../../clients/python/test/tools.ts'
import { freshClone } from '../app/installation.ts'
import { mavenRepository, offline } from '../prepare/maven.ts'
import { javaOptions } from '../support/maven.ts'
import { npmEnvironment } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'

export const version = current.replace(/\d+$/, (patch) => String(Number(patch) + 1))
export const repository = 'https://git.example.com/changewell.git'
export const image = 'registry.example.com/changewell'

export const withoutReleaseTools = without('mvn', 'helm') || withoutPythonTools || mavenRepository.missing

/** Returns a clone of the project whose changelog describes the next version. */
export function cloneForRelease (t: Test): string {
  const clone = freshClone(t)
  const changelog = join(clone, 'CHANGELOG.md')
  writeFileSync(changelog, readFileSync(changelog, 'utf8').replace('\n## ', `\n## [${version}] - Unreleased\n$&`))
  execFileSync('git', ['add', changelog], { cwd: clone })
  // Only the script itself needs these packages. It builds in a copy without them.
  symlinkSync(join(project, 'node_modules'), join(clone, 'node_modules'))
  return clone
}

/**
 * Runs `npm run release`. Maven and pip use the prepared packages, and npm prefers its cache.
 *
 * @param mavenOptions for each build with Maven
 */
export async function release (t: Test, clone: string, out: string, mavenOptions = offline): Promise<void> {
  const bin = tempDir(t)
  const maven = execFileSync('which', ['mvn'], { encoding: 'utf8' }).trim()
  writeFileSync(join(bin, 'mvn'), `#!/bin/sh\nexec '${maven}' "$@" '${mavenOptions.join("' '")}'\n`, { mode: 0o700 })
  const env = {
    ...npmEnvironment,
    PATH: `${bin}:${dirname(python)}:${process.env.PATH}`,
    MAVEN_OPTS: javaOptions.join(' '),
    PIP_NO_INDEX: '1',
    // For pip, the value 0 switches the isolation off.
    PIP_NO_BUILD_ISOLATION: '0',
    npm_config_prefer_offline: 'true',
    npm_config_update_notifier: 'false',
  }
  const args = [version, '--repository', repository, '--image', image, '--out', out]
  await promisify(execFile)('npm', ['run', '--silent', 'release', '--', ...args], { cwd: clone, env })
}
