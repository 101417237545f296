import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { withoutJdk } from '../../clients/contract/java-classes.ts'
import type { Language } from '../../clients/contract/languages.ts'
import { bundleOptions } from './build.ts'
import { npmEnvironment, omitTestTools } from './npm.ts'
import { project } from './project.ts'
import { skipOutsideCi } from './requirements.ts'

/** The commit of the newest release. A cluster of this release must upgrade node by node. */
export const previousRelease = '0361dce1'

/** The oldest release that has client libraries and upgrades node by node. It supports only cluster version 1. */
export const firstRollingRelease = 'fb3517e7'

const hasHistory = spawnSync('git', ['cat-file', '-e', `${firstRollingRelease}^{commit}`], { cwd: project }).status === 0

/** The reason to skip tests of earlier releases, or false. With CI=true, these tests fail instead. */
export const withoutHistory = skipOutsideCi(!hasHistory && 'the Git history is missing (git fetch --unshallow)')

/** Builds a commit with its own dependencies and its own build script, once. Returns the directory. */
export function buildRelease (commit: string): string {
  const releases = join(project, '.cache/releases')
  const directory = join(releases, commit)
  if (existsSync(directory)) return directory
  mkdirSync(releases, { recursive: true })
  const cwd = mkdtempSync(`${directory}-`)
  try {
    execFileSync('git', ['archive', '--output', join(cwd, 'source.tar'), commit], { cwd: project })
    execFileSync('tar', ['-xf', 'source.tar'], { cwd })
    omitTestTools(cwd)
    for (const args of [['ci', '--prefer-offline'], ['run', 'build']]) {
      execFileSync('npm', args, { cwd, env: npmEnvironment, stdio: 'pipe' })
    }
    // Another test run may have built the commit in the meantime.
    if (!existsSync(directory)) renameSync(cwd, directory)
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
  return directory
}

/** Returns the path of the `changewell` program in a built checkout. */
export function programIn (checkout: string): string {
  return join(checkout, 'dist/app/main.js')
}

/**
 * Returns the client libraries of a checkout, each with the contract adapter of this checkout.
 *
 * @param output an empty directory for the compiled files
 */
export function clientsIn (checkout: string, output: string): Language[] {
  const node = (): string[] => {
    const outfile = join(output, 'adapter.mjs')
    buildSync({ ...bundleOptions, absWorkingDir: checkout, entryPoints: ['clients/node/contract/adapter.ts'], outfile })
    return [process.execPath, outfile]
  }
  const java = (): string[] => {
    const sources = ['main/java/io', 'test/java/io/changewell/client/contract'].flatMap((folder) => {
      const path = join(checkout, 'clients/java/src', folder)
      return readdirSync(path, { recursive: true, encoding: 'utf8' }).map((name) => join(path, name))
    })
    execFileSync('javac', ['-d', output, ...sources.filter((path) => path.endsWith('.java'))], { stdio: 'pipe' })
    return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', output, 'io.changewell.client.contract.Adapter']
  }
  return [{ name: 'Node', command: node, missing: false }, { name: 'Java', command: java, missing: withoutJdk }]
}
