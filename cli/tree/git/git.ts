/* Runs Git for the repository of a folder, also in a hook, whose variables describe the repository of the hook. */
import { spawnSync } from 'node:child_process'
import { existsSync, lstatSync, realpathSync } from 'node:fs'
import { basename, delimiter, dirname, join, resolve, sep } from 'node:path'
import { environmentWith } from '../../../app/config.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'

export interface GitResult {
  status: number | null
  stdout: Buffer
  stderr: Buffer
}

type Environment = ReturnType<typeof environmentWith>

/** The part of `git rev-parse --local-env-vars` that locates a repository. */
const locations = [
  'GIT_DIR', 'GIT_WORK_TREE', 'GIT_IMPLICIT_WORK_TREE', 'GIT_COMMON_DIR', 'GIT_INDEX_FILE', 'GIT_PREFIX',
  'GIT_OBJECT_DIRECTORY', 'GIT_ALTERNATE_OBJECT_DIRECTORIES', 'GIT_SHALLOW_FILE', 'GIT_GRAFT_FILE',
]

/** @throws ExplainedError if Git cannot start */
export function runGit (folder: string, ...args: string[]): GitResult {
  const env = {
    ...workTreeEnvironment(folder) ?? environmentWith([]),
    GIT_OPTIONAL_LOCKS: '0',
    GIT_NO_LAZY_FETCH: '1',
    GIT_DISCOVERY_ACROSS_FILESYSTEM: '1',
  }
  const result = spawnSync('git', ['-C', folder, '-c', 'core.fileMode=false', ...args], { env, maxBuffer: Infinity })
  if (result.error === undefined) return result
  const { code } = result.error as NodeJS.ErrnoException
  throw new ExplainedError(`cannot start git (${code}) to read the repository of ${escapeLine(folder)}. Install Git.`)
}

/** Returns an error with a sentence about the failure, and the message of Git. */
export function gitFailure (fact: string, folder: string, { stderr }: GitResult): ExplainedError {
  const lines = stderr.toString().trim().split('\n').map(escapeLine)
  return new ExplainedError(`${fact} For ${escapeLine(folder)}, Git says:\n${lines.join('\n')}`)
}

/** Returns true also if Git is missing, or rejects the repository. */
export function isInWorkTree (folder: string): boolean {
  if (workTreeEnvironment(folder) !== null) return true
  if (environmentWith([]).GIT_DIR === undefined) return false
  return runGit(folder, 'rev-parse', '--is-inside-work-tree').stdout.toString().trim() === 'true'
}

/** Returns null unless the variables name a work tree that contains the folder, or a `.git` is in or above it. */
function workTreeEnvironment (folder: string): Environment | null {
  const env = environmentWith([])
  const path = realpathSync(folder)
  // Git starts in the folder, so it needs absolute paths.
  const gitDir = env.GIT_DIR && resolve(env.GIT_DIR)
  if (gitDir && existsSync(gitDir)) {
    const top = env.GIT_WORK_TREE ?? (basename(gitDir) === '.git' ? dirname(gitDir) : '')
    const isInside = existsSync(top) && (path + sep).startsWith(join(realpathSync(top), sep))
    if (isInside) return { ...env, GIT_DIR: gitDir, GIT_WORK_TREE: resolve(top) }
  }
  const ceilings = env.GIT_CEILING_DIRECTORIES?.split(delimiter).filter(Boolean).map((each) => resolve(each))
  if (!hasDotGit(path, ceilings ?? [])) return null
  return Object.fromEntries(Object.entries(env).filter(([name]) => !locations.includes(name)))
}

function hasDotGit (path: string, ceilings: string[]): boolean {
  if (lstatSync(join(path, '.git'), { throwIfNoEntry: false }) !== undefined) return true
  const parent = dirname(path)
  return parent !== path && !ceilings.includes(parent) && hasDotGit(parent, ceilings)
}
