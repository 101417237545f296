import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { issue, type CertificateRequest, type Issued } from '../../cli/certificates/issue.ts'
import type { Config } from '../../app/config.ts'
import { tempDir } from './temp-dir.ts'

const dayMs = 86_400_000

/** Returns the time `count` days from now, or in the past if `count` is negative. */
export function days (count: number): Date {
  return new Date(Date.now() + count * dayMs)
}

export type CertificateOptions = Partial<CertificateRequest>

const yesterday = (): Date => days(-1)

/** Creates a CA certificate, which is self-signed if `issuer` is null. */
export function authority (commonName = 'Test CA', options: CertificateOptions = {}, issuer: Issued | null = null): Issued {
  return issue({ commonName, isAuthority: true, notBefore: yesterday(), notAfter: days(90), ...options }, issuer)
}

/** Issues a certificate for servers and clients on this machine. */
export function leaf (issuer: Issued | null, options: CertificateOptions = {}): Issued {
  return issue({
    commonName: 'node',
    names: ['localhost', '127.0.0.1'],
    usages: ['serverAuth', 'clientAuth'],
    notBefore: yesterday(),
    notAfter: days(60),
    ...options,
  }, issuer)
}

/** Writes certificates and keys to files in a temporary directory. */
export class PemFolder {
  readonly directory: string

  constructor (t: Test) {
    this.directory = tempDir(t)
  }

  write (name: string, text: string): string {
    const path = join(this.directory, name)
    writeFileSync(path, text, { mode: 0o600 })
    return path
  }

  /** Returns the settings for TLS between nodes. The node trusts peers with a certificate from these CAs. */
  peers (own: Issued, authorities: readonly Issued[], name = 'peer'): Pick<Config, 'peerTlsCert' | 'peerTlsKey' | 'peerTlsCa'> {
    return {
      peerTlsCert: this.write(`${name}.pem`, own.certificate),
      peerTlsKey: this.write(`${name}.key`, own.key),
      peerTlsCa: this.write(`${name}-ca.pem`, joined(authorities)),
    }
  }

  /** Returns the settings for HTTPS. */
  server (own: Issued): Pick<Config, 'tlsCert' | 'tlsKey'> {
    return { tlsCert: this.write('server.pem', own.certificate), tlsKey: this.write('server.key', own.key) }
  }

  /** Returns the settings for client certificates. */
  clients (authorities: readonly Issued[], clientAuth: 'optional' | 'required'): Pick<Config, 'clientCa' | 'clientAuth'> {
    return { clientCa: this.write('client-ca.pem', joined(authorities)), clientAuth }
  }
}

/** Joins several certificates to one PEM text. */
export function joined (issued: readonly Issued[]): string {
  return issued.map(({ certificate }) => certificate).join('')
}
