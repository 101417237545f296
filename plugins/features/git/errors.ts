import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted } from '../../http/problems/words.ts'

export const gitErrors = {
  MARK_CHANGED: {
    status: 412,
    title: 'Mark changed',
    detail: ({ tenant }) => `Another folder was applied to ${quoted(tenant)} since the plan was made. Nothing was written. ` +
      'Apply the folder again.',
    example: { tenant: 'acme' },
  },
  MARK_LIMIT_REACHED: {
    status: 409,
    title: 'Too many marks',
    detail: ({ limit }) => `The marks of all tenants have reached ${limit} bytes, and the caller has used its share of the reserve. ` +
      'Nothing was written. Delete tenants that are no longer needed, or apply one folder to their parent.',
    example: { limit: 67108864 },
  },
} satisfies Partial<ErrorTable>
