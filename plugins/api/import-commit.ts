/* The field `commit` of an import. */
import { Type } from '../../lib/schema-type.ts'
import {
  commitIdPattern, commitUrlCharactersMax, commitUrlPattern, isCommitUrl, type StatedCommit,
} from '../../model/commit.ts'
import { checkFault } from '../http/checks.ts'

const example = {
  id: '9fceb02d0ae598e95dc970b74767f19372d61af8', url: 'https://github.com/acme/config/commit/9fceb02d0ae598e95dc970b74767f19372d61af8',
}

export const statedCommit = Type.Optional(Type.Object({
  id: Type.String({
    description: 'The full id: 40 or 64 hex digits.', examples: [example.id], limits: () => ({ pattern: commitIdPattern.source }),
  }),
  url: Type.Optional(Type.String({
    description: 'The web page of the commit: an http or https URL without credentials.',
    examples: [example.url],
    limits: () => ({ maxLength: commitUrlCharactersMax, pattern: commitUrlPattern.source }),
  })),
}, {
  additionalProperties: false,
  description: 'The Git commit that the changes come from. Each change records it, and also `confirmedRef` if the JWT of the caller names the same commit. Requires cluster version 4.',
  examples: [example],
}))

/** @throws Problem INVALID_FIELD */
export function checkCommit ({ id, url }: StatedCommit): void {
  if (!commitIdPattern.test(id)) checkFault('must be 40 or 64 hex digits. Send the full id, as "git rev-parse HEAD" prints it', '/commit/id')
  if (url === undefined || isCommitUrl(url)) return
  if (commitUrlPattern.test(url) && !URL.canParse(url)) checkFault(`must be a URL such as ${example.url}`, '/commit/url')
  checkFault(`must be an http or https URL of at most ${commitUrlCharactersMax} visible ASCII characters, without credentials`, '/commit/url')
}
