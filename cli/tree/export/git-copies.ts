import { basename, dirname } from 'node:path'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { gitFailure, isInWorkTree, runGit } from '../git/git.ts'

const fact = 'Git cannot show which files are committed.'

/** Asks Git what it could bring back. If Git fails, the answers are those with which an export protects the most. */
export class GitCopies {
  /** The message of the first failure. */
  failure: string | null = null

  /** Returns the content that `git restore` would give a file, or null. */
  copyOf (path: string): Buffer | null {
    const [folder, name] = [dirname(path), basename(path)]
    return this.#unlessFailing(null, () => {
      if (!isInWorkTree(folder)) return null
      const result = runGit(folder, 'cat-file', '--filters', `:./${name}`)
      if (result.status === 0) return result.stdout
      // A file with a merge conflict has only other stages than 0.
      if (/^\d+ \w+ 0\t/.test(indexEntries(folder, name))) throw gitFailure(fact, folder, result)
      return null
    })
  }

  /** Returns true if Git can track at least one file in a folder. */
  isTracked (folder: string): boolean {
    return this.#unlessFailing(true, () => isInWorkTree(folder) && indexEntries(folder, '.') !== '')
  }

  #unlessFailing<Answer> (careful: Answer, ask: () => Answer): Answer {
    try {
      return ask()
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      this.failure ??= error.message
      return careful
    }
  }
}

function indexEntries (folder: string, name: string): string {
  const result = runGit(folder, '--literal-pathspecs', 'ls-files', '--stage', '--', name)
  if (result.status !== 0) throw gitFailure(fact, folder, result)
  return result.stdout.toString()
}
