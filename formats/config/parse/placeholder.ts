import { ExplainedError } from '../../../lib/explained-error.ts'

/** Sources: https://github.com/git-lfs/git-lfs/blob/main/docs/spec.md, https://git-annex.branchable.com/internals/pointer_file/ */
const placeholders: Array<[RegExp, string]> = [
  [/^version https:\/\/(git-lfs|hawser)\.github\.com\/spec\/v1\r?\n(.+\r?\n)*oid /, 'is a Git LFS pointer. To get its content, run: git lfs pull'],
  [/^\/annex\/objects\/\S+\s*$/, 'is a git-annex pointer. To get its content, run: git annex get'],
  [/^\0GITCRYPT\0/, 'is encrypted with git-crypt. To get its content, run: git-crypt unlock'],
]

/** Pointers are shorter than this. */
const startBytes = 1024

/**
 * Rejects a file that Git has checked out in place of the content. As a .properties file or a text, it would be valid.
 *
 * @throws ExplainedError
 */
export function assertNoPlaceholder (content: Uint8Array, name: string): void {
  const start = new TextDecoder().decode(content.subarray(0, startBytes))
  const found = placeholders.find(([pattern]) => pattern.test(start))
  if (found !== undefined) throw new ExplainedError(`${name} ${found[1]}`)
}
