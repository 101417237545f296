import { escapeLineSeparators } from '../../../model/json/raw-json.ts'
import type { Problem, ProblemCode, Problems } from '../../../model/problem.ts'

/** The HTTP response for one error code. */
export interface ErrorDefinition<Code extends ProblemCode> {
  status: number
  /** Identical for every problem with this code. */
  title: string
  /** States what happened and how to fix it. */
  detail: (params: Problems[Code]) => string
  /** Additional response headers. */
  headers?: (params: Problems[Code], requestUrl: string) => Record<string, string>
  /** Example parameters for the reference page. */
  example: Problems[Code]
}

/** TypeScript reports an error if a problem code has no definition. */
export type ErrorTable = { readonly [Code in ProblemCode]: ErrorDefinition<Code> }

/** Returns the definition of a code that is not known at compile time. */
export function definitionOf (errors: ErrorTable, code: ProblemCode): ErrorDefinition<ProblemCode> {
  return errors[code] as unknown as ErrorDefinition<ProblemCode>
}

export const problemMediaType = 'application/problem+json'

/** Prefix of the problem type: a link to the documentation of the code. */
export const problemTypePrefix = '/documentation/errors#'

export interface RenderedProblem {
  status: number
  headers: Record<string, string>
  /** JSON on one line */
  body: string
}

/**
 * Renders a problem document (RFC 9457): the standard members, then `code` and the parameters as extension members.
 *
 * @param instance the request id, if there is one
 * @param requestUrl links in headers are relative to this URL
 */
export function renderProblem (
  errors: ErrorTable, problem: Problem, instance?: string, requestUrl = '/'
): RenderedProblem {
  const { status, title, detail, headers } = definitionOf(errors, problem.code)
  const document = {
    type: problemTypePrefix + problem.code,
    title,
    status,
    detail: detail(problem.params),
    code: problem.code,
    instance,
    pointer: problem.pointer,
    ...problem.params,
  }
  return {
    // The error of a plugin has its status in the parameters.
    status: document.status,
    headers: { 'content-type': problemMediaType, 'cache-control': 'no-store', ...headers?.(problem.params, requestUrl) },
    // Streams and bulk writes send the document as one line.
    body: escapeLineSeparators(Buffer.from(JSON.stringify(document))).toString(),
  }
}
