import { commitIdPattern, refBytesMax, type JobCommit } from '../../../model/commit.ts'

/** In these pipelines of GitLab, the ref is the source branch. A fork can give it any name, such as `main`. */
const mergeRequestSources: readonly unknown[] = ['merge_request_event', 'external_pull_request_event']

/** Returns the commit in the claims of GitHub Actions or GitLab CI, or undefined if the claims lack it or its ref. */
export function jobCommitOf (claims: Record<string, unknown>): JobCommit | undefined {
  // In GitLab, only `ref_path` distinguishes a branch from a tag with the same name.
  const { sha, ref_path: path = claims.ref, pipeline_source: source } = claims
  if (typeof sha !== 'string' || !commitIdPattern.test(sha) || typeof path !== 'string') return undefined
  if (!/^[^\p{C}\p{Z}]+$/u.test(path)) return undefined
  // Git allows no colon in a ref, so no branch can have such a name.
  const ref = mergeRequestSources.includes(source) ? `merge-request:${path}` : path
  return Buffer.byteLength(ref) > refBytesMax ? undefined : { id: sha.toLowerCase(), ref }
}
