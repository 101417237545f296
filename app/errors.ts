import { accessErrors } from '../plugins/api/errors/access.ts'
import { admissionErrors } from '../plugins/api/errors/admission.ts'
import { clusterErrors } from '../plugins/api/errors/cluster.ts'
import { conflictErrors } from '../plugins/api/errors/conflict.ts'
import { historyErrors } from '../plugins/api/errors/history.ts'
import { nodeErrors } from '../plugins/api/errors/node.ts'
import { notFoundErrors } from '../plugins/api/errors/not-found.ts'
import { outcomeErrors } from '../plugins/api/errors/outcome.ts'
import { policyErrors } from '../plugins/api/errors/policy.ts'
import { preconditionErrors } from '../plugins/api/errors/precondition.ts'
import { requestErrors } from '../plugins/api/errors/request.ts'
import { consulErrors } from '../plugins/features/consul/errors.ts'
import { deliveryErrors } from '../plugins/features/delivery/errors.ts'
import { gitErrors } from '../plugins/features/git/errors.ts'
import { schemaErrors } from '../plugins/features/schemas/errors.ts'
import type { ErrorTable } from '../plugins/http/problems/render.ts'

const { SCHEMA_NOT_FOUND, SCHEMA_CHECKS_BUSY, ...schemaRefusals } = schemaErrors

/**
 * The HTTP response for each error code in model/problem.ts, in the order of the reference and of the OpenAPI document.
 * Each `detail` states what happened, then how to fix it.
 */
export const errors: ErrorTable = {
  ...requestErrors,
  ...accessErrors,
  ...notFoundErrors,
  SCHEMA_NOT_FOUND,
  ...historyErrors,
  ...conflictErrors,
  ...gitErrors,
  ...preconditionErrors,
  ...deliveryErrors,
  ...consulErrors,
  ...policyErrors,
  ...schemaRefusals,
  ...admissionErrors,
  SCHEMA_CHECKS_BUSY,
  ...outcomeErrors,
  ...clusterErrors,
  ...nodeErrors,
}
