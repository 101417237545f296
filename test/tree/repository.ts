import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { Test } from 'tap'
import { tempDir } from '../support/temp-dir.ts'
import { withFiles } from './folders.ts'

/** A real Git repository. Each commit is one minute newer than the one before. */
export class Repository {
  readonly path: string
  readonly #top: string
  #count = 0
  #seconds = 1_700_000_000

  constructor (t: Test) {
    this.#top = tempDir(t)
    this.path = join(this.#top, 'origin')
    this.git(this.#top, 'init', '-q', '-b', 'main', this.path)
  }

  git (folder: string, ...args: string[]): string {
    const date = `${this.#seconds} +0000`
    const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: '1', GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date }
    return execFileSync('git', ['-C', folder, '-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args], { env, encoding: 'utf8' }).trim()
  }

  /** Commits files, and returns a fresh clone. */
  commit (files: Record<string, string>, { isShallow = true, laterSeconds = 60 } = {}): string {
    this.#seconds += laterSeconds
    this.git(withFiles(this.path, files), 'add', '-A')
    this.git(this.path, 'commit', '-q', '--allow-empty', '-m', `Commit ${++this.#count}\n\nDetails`)
    const clone = join(this.#top, `clone-${this.#count}`)
    this.git(this.#top, 'clone', '-q', ...isShallow ? ['--depth', '1'] : [], `file://${this.path}`, clone)
    return clone
  }
}
