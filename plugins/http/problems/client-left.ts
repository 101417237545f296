import { Problem } from '../../../model/problem.ts'

/** Ends a request whose client has left. Only logs and metrics show this problem, and they must not blame the node. */
export function clientLeft (): Problem {
  return new Problem('BAD_REQUEST', { reason: 'the client has closed the connection' })
}
