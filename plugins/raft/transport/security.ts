import { connect as connectTcp, type Socket } from 'node:net'
import type { Server, TlsOptions } from 'node:tls'
import { splitAddress } from '../../../discovery/address.ts'
import { serialLookup } from '../../../discovery/names.ts'
import type { NodeId } from '../core/index.ts'

/** Opens a connection to a node. The caller can write to the socket immediately. If `id` is null, accepts any node. */
export type Connect = (host: string, port: number, id: NodeId | null) => Socket

/** The identity that a node claims. The certificate of the node must match this identity. */
export interface PeerClaim {
  id: NodeId
  /** The host on which the node listens, without a port; null if unknown. */
  host: string | null
}

/** Mutual authentication between peers. The listener and the outbound connections use the same object. */
export interface PeerSecurity {
  readonly listenerOptions: TlsOptions
  /** Keeps the certificates of the listener up to date. Returns a function that aborts its running handshakes. */
  attach: (server: Server) => () => void
  connect: Connect
  /** Returns why the certificate of a connected node does not match the claimed identity; null if it matches. */
  mismatch: (socket: Socket, claim: PeerClaim) => string | null
  /**
   * Returns null if peers would accept the certificate of this node. Otherwise, returns the reason why peers would
   * reject the certificate.
   */
  ownMismatch: (claim: PeerClaim) => string | null
}

/** Returns the function that opens connections to peers, with TLS if it is configured. */
export function connectOf (security: PeerSecurity | null): Connect {
  return security === null ? connectWithoutTls : (host, port, id) => security.connect(host, port, id)
}

export function connectWithoutTls (host: string, port: number): Socket {
  return connectTcp({ host, port, lookup: serialLookup })
}

/** Returns the host of an address, without brackets; null for a missing or invalid address. */
export function hostOf (address: string | null): string | null {
  try {
    return address === null ? null : splitAddress(address).host
  } catch {
    return null
  }
}
