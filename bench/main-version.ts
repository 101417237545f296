import { readFileSync } from 'node:fs'

/** The major version of Node.js in the images. Figures from another one are not comparable. */
const mainVersion = parseInt(readFileSync(new URL('../.nvmrc', import.meta.url), 'utf8'))

export const isMainVersion: boolean = parseInt(process.versions.node) === mainVersion

export const otherVersionHint = `the figures need Node.js ${mainVersion}, not ${process.version}. See "Versions of Node.js" in CONTRIBUTING.md.`
