import { readFileSync } from 'node:fs'

/**
 * Returns the text of a file with replacements. Fails the build if one of them no longer fits.
 *
 * @param {string} path
 * @param {Record<string, string>} replacements
 * @returns {string}
 */
export function editedSource (path, replacements) {
  let text = readFileSync(path, 'utf8')
  for (const [before, after] of Object.entries(replacements)) {
    if (!text.includes(before)) throw new Error(`${path} no longer contains "${before}". Update the build script.`)
    text = text.replace(before, after)
  }
  return text
}
