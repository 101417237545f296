import { STATUS_CODES } from 'node:http'
import type { FastifyReply } from 'fastify'
import { Problem } from '../../../model/problem.ts'

declare module 'http' {
  interface IncomingMessage {
    /** The plugin of a user whose hook is running, or has failed. */
    runningPlugin?: string | undefined
  }
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The plugin of a user that has added the route. */
    plugin?: string
  }
}

interface Thrown {
  statusCode?: number
  status?: number
  message?: unknown
  headers?: Record<string, string>
  code?: unknown
}

/**
 * Converts the error of a user's plugin. As in Fastify, the response gets the status and the headers of the error.
 * Returns null for problems, for Fastify's errors about the request, and for requests that no plugin was handling.
 */
export function pluginProblem (error: unknown, reply: FastifyReply): Problem | null {
  const { raw, routeOptions, id } = reply.request
  const plugin = raw.runningPlugin ?? routeOptions.config?.plugin
  if (plugin === undefined || error instanceof Problem) return null
  const thrown = (error ?? {}) as Thrown
  if (/^FST_ERR_(CTP_|VALIDATION)/.test(String(thrown.code))) return null
  const status = [thrown.statusCode, thrown.status, reply.statusCode].find(isErrorStatus) ?? 500
  if (thrown.headers) reply.headers(thrown.headers)
  // The message of an unexpected error can contain secrets.
  const reason = status === 500
    ? `an unexpected error occurred. The log output of the node contains the details for request ${id}`
    : String(thrown.message ?? STATUS_CODES[status])
  return new Problem('PLUGIN_ERROR', { plugin, status, reason }, { cause: error })
}

function isErrorStatus (status: number | undefined): boolean {
  return Number.isInteger(status) && status! >= 400 && status! <= 599
}
