import { commitUrlPattern, type CommitFields } from '../model/commit.ts'

export function commitName (id: string): string {
  return `commit ${id.slice(0, 10)}`
}

/** Returns a text such as `commit 9fceb02d0a confirmed by CI on branch main`, or undefined without a commit. */
export function commitText ({ commit, confirmedRef }: CommitFields): string | undefined {
  if (commit === undefined) return undefined
  const evidence = confirmedRef === undefined ? 'not verified by CI' : `confirmed by CI ${refText(confirmedRef)}`
  return `${commitName(commit)} ${evidence}`
}

/** Says where a job has run. The ref of an open pull request ends in `merge`, which would mislead a reader. */
export function refText (ref: string): string {
  const [, pull] = /^refs\/pull\/(\d+)\//.exec(ref) ?? []
  if (pull !== undefined) return `in pull request ${pull}`
  const name = (path: string): string => path.replace(/^refs\/heads\//, 'branch ').replace(/^refs\/tags\//, 'tag ')
  const [, source] = /^merge-request:(.*)/.exec(ref) ?? []
  return source === undefined ? `on ${name(ref)}` : `in a merge request from ${name(source)}`
}

/** Returns true if CI confirms the commit on a branch or a tag, and not only in a pull request. */
export function isPushed ({ confirmedRef = '' }: CommitFields): boolean {
  return /^refs\/(heads|tags)\//.test(confirmedRef)
}

/** Returns the link to a commit. Checks it again, because a restored backup has not passed the checks of a write. */
export function commitLink ({ commitUrl }: CommitFields): string | undefined {
  return commitUrl !== undefined && commitUrlPattern.test(commitUrl) ? commitUrl : undefined
}

/** Appends the link to a text that describes the commit. */
export function withCommitLink<Text extends string | undefined> (text: Text, fields: CommitFields): Text | string {
  const link = commitLink(fields)
  return text === undefined || link === undefined ? text : `${text} ${link}`
}
