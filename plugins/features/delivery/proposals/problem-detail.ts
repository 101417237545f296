import type { FastifyInstance } from 'fastify'
import type { Problem } from '../../../../model/problem.ts'

/** Returns the text that the API shows for a problem. */
export function detailOf (app: FastifyInstance, problem: Problem): string {
  return (JSON.parse(app.renderProblem(problem).body) as { detail: string }).detail
}
