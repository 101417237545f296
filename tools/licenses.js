import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Returns the name, the version and the license of each package that has one of these files.
 *
 * @param {string[]} paths
 * @returns {string}
 */
export function licensesOf (paths) {
  const folders = new Set(paths.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []))
  return [...folders].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each))
    return `${name} ${version}\n\n${file === undefined ? license : readFileSync(join(folder, file), 'utf8')}`
  }).join('\n\n')
}
