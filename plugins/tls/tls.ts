import type { FastifyBaseLogger } from 'fastify'
import type { TlsOptions } from 'node:tls'
import type { Bundle } from './bundle.ts'
import { altNamesOf, daysLeft, formatDate, subjectOf } from './certificates.ts'
import { Credentials, type LoadResult } from './credentials.ts'
import { expiresSoon } from './expiry.ts'
import { PeerTls } from './peer-tls.ts'
import { ReplicaQueue } from '../connections/replica-queue.ts'
import { tlsFilesOf, type TlsSettings } from './settings.ts'

/** Interval between checks for changed files. */
const pollMs = 1000

const dayMs = 86_400_000

/** The TLS settings or files are invalid. The message lists all faults. */
export class TlsConfigError extends Error {
  readonly code = 'TLS_FILES'
  readonly faults: readonly string[]

  constructor (faults: readonly string[]) {
    super(`invalid TLS configuration:\n${faults.map((fault) => `  ${fault}`).join('\n')}`)
    this.name = 'TlsConfigError'
    this.faults = faults
  }
}

/** The TLS credentials of a node, for the client port and the peer port. */
export class Tls {
  /** Null if TLS is disabled for clients. */
  readonly clients: Credentials | null
  /** Null if TLS is disabled for peers. */
  readonly peers: PeerTls | null
  /** The replicas that wait for a handshake on the client port. */
  readonly replicas = new ReplicaQueue()
  readonly #clientAuth: TlsSettings['clientAuth']
  readonly #all: Credentials[]
  readonly #log: FastifyBaseLogger
  readonly #timers: NodeJS.Timeout[] = []
  #reloading: Promise<void> = Promise.resolve()

  private constructor (all: Credentials[], settings: TlsSettings, log: FastifyBaseLogger) {
    const peers = all.find(({ use }) => use === 'peers')
    this.#all = all
    this.clients = all.find(({ use }) => use === 'clients') ?? null
    this.peers = peers === undefined ? null : new PeerTls(peers, settings.peerTlsIdentity)
    this.#clientAuth = settings.clientAuth
    this.#log = log
  }

  /**
   * Loads the certificate files, and starts to poll them for changes.
   *
   * @throws {TlsConfigError} with all faults of settings and files
   */
  static async open (settings: TlsSettings, log: FastifyBaseLogger): Promise<Tls> {
    const { api, peers, faults } = await tlsFilesOf(settings)
    const all: Credentials[] = []
    if (api !== null) all.push(new Credentials({ use: 'clients', files: api, minVersion: 'TLSv1.2' }))
    if (peers !== null) all.push(new Credentials({ use: 'peers', files: peers, minVersion: 'TLSv1.3' }))
    const results = await Promise.all(all.map((credentials) => credentials.load()))
    faults.push(...results.flatMap((result) => result.result === 'refused' ? result.faults : []))
    const [first, second] = all
    if (faults.length === 0 && first !== undefined && second !== undefined) {
      faults.push(...sharedCaFaults(first.bundle, second.bundle))
      first.checkBundle = (bundle) => sharedCaFaults(bundle, second.bundle)
      second.checkBundle = (bundle) => sharedCaFaults(first.bundle, bundle)
    }
    if (faults.length > 0) throw new TlsConfigError(faults)
    const tls = new Tls(all, settings, log)
    tls.#start(settings)
    return tls
  }

  /** The loaded credentials of clients and peers. */
  get credentials (): readonly Credentials[] {
    return this.#all
  }

  /** TLS options of the client port. Null for plain HTTP. */
  get listenerOptions (): TlsOptions | null {
    if (this.clients === null) return null
    return {
      ...this.clients.contextOptions,
      requestCert: this.#clientAuth !== 'none',
      // With optional client certificates, client-certificate.ts rejects an invalid certificate with an HTTP response.
      rejectUnauthorized: this.#clientAuth === 'required',
    }
  }

  /**
   * Returns a host name from the certificate if the certificate is not valid for the given IP address. Null if the
   * certificate is valid for the address or contains no host name, or if there is no certificate.
   *
   * @param host an IP address as in a URL, with brackets for IPv6
   */
  otherNameFor (host: string): string | null {
    const own = this.clients?.bundle.chain[0]
    if (own === undefined || own.checkIP(host.replace(/^\[|\]$/g, '')) !== undefined) return null
    const names = altNamesOf(own).flatMap((name) => /^DNS:([^*]+)$/.exec(name)?.[1] ?? [])
    return names[0] ?? null
  }

  /** Reloads all files, even if they did not change. */
  async reload (): Promise<void> {
    this.#reload((credentials) => credentials.load())
    await this.#reloading
  }

  async close (): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer)
    await this.#reloading
  }

  #start ({ peerHost, insecurePeers, clientAuth, httpPort }: TlsSettings): void {
    for (const { use, paths } of this.#all) {
      this.#log.info({ paths }, `TLS enabled for ${use}`)
    }
    if (insecurePeers) {
      this.#log.warn({ peerHost }, 'TLS disabled for peers, any host that reaches the peer port has full access')
    }
    if (clientAuth === 'required' && httpPort !== null) {
      this.#log.warn('client certificates are not required on the plain HTTP port')
    }
    this.#warnOfExpiry()
    if (this.#all.length === 0) return
    this.#timers.push(
      setInterval(() => this.#reload((credentials) => credentials.poll()), pollMs).unref(),
      setInterval(() => this.#warnOfExpiry(), dayMs).unref())
  }

  /** Runs reloads in sequence, so that an older version of a file cannot replace a newer one. */
  #reload (load: (credentials: Credentials) => Promise<LoadResult>): void {
    this.#reloading = this.#reloading.then(async () => {
      for (const credentials of this.#all) this.#report(credentials, await load(credentials))
    })
  }

  #report ({ use, counts, paths }: Credentials, result: LoadResult): void {
    if (result.result === 'loaded') {
      counts.loaded++
      this.#log.info({ paths }, `reloaded certificates for ${use}`)
      this.#warnOfExpiry()
    } else if (result.result === 'refused') {
      counts.refused++
      this.#log.error({ paths, faults: result.faults }, `failed to reload certificates for ${use}, keeping the previous ones`)
    }
  }

  #warnOfExpiry (): void {
    for (const { use, certificates } of this.#all) {
      for (const { kind, certificate } of certificates) {
        if (!expiresSoon(certificate)) continue
        const days = daysLeft(certificate)
        const subject = subjectOf(certificate)
        const expires = formatDate(certificate.validTo)
        this.#log.warn({ use, kind, subject, days, expires }, days < 0 ? 'certificate has expired' : 'certificate expires soon')
      }
    }
  }
}

/** A CA for client certificates must not be able to sign peer certificates. */
function sharedCaFaults (a: Bundle, b: Bundle): string[] {
  // Compares keys, because a renewed CA has a new certificate with the same key.
  const keys = a.authorities.map(({ publicKey }) => publicKey)
  if (!b.authorities.some(({ publicKey }) => keys.some((key) => key.equals(publicKey)))) return []
  return ['CHANGEWELL_CLIENT_CA and CHANGEWELL_PEER_TLS_CA contain the same CA, so every client could join the cluster as a node; ' +
    'use a separate CA for the cluster.']
}
