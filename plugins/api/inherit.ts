import { Type } from '../../lib/schema-type.ts'

/** Definitions that all routes with the parameter `inherit` share. */

export const inheritQuery = {
  inherit: Type.Optional(Type.Boolean({
    description: 'Includes the values that the tenant inherits from the shared collections of its ancestors. A ring inherits everything that its parent sees. The nearest tenant wins.',
    examples: [true],
  })),
}

export const inheritHeader = {
  'Changewell-Inherit': Type.String({ description: 'Is `true` if the request has `inherit=true`.', examples: ['true'] }),
}

interface Reply {
  header: (name: 'changewell-inherit', value: string) => unknown
}

/** Returns true if the request has `inherit=true`, and confirms this in the response. */
export function confirmInherit (query: { inherit?: boolean }, reply: Reply): boolean {
  if (query.inherit === true) reply.header('changewell-inherit', 'true')
  return query.inherit === true
}
