import { once } from 'node:events'
import { connect as connectPlain, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

/** The address of a server on this machine. */
export interface Target {
  port: number
  /** CA certificate of the server (PEM). Absent for servers without TLS. */
  ca?: string
  /** Certificate and key for `sendRequest` (PEM). */
  client?: { cert: string, key: string }
}

/** The newest TLS session for each port. New connections resume this session, as in real clients. */
const sessions = new Map<number, Buffer>()

/** Opens a connection. Resolves when the connection can send data. */
export async function connect ({ port, ca }: Target): Promise<Socket> {
  if (ca === undefined) {
    const socket = connectPlain({ port, host: '127.0.0.1', noDelay: true })
    await once(socket, 'connect')
    return socket
  }
  const session = sessions.get(port)
  const socket = connectTls({ port, host: '127.0.0.1', ca, ...(session === undefined ? {} : { session }) })
  socket.setNoDelay(true)
  socket.on('session', (newest) => { sessions.set(port, newest) })
  await once(socket, 'secureConnect')
  return socket
}
