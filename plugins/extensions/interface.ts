/*
 * The types of `changewell/plugin`. Every later release keeps each name in this file, which
 * test/compatibility/interface.test.ts checks. The file imports nothing from the node.
 */
// Adds `summary`, `tags` and the other fields of OpenAPI to the schemas of routes.
/// <reference types="@fastify/swagger" preserve="true" />
import type { FastifyPluginAsync } from 'fastify'
import type { Registry } from 'prom-client'

declare module 'fastify' {
  interface FastifyInstance {
    readonly changewell: Changewell
  }
  interface FastifyRequest {
    readonly changewell: Caller
  }
  interface FastifyContextConfig {
    /**
     * The role that callers of the route need. The default for plugins is `admin`. `read` and
     * `write` apply to the tenant in the path parameter `:tenant`.
     */
    role?: 'open' | 'any' | 'read' | 'write' | 'admin' | 'metrics' | 'audit'
  }
}

/** An ordinary Fastify plugin. */
export type Plugin = FastifyPluginAsync

/** `request.changewell`: the caller of a request. */
export interface Caller {
  /** The author of its changes. Null for anonymous callers, and on routes with the role `open`. */
  readonly identity: string | null
  /**
   * Calls the HTTP API inside the node, with the rights of this identity. The shared hooks of
   * plugins do not run for such a call.
   *
   * @param path with the query; encode each name in it with `encodeURIComponent`
   * @param body sent as JSON, unless it is a `Buffer`
   * @returns the parsed JSON of the response, a string for `text/*`, or else a `Buffer`
   * @throws an error with the `code` and the `statusCode` of an error response
   */
  readonly call: <Body = unknown>(
    method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE',
    path: string,
    body?: unknown,
    headers?: Record<string, string>
  ) => Promise<Body>
}

/** `app.changewell`: the node, as one plugin sees it. */
export interface Changewell extends Caller {
  /** `plugin:NAME`. It has all roles, but obeys schemas, checks, protections and freezes. */
  readonly identity: string
  /** The variables of the node: those of the process, or the `env` of `startNode`. */
  readonly env: Readonly<Record<string, string | undefined>>
  /** `GET /metrics` serves the metrics in this registry. */
  readonly registry: Registry
  /**
   * Adds a check for all writes. It returns a reason to refuse a write, and otherwise nothing. A
   * write fails if its check throws, or takes more than two seconds.
   */
  readonly addWriteCheck: (
    name: string,
    check: (write: Write) => { reason: string } | void | Promise<{ reason: string } | void>
  ) => void
  /**
   * Yields the changes after the revision `since`, in order, as fast as the loop takes them. Waits
   * during an outage, and ends when the signal aborts or the node stops.
   *
   * @throws an error with the code `HISTORY_GONE` or `TENANT_NOT_FOUND`
   */
  readonly changes: (
    options: { since: number, tenant?: string, signal?: AbortSignal }
  ) => AsyncIterable<Change>
  /**
   * Starts the task each time this node becomes the leader, and aborts its signal when that ends.
   * A task that throws starts again after a delay.
   */
  readonly whileLeader: (task: (signal: AbortSignal) => Promise<void> | void) => void
}

/** An atomic write. `then` applies if all keys in `compare` have their revision, or else `else`. */
export interface Write {
  /** Absent for anonymous callers. */
  author?: string
  compare: Array<{ tenant: string, collection: string, key: string, revision: number }>
  then: Operation[]
  else: Operation[]
  /** True if the write is only tried. */
  dryRun?: boolean
  /** True if the cluster takes back a rollout. */
  automatic?: boolean
}

export interface Operation {
  /** `put`, `delete`, or a type such as `tenant-create`. Later releases can add types. */
  type: string
  /** The name of the tenant. A change can lack a tenant, a collection and a key. */
  tenant?: string
  collection?: string
  key?: string
  tags?: string[]
  message?: string
  data?: unknown
}

/** A change of the feed. It also has the other fields of `GET /changes`. */
export interface Change extends Operation {
  revision: number
  timestamp: string
  author?: string
}
