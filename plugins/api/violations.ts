/* The fields that list the broken rules of schemas. The response to an undo has them too. */
import { Type } from '../../lib/schema-type.ts'
import { violationsMax } from '../../model/schema-violation.ts'

export const from = Type.String({ description: 'Name of the tenant that has the schema.' })

export const violations = Type.Array(Type.Object({
  tenant: Type.String({ description: 'Name of the tenant of the value.' }),
  collection: Type.String({ description: 'Name of the collection.' }),
  key: Type.String({ description: 'Name of the key.' }),
  pointer: Type.String({ description: 'JSON pointer to the invalid part of the value. Empty for the whole value.' }),
  rule: Type.String({ description: 'The keyword of the schema, `false` or `duplicateMember`.' }),
  message: Type.String({ description: 'The requirement of the rule.' }),
  value: Type.Optional(Type.Any({ description: 'The invalid part. Absent if `excerpt` is set.' })),
  excerpt: Type.Optional(Type.String({ description: 'The start of the JSON text of a part that is long, or that has a number that a double cannot hold. For the rule `x-sealed`, a description that reveals nothing of the value.' })),
  pattern: Type.String({ description: 'Key pattern of the schema.' }),
  from,
}), { maxItems: violationsMax, description: 'The broken rules. The error `SCHEMA_VIOLATED` has the same list.' })

export const truncated = Type.Optional(Type.Boolean({ description: 'True if `violations` may be incomplete.' }))
