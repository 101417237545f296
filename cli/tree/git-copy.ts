import { spawnSync } from 'node:child_process'
import { basename, dirname } from 'node:path'

/** Returns the content that `git restore` would give a file, or null if Git or the file is missing. */
export function gitCopyOf (path: string): Buffer | null {
  return git(dirname(path), 'cat-file', '--filters', `:./${basename(path)}`)
}

/** Returns true if Git tracks at least one file in a folder. */
export function isTracked (folder: string): boolean {
  return (git(folder, 'ls-files', '-z')?.length ?? 0) > 0
}

function git (cwd: string, ...args: string[]): Buffer | null {
  const { status, stdout } = spawnSync('git', args, { cwd, maxBuffer: Infinity, stdio: ['ignore', 'pipe', 'ignore'] })
  return status === 0 ? stdout : null
}
