import type { Config } from './config.ts'
import { explainFileFailure } from './file-failure.ts'

/** Errors whose message already explains the cause and the fix. */
const selfExplaining = new Set([
  'DATA_DIR_LOCKED', 'DATA_DIR_UNUSABLE', 'NATIVE_MODULE', 'FORMAT_VERSION', 'UNKNOWN_COMMAND',
  'LOG_DAMAGED', 'LOG_FORMAT_NEWER', 'LOG_FAILED', 'LOG_FULL', 'LOG_NO_SEGMENT',
  'LOG_LOST', 'DATABASE_LOST', 'DATA_LOST', 'NODE_ID_DAMAGED', 'NODE_ID_LOST', 'JOINED_DAMAGED', 'RESTORE_INCOMPLETE',
  'RECOVERY_INTERRUPTED', 'NOT_RECOVERABLE', 'AUTH_FILES', 'TLS_FILES', 'POD_ISSUER',
  'QUEUE_DAMAGED', 'PLUGIN',
  'DISCOVERY_SETTINGS', 'DISCOVERY_UNAVAILABLE', 'DISCOVERY_REFUSED',
])

interface PeersMark {
  isPeers: boolean
}

type Failure = NodeJS.ErrnoException & Partial<PeersMark> & { port?: number }

/**
 * Marks an error as a failure of the peer listener and throws it again. The error alone does not always show which
 * listener failed.
 */
export function ofPeers (error: object): never {
  const mark: PeersMark = { isPeers: true }
  throw Object.assign(error, mark)
}

/** Explains in one line why a node failed to start and how to fix it. Returns null for unexpected errors. */
export function explainStartFailure (error: unknown, config: Config): string | null {
  const { code = '', syscall, message, port, isPeers = false } = error as Failure
  if (selfExplaining.has(code)) return message
  const { host, setting, ...listener } = listenerAt(isPeers, port, config)
  const address = `${host}:${listener.port}`
  switch (code) {
    case 'STORAGE_READ':
      return `the database is damaged or unreadable (${message}). Check the disk. Replace the node, restore a backup, or save ` +
        'the readable data with `changewell recover --salvage`.'
    case 'EADDRINUSE':
      return `address ${address} is already in use. Stop the other process or set ${setting} to another port.`
    case 'EAFNOSUPPORT':
      return `cannot listen on ${host}, because this machine has no IPv6. Set ${setting.replace('PORT', 'HOST')} to an IPv4 address.`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `${host} is not an address of this machine. Set ${setting.replace('PORT', 'HOST')} to a local address, or to 0.0.0.0 for all interfaces.`
    default:
      return syscall === 'listen' && ['EACCES', 'EPERM'].includes(code)
        ? `no permission to listen on ${address}. Set ${setting} to a port above 1023.`
        : explainFileFailure(error as Failure, config.dataDir)
  }
}

/** Finds the listener that failed to open. */
function listenerAt (
  isPeers: boolean, port: number | undefined, config: Config
): { host: string, port: number | null, setting: string } {
  const { host, port: apiPort, peerHost, peerPort, httpHost, httpPort, healthPort } = config
  const all = [
    { host: peerHost, port: peerPort, setting: 'CHANGEWELL_PEER_PORT' },
    { host, port: apiPort, setting: 'CHANGEWELL_PORT' },
    { host: httpHost, port: httpPort, setting: 'CHANGEWELL_HTTP_PORT' },
    { host, port: healthPort, setting: 'CHANGEWELL_HEALTH_PORT' },
  ]
  if (isPeers) return all[0]!
  return all.slice(1).find((listener) => port !== undefined && listener.port === port) ?? all[1]!
}
