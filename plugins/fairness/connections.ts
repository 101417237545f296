import type { Server, Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { reserveOf } from '../../model/fairness.ts'
import { Problem } from '../../model/problem.ts'
import { filesRemedy } from './capacity.ts'
import { FairLimit } from './fair-limit.ts'

/** Counts a connection for an owner. Returns false if the owner has no room. */
type Claim = (owner: string) => boolean

/** A property also passes the proxy that stands for the socket of an HTTP/2 request. */
const claimKey = Symbol('claim')
type Claimable = Socket & { [claimKey]?: Claim | null }

/** The owner of the connections that have sent no permitted request. No identity contains a line break. */
const unknown = '\n'

/**
 * Gives each caller a share of the connections. A connection counts for the caller of its first permitted request.
 * Until then, it must give its place to a newer connection if the server is full.
 *
 * @returns the function that applies a limit to a server
 */
export function limitConnections (app: FastifyInstance): (server: Server, limit: number) => void {
  const { connectionsMax, filesMax } = app.capacity
  const raise = filesMax === null ? 'raise CHANGEWELL_CONNECTIONS_MAX' : filesRemedy

  app.addHook('onRequest', (request, reply, next) => {
    const claim = (request.raw.socket as Claimable)[claimKey]
    // Probes and the sign-in must work for all callers.
    if (claim == null || request.routeOptions.config.role === 'open' || claim(request.owner)) return next()
    if (request.raw.httpVersionMajor === 1) reply.header('connection', 'close')
    const remedy = `Open fewer connections, use another node, or ${raise}.`
    next(new Problem('SHARE_EXCEEDED', { resource: 'connections', limit: connectionsMax, remedy }))
  })

  return (server, limit) => {
    const places = new FairLimit(limit)
    /** The oldest comes first. */
    const unclaimed = new Set<Socket>()
    const leaveUnclaimed = (socket: Socket): void => { if (unclaimed.delete(socket)) places.remove(unknown) }
    server.maxConnections = limit + reserveOf(limit)
    server.on('setSecureContext' in server ? 'secureConnection' : 'connection', (socket: Claimable) => {
      const oldest = places.hasRoom(unknown) ? undefined : unclaimed.values().next().value
      if (oldest !== undefined) leaveUnclaimed(oldest.destroy())
      let holder: string | null = null
      unclaimed.add(socket)
      places.add(unknown)
      socket[claimKey] = (owner) => {
        // A closed connection would never return its place.
        if (!unclaimed.has(socket)) return true
        places.remove(unknown)
        holder = places.hasRoom(owner) ? owner : null
        places.add(holder ?? unknown)
        if (holder === null) return false
        unclaimed.delete(socket)
        socket[claimKey] = null
        return true
      }
      socket.once('close', () => holder === null ? leaveUnclaimed(socket) : places.remove(holder))
    })
  }
}
