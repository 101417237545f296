import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { project } from './bundle.js'

/**
 * The newest result and log of each test file. Each version of Node.js and each seed has its own folder, because
 * success with one of them says nothing about a failure with another.
 */
export class Results {
  #folder

  constructor (seed) {
    const name = `node-${parseInt(process.versions.node)}${seed === undefined ? '' : `-seed-${seed}`}`
    this.#folder = join(project, '.cache/test-results', name)
  }

  /** The log of a failure has its own name, so it outlasts a repetition that passes. */
  logOf ({ file, isOk }) {
    return join(this.#folder, `${file}${isOk ? '' : '.failed'}.log`)
  }

  save ({ log, ...result }) {
    mkdirSync(dirname(this.logOf(result)), { recursive: true })
    writeFileSync(this.logOf(result), log)
    writeFileSync(join(this.#folder, `${result.file}.json`), JSON.stringify(result))
  }

  /** Returns the results of the files that still exist. */
  read () {
    const names = existsSync(this.#folder) ? readdirSync(this.#folder, { recursive: true }) : []
    return names.filter((name) => name.endsWith('.json'))
      .map((name) => JSON.parse(readFileSync(join(this.#folder, name), 'utf8')))
      .filter(({ file }) => existsSync(join(project, file)))
  }
}
