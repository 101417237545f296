import { constants, type X509Certificate } from 'node:crypto'
import {
  createSecureContext, type SecureContext, type SecureContextOptions, type SecureVersion, type Server,
} from 'node:tls'
import { FileChanges } from '../../lib/disk/file-changes.ts'
import { loadBundle, type Bundle, type BundleFiles } from './bundle.ts'
import type { ReplicaQueue } from '../connections/replica-queue.ts'
import { scheduleHandshakes } from '../connections/schedule-handshakes.ts'
import { testHandshake } from './test-handshake.ts'

export type Use = 'clients' | 'peers'

export interface CredentialsOptions {
  use: Use
  files: BundleFiles
  minVersion: SecureVersion
}

export type LoadResult = { result: 'unchanged' | 'loaded' } | { result: 'refused', faults: string[] }

const handshakeTimeoutMs = 10_000

/** Every listener allows this many concurrent handshakes. */
const handshakesMin = 256

/** Time for which a session can be resumed after a full handshake. Resumed sessions skip certificate verification. */
const sessionTimeoutSeconds = 300

/**
 * For TLS 1.2, allows only ciphers with forward secrecy and authenticated encryption. All TLS 1.3 ciphers provide
 * forward secrecy and authenticated encryption.
 */
const ciphers = [
  'TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384', 'TLS_CHACHA20_POLY1305_SHA256',
  'ECDHE-ECDSA-AES128-GCM-SHA256', 'ECDHE-RSA-AES128-GCM-SHA256',
  'ECDHE-ECDSA-AES256-GCM-SHA384', 'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-CHACHA20-POLY1305', 'ECDHE-RSA-CHACHA20-POLY1305',
].join(':')

/**
 * The certificate, key and CA bundle of one listener. Reloads changed files, and keeps the last valid version. Servers
 * use new credentials for new handshakes. Existing connections stay open.
 */
export class Credentials {
  readonly use: Use
  readonly counts = { loaded: 0, refused: 0 }
  /** Number of failed handshakes. */
  failedHandshakes = 0
  /** Checks new credentials for conflicts with the credentials of the other listener. Returns faults. */
  checkBundle: (bundle: Bundle) => string[] = () => []
  readonly #files: BundleFiles
  readonly #minVersion: SecureVersion
  readonly #servers = new Set<Server>()
  readonly #listeners = new Set<() => void>()
  #bundle: Bundle | null = null
  #withoutTickets: SecureContext | null = null
  readonly #changes = new FileChanges()

  constructor ({ use, files, minVersion }: CredentialsOptions) {
    this.use = use
    this.#files = files
    this.#minVersion = minVersion
  }

  get bundle (): Bundle {
    if (this.#bundle === null) throw new Error('the certificates are not loaded yet')
    return this.#bundle
  }

  get paths (): string[] {
    const { cert, key, ca } = this.#files
    return [cert, key, ...ca === null ? [] : [ca]].map(({ path }) => path)
  }

  /** All loaded certificates with their kind. */
  get certificates (): { kind: 'certificate' | 'intermediate' | 'authority', certificate: X509Certificate }[] {
    const { chain: [own, ...intermediates], authorities } = this.bundle
    return [
      { kind: 'certificate', certificate: own! },
      ...intermediates.map((certificate) => ({ kind: 'intermediate' as const, certificate })),
      ...authorities.map((certificate) => ({ kind: 'authority' as const, certificate })),
    ]
  }

  /** Options for `createSecureContext`, used by servers and clients. */
  get contextOptions (): SecureContextOptions {
    return this.#optionsOf(this.bundle)
  }

  #optionsOf ({ cert, key, ca }: Bundle): SecureContextOptions {
    return {
      cert,
      key,
      // Without `ca`, Node.js trusts its default CAs. This has no effect, because a server without a CA bundle
      // requests no client certificates.
      ...(ca === null ? {} : { ca }),
      minVersion: this.#minVersion,
      ciphers,
      honorCipherOrder: true,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
      sessionTimeout: sessionTimeoutSeconds,
    }
  }

  /**
   * Updates the credentials of the server after each reload. Also limits the handshakes of the server, and counts the
   * failed ones. Returns a function that aborts the running ones.
   */
  attach (server: Server, handshakesMax = handshakesMin, replicas?: ReplicaQueue): () => void {
    this.#servers.add(server)
    server.once('close', () => this.#servers.delete(server))
    server.on('tlsClientError', () => { this.failedHandshakes++ })
    return scheduleHandshakes(server, {
      max: Math.max(handshakesMin, handshakesMax),
      timeoutMs: handshakeTimeoutMs,
      replicas,
      withoutTickets: () => this.#contextWithoutTickets(),
    })
  }

  /** OpenSSL decodes the certificate of the client again for each ticket, which is a third of a handshake. */
  #contextWithoutTickets (): SecureContext {
    if (this.#withoutTickets !== null) return this.#withoutTickets
    const options = this.contextOptions
    const secureOptions = options.secureOptions! | constants.SSL_OP_NO_TICKET
    this.#withoutTickets = createSecureContext({ ...options, secureOptions, sessionIdContext: this.use })
    return this.#withoutTickets
  }

  /** Calls the listener after each change of the credentials. */
  onChange (listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Loads the files, even if they did not change. */
  async load (): Promise<LoadResult> {
    await this.#changes.markLoaded(this.paths)
    const { bundle, faults } = await loadBundle(this.#files)
    if (bundle === null) return { result: 'refused', faults }
    const handshakeFaults = await testHandshake(this.#files, bundle, this.#optionsOf(bundle))
    const allFaults = [...this.checkBundle(bundle), ...handshakeFaults]
    if (allFaults.length > 0) return { result: 'refused', faults: allFaults }
    const previous = this.#bundle
    const isSame = previous?.cert === bundle.cert && previous.key === bundle.key && previous.ca === bundle.ca
    if (isSame) return { result: 'unchanged' }
    this.#bundle = bundle
    this.#withoutTickets = null
    for (const server of this.#servers) server.setSecureContext(this.contextOptions)
    for (const listener of this.#listeners) listener()
    return { result: 'loaded' }
  }

  async poll (): Promise<LoadResult> {
    return await this.#changes.poll(this.paths) ? this.load() : { result: 'unchanged' }
  }
}
