import type { Server } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { filesRemedy, readerFraction } from './capacity.ts'

/** Most nodes never reach a higher limit, so it causes no warning at the start. */
const lowFilesMax = 8192

/**
 * Reports to the operator and to refused readers that the limit for open files is too low.
 *
 * @returns the function that watches the connections of a port of the API
 */
export function reportFileShortage (app: FastifyInstance): (server: Server) => void {
  const { filesMax, connectionsMax } = app.capacity
  if (filesMax === null) return () => {}
  const reason = `${filesMax} open files allow only ${connectionsMax} connections; ${filesRemedy}`
  if (filesMax <= lowFilesMax) app.log.warn(reason)
  const readersMax = Math.floor(connectionsMax * readerFraction)
  let open = 0
  let wasReached = false

  app.addHook('onError', async (request, reply, error) => {
    if (!(error instanceof Problem) || error.code !== 'TOO_MANY_READERS') return
    const { params } = error as Problem<'TOO_MANY_READERS'>
    if (params.limit !== readersMax) return
    Object.assign(params, { openFilesMax: filesMax })
    // Refused readers would otherwise keep the connections that are left for other requests.
    if (request.raw.httpVersionMajor === 1) reply.header('connection', 'close')
  })

  function onClose (): void {
    open--
  }

  return (server) => server.on('connection', (socket) => {
    socket.on('close', onClose)
    if (++open < readersMax || wasReached) return
    wasReached = true
    app.log.warn({ connections: open }, reason)
    app.readiness.registerWarning('open-files', () => open < readersMax ? null : reason)
  })
}
