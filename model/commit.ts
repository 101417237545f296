/* The Git commit that a write comes from. Needs cluster version 4. See docs/start/undo.md. */

/** The commit as a request states it. */
export interface StatedCommit {
  id: string
  url?: string | undefined
}

/** The commit for which an issuer has started a CI job, according to the verified token of the job. */
export interface JobCommit {
  id: string
  ref: string
}

/** The commit as changes and proposals store it. */
export interface CommitFields {
  commit?: string
  /** Only the caller states the link, even if the issuer confirms the commit. */
  commitUrl?: string
  /** Set only if the token of the author names the same commit. */
  confirmedRef?: string
}

export const commitFields = ['commit', 'commitUrl', 'confirmedRef'] as const

/** A SHA-1 or a SHA-256. */
export const commitIdPattern = /^([0-9a-fA-F]{40}|[0-9a-fA-F]{64})$/

/** Visible ASCII without a backslash, which browsers read as a slash. The host is not preceded by credentials. */
export const commitUrlPattern = /^https?:\/\/[A-Za-z0-9._:[\]-]+([/?#][!-[\]-~]*)?$/

/** Each change stores a copy. With these limits, the copies of the largest import stay below `importBytesMax`. */
export const commitUrlCharactersMax = 500
export const refBytesMax = 255

export function isCommitUrl (url: string): boolean {
  return url.length <= commitUrlCharactersMax && commitUrlPattern.test(url) && URL.canParse(url)
}

/** @param job the commit in the token of the caller */
export function recordedCommit ({ id, url }: StatedCommit, job?: JobCommit): CommitFields {
  const commit = id.toLowerCase()
  return { commit, ...url !== undefined && { commitUrl: url }, ...job?.id === commit && { confirmedRef: job.ref } }
}

/** Returns only the fields of the commit. */
export function commitOf (source: CommitFields): CommitFields {
  return Object.fromEntries(commitFields.flatMap((name) => source[name] === undefined ? [] : [[name, source[name]]]))
}
