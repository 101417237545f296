/* The field `mark` of an import. */
import { Type } from '../../lib/schema-type.ts'
import { markKinds, markLimits, markPartBytes } from '../../model/mark.ts'
import { tenantNameLimits } from '../http/limits.ts'

export const kind = Type.Enum([...markKinds], {
  description: 'The way of applying: `git` with `--git`, and `folder` without it.',
  examples: ['git'],
})

export const replacement = {
  ifVersion: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description: 'The version that the mark must have.' }),
  parts: Type.Array(Type.String({ maxLength: markPartBytes, pattern: '^[A-Za-z0-9+/=]*$', examples: ['H4sI'] }), {
    maxItems: markLimits.contentBytes / markPartBytes, description: 'The content in Base64. The node joins the parts, and accepts any content. `GET /tenants/{tenant}/left-out` compares a mark of the kind `git` with the data.',
  }),
}

export const markChange = Type.Object({
  tenant: Type.String({ description: 'Name of the tenant.', examples: ['acme'], limits: tenantNameLimits }),
  kind,
  ...replacement,
}, {
  additionalProperties: false,
  description: 'Replaces the mark of the tenant with this name in the same step, also if the request starts a rollout. ' +
    'A proposal replaces it when it is approved. A dry run ignores it. See `PUT /tenants/{tenant}/marks/{kind}`.',
})
