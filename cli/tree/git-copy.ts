/* Asks Git what it could bring back. A failure of Git is an error, because an export protects less without Git. */
import { basename, dirname } from 'node:path'
import { gitFailure, isInWorkTree, runGit } from './git.ts'

const failure = 'Git must show which files are committed, but it fails.'

/**
 * Returns the content that `git restore` would give a file, or null if Git does not have the file.
 *
 * @throws ExplainedError
 */
export function gitCopyOf (path: string): Buffer | null {
  const [folder, name] = [dirname(path), basename(path)]
  if (!isInWorkTree(folder)) return null
  const result = runGit(folder, 'cat-file', '--filters', `:./${name}`)
  if (result.status === 0) return result.stdout
  // A file with a merge conflict has only other stages than 0.
  if (/^\d+ \w+ 0\t/.test(indexEntries(folder, name))) throw gitFailure(failure, folder, result)
  return null
}

/**
 * Returns true if Git tracks at least one file in a folder.
 *
 * @throws ExplainedError
 */
export function isTracked (folder: string): boolean {
  return isInWorkTree(folder) && indexEntries(folder, '.') !== ''
}

function indexEntries (folder: string, name: string): string {
  const result = runGit(folder, '--literal-pathspecs', 'ls-files', '--stage', '--', name)
  if (result.status !== 0) throw gitFailure(failure, folder, result)
  return result.stdout.toString()
}
