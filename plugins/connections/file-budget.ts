import { readdirSync, readFileSync } from 'node:fs'

/** The number of sockets that each kind of listener may keep open (docs/decisions/0208). */
export interface FileBudget {
  /** The limit of the process for open files. Infinity if it is unknown. */
  limit: number
  /** For all ports of the API together. */
  clients: number
  health: number
  /** Without the connections of Raft and downloads of snapshots. */
  peers: number
}

/** A node with a tiny limit must still serve its operator. */
const clientsMin = 32

/**
 * Divides the descriptors of a process. The remainder is for new files and outgoing connections.
 *
 * @param used the descriptors that are open at the start, which include all files of the storage
 */
export function divideFiles (limit: number, used: number): FileBudget {
  const part = (divisor: number, min: number): number => Math.max(min, Math.floor(limit / divisor))
  const clients = Math.max(clientsMin, limit - used - part(4, 400))
  return { limit, clients, health: part(64, 16), peers: part(32, 64) }
}

/** Node.js has raised the soft limit to the hard one. Only Linux shows it in a file. */
export function readFileBudget (): FileBudget {
  const unlimited = { limit: Infinity, clients: Infinity, health: Infinity, peers: Infinity }
  try {
    const [, limit] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    if (limit === undefined) return unlimited
    return divideFiles(Number(limit), readdirSync('/proc/self/fd').length)
  } catch {
    return unlimited
  }
}
