import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { buildSync } from 'esbuild'
import { withoutJdk } from '../../clients/contract/java-classes.ts'
import type { Language } from '../../clients/contract/languages.ts'
import { buildOnce, bundleOptions } from './build.ts'
import { project } from './project.ts'
import { skipOutsideCi } from './requirements.ts'

/** The commit of the newest release. A cluster of this release must upgrade node by node. */
export const previousRelease = 'd57ea13b'

/** The oldest release that has client libraries and upgrades node by node. It supports only cluster version 1. */
export const firstRollingRelease = 'fb3517e7'

const hasHistory = spawnSync('git', ['cat-file', '-e', `${firstRollingRelease}^{commit}`], { cwd: project }).status === 0

/** The reason to skip tests of earlier releases, or false. With CI=true, these tests fail instead. */
export const withoutHistory = skipOutsideCi(!hasHistory && 'the Git history is missing (git fetch --unshallow)')

/** Returns the path of the `changewell` program in a built checkout, as npm would install it. */
export function programIn (checkout: string): string {
  return join(checkout, JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).bin.changewell)
}

/**
 * Returns the client libraries of a checkout, each with the contract adapter of this checkout.
 *
 * @param output an empty directory for the adapter of Node.js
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
    }).filter((path) => path.endsWith('.java'))
    const classes = buildOnce(sources.map((path) => relative(project, path)), (directory) => {
      execFileSync('javac', ['--release', '17', '-d', directory, ...sources], { stdio: 'pipe' })
    })
    return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classes, 'io.changewell.client.contract.Adapter']
  }
  return [{ name: 'Node', command: node, missing: false }, { name: 'Java', command: java, missing: withoutJdk }]
}
