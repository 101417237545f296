/* Asks Git which commit a folder has. Works in a shallow clone. */
import { realpathSync } from 'node:fs'
import { join, sep } from 'node:path'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { isCommitUrl } from '../../../model/commit.ts'
import { validateMessage } from '../../../model/names.ts'
import { gitFailure, runGit } from './git.ts'
import type { Folder } from '../folder/read-folder.ts'

export interface Checkout {
  path: string
  id: string
  /** The committer date, in seconds since 1970. */
  seconds: number
  /** The nearest ones that the clone knows. */
  ancestors: string[]
  /** The host and the path of the remote `origin`, or its local path. Empty without a remote. */
  repository: string
  url: string | undefined
  /** Undefined if it cannot be the message of a change. */
  subject: string | undefined
}

export const ancestorsMax = 200

/** @throws ExplainedError if the folder is not in a repository with a commit */
export function readCheckout (path: string): Checkout {
  const [id, ...listed] = output(path, 'rev-list', `--max-count=${ancestorsMax}`, 'HEAD', '--').trim().split('\n')
  // The object also names the parents that a shallow clone lacks.
  const [head, message = ''] = output(path, 'cat-file', 'commit', id!).split('\n\n')
  const parents = [...head!.matchAll(/^parent (\w+)$/gm)].map(([, parent]) => parent!)
  const seconds = Number(/^committer .* (\d+) \S+$/m.exec(head!)?.[1] ?? 0)
  const subject = [...message.split('\n')[0]!.replace(/[\s\p{Cc}]+/gu, ' ').trim()].slice(0, 250).join('')
  const origin = output(path, 'config', '--default=', '--get', 'remote.origin.url').trim()
  const page = pageOf(origin)
  const url = page && `${page.href}/commit/${id}`
  return {
    path,
    id: id!,
    seconds,
    ancestors: [...new Set([...parents, ...listed])],
    repository: page ? `${page.hostname}${page.pathname}`.toLowerCase() : origin,
    url: url && isCommitUrl(url) ? url : undefined,
    subject: validateMessage(subject) === null ? subject : undefined,
  }
}

/** Returns the probable web page of a remote, without its credentials. */
function pageOf (remote: string): URL | null {
  const text = remote.includes('://') ? remote : remote.replace(/^([^/:]+):\/?/, 'ssh://$1/')
  if (!URL.canParse(text)) return null
  const { protocol, host, hostname, pathname, origin } = new URL(text)
  const page = `${protocol.startsWith('http') ? origin : `https://${hostname}`}${pathname.replace(/(\.git)?\/*$/, '')}`
  return host !== '' && URL.canParse(page) ? new URL(page) : null
}

/** Returns false also if the clone lacks one of the commits. */
export function isAncestor ({ path }: Checkout, earlier: string, later: string): boolean {
  const result = runGit(path, 'merge-base', '--is-ancestor', earlier, later)
  if (result.status === 0 || result.status === 1) return result.status === 0
  if ([earlier, later].some((id) => runGit(path, 'cat-file', '-e', id).status !== 0)) return false
  throw gitFailure('Git cannot compare two commits. Nothing was written.', path, result)
}

/** Returns true if the clone has the whole history of its commit. */
export function hasHistory ({ path }: Checkout): boolean {
  return output(path, 'rev-parse', '--is-shallow-repository').trim() === 'false'
}

/** Returns a sentence about the files in which a folder differs from its commit, or null. */
export function uncommittedDoubt ({ path, ignored, sources }: Folder): string | null {
  const list = (...args: string[]): string[] => output(path, ...args).split('\0').slice(0, -1)
  const changed = list('diff', '--name-only', '--no-renames', '--relative', '--ignore-submodules=untracked', '-z', 'HEAD', '--', '.')
  // ? is not tracked, and S is left out of a sparse checkout.
  const others = list('ls-files', '-t', '--cached', '--others', '-z').filter((line) => /^[?S] /.test(line)).map((line) => line.slice(2))
  const unread = new Set(ignored)
  const files = [...changed, ...others].filter((name) => !/(^|\/)\./.test(name))
    .map((name) => join(path, name)).filter((file) => !unread.has(file))
  const top = realpathSync(path)
  const read = [...sources.values()].flatMap(({ files, settings }) => [...files.values(), settings ?? []].flat())
  const isOutside = (file: string): boolean => !(file + sep).startsWith(top + sep)
  const targets = new Set(read.map((file) => realpathSync(file.path)).filter(isOutside))
  for (const target of targets) {
    const { status, stdout } = runGit(path, '--literal-pathspecs', 'status', '--porcelain', '--ignored', '--', target)
    if (status !== 0 || stdout.length > 0) files.push(target)
  }
  return files.length === 0 ? null : escapeLine(`the folder differs from its commit in ${shortList(files)}`)
}

function output (path: string, ...args: string[]): string {
  const result = runGit(path, ...args)
  if (result.status === 0) return result.stdout.toString()
  throw gitFailure('--git needs a folder in a Git repository with a commit. Nothing was written.', path, result)
}
