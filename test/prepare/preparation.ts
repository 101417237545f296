import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { npmEnvironment } from '../support/npm.ts'
import { project } from '../support/project.ts'
import { skipOutsideCi } from '../support/requirements.ts'

export interface Recipe {
  /** The initial files of the folder, by name. */
  files?: Record<string, string>
  /** Everything else that determines the result, such as versions. */
  inputs?: string[]
  /** Set if `npm run test:prepare` creates the folder without the argument `ecosystem`. */
  isForMainRun?: boolean
  /** Fills the folder. The result must still work after a move to another checkout. */
  install: (folder: string) => Promise<unknown>
}

/** A folder that `npm run test:prepare` fills, and that tests only read. Other files or inputs outdate it. */
export class Preparation {
  readonly name: string
  readonly folder: string
  readonly #recipe: Recipe
  /** This file is written last, so the next run repeats an interrupted installation. */
  readonly #marker: string

  constructor (name: string, recipe: Recipe) {
    this.name = name
    this.folder = join(project, '.cache/prepared', name)
    this.#recipe = recipe
    const digest = createHash('sha256').update(JSON.stringify([recipe.files, recipe.inputs])).digest('hex')
    this.#marker = this.path(`.complete-${digest.slice(0, 16)}`)
  }

  get isComplete (): boolean {
    return existsSync(this.#marker)
  }

  /** The `skip` option for a test that needs the folder. With CI=true, an incomplete folder is an error. */
  get missing (): string | false {
    const command = `npm run test:prepare${this.#recipe.isForMainRun ? '' : ' ecosystem'}`
    return skipOutsideCi(!this.isComplete && `requires ${this.name} (${command})`)
  }

  path (name: string): string {
    return join(this.folder, name)
  }

  async create (): Promise<void> {
    await rm(this.folder, { recursive: true, force: true })
    await mkdir(this.folder, { recursive: true })
    for (const [name, text] of Object.entries(this.#recipe.files ?? {})) await writeFile(this.path(name), text)
    await this.#recipe.install(this.folder)
    await writeFile(this.#marker, '')
  }
}

export async function shell (cwd: string, script: string, variables: NodeJS.ProcessEnv = {}): Promise<void> {
  const env = { ...npmEnvironment, npm_config_update_notifier: 'false', ...variables }
  await promisify(execFile)('sh', ['-ec', script], { cwd, env })
    .catch((error: Error & { stdout: string }) => { throw new Error(error.message + error.stdout) })
}
