import type { FastifyRequest } from 'fastify'
import { writePhases, type WriteTimes } from '../../model/write-phases.ts'

interface Reply {
  header: (name: 'server-timing', value: string) => unknown
}

/**
 * Returns a function that adds the header `Server-Timing` to the response (W3C Server Timing).
 * Returns undefined unless the client requests the header with `Changewell-Timing`. A request
 * header works for all writes with any URL and body.
 */
export function serverTiming (
  { headers }: FastifyRequest, reply: Reply
): ((times: Partial<WriteTimes>) => void) | undefined {
  // The schema of the route has converted the text to a boolean.
  if ((headers as Record<string, unknown>)['changewell-timing'] !== true) return undefined
  return (times) => {
    const measured = writePhases.filter((phase) => times[phase] !== undefined)
    const metrics = measured.map((phase) => `${phase};dur=${times[phase]}`)
    reply.header('server-timing', metrics.join(', '))
  }
}
