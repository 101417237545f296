import { createPrivateKey, X509Certificate } from 'node:crypto'
import { lstat, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { makeDirectory } from '../../lib/disk/directory.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Usage } from './extensions.ts'
import { issue, type Issued } from './issue.ts'

const dayMs = 86_400_000

/**
 * The validity of a certificate starts this long before its creation, so that machines with a slow clock accept it at
 * once.
 */
const skewMs = 300_000

/** Default validity of a CA. */
const authorityDays = 3650

/**
 * Common names of the CAs, by file name. Peers have their own CA, so that the CA for clients cannot sign peer
 * certificates.
 */
export const authorities = { ca: 'Changewell CA', 'cluster-ca': 'Changewell cluster CA' } as const

export type AuthorityName = keyof typeof authorities

export interface LeafRequest {
  /** File name without extension. */
  file: string
  authority: AuthorityName
  commonName: string
  names: readonly string[]
  usages: readonly Usage[]
  days: number
}

/** A directory of CAs, certificates (`name.pem`) and private keys (`name.key`). */
export class CertificateStore {
  readonly #directory: string

  constructor (directory: string) {
    this.#directory = directory
  }

  path (file: string): string {
    return join(this.#directory, file)
  }

  /** Returns true also for a link whose target is missing, such as a key on a disk that is not mounted. */
  async has (file: string): Promise<boolean> {
    return lstat(this.path(file)).then(() => true, ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ENOENT' || code === 'ENOTDIR') return false
      throw new ExplainedError(`cannot read ${this.path(file)} (${code}). Check its permissions.`)
    })
  }

  /**
   * Returns the number of days until a certificate expires. The result is negative if the certificate or its key is
   * missing, damaged, or not signed by the CA.
   *
   * @throws ExplainedError if a file exists but cannot be read
   */
  async daysLeft (file: string, authority: AuthorityName): Promise<number> {
    if (!await this.has(`${file}.pem`) || !await this.has(`${file}.key`)) return -1
    const [own, above] = await Promise.all([file, authority].map((name) => this.#read(name)))
    try {
      const certificate = new X509Certificate(own!.certificate)
      const signer = new X509Certificate(above!.certificate)
      const isValid = certificate.checkPrivateKey(createPrivateKey(own!.key)) &&
        certificate.checkIssued(signer) && certificate.verify(signer.publicKey)
      return isValid ? (Date.parse(certificate.validTo) - Date.now()) / dayMs : -1
    } catch {
      return -1
    }
  }

  /**
   * Creates both CAs.
   *
   * @throws {ExplainedError} when the files exist and `isForced` is false
   */
  async init ({ isForced = false, days = authorityDays } = {}): Promise<void> {
    for (const file of Object.keys(authorities)) await this.#assertFree(file, isForced, 'directory with --dir')
    for (const [file, commonName] of Object.entries(authorities)) {
      await this.#write(file, issue({ commonName, isAuthority: true, ...validity(days) }))
    }
  }

  /**
   * Creates a certificate and its key. Resolves to the expiry date.
   *
   * @throws {ExplainedError} when the CA is missing or unusable, or the files exist and `isForced` is false
   */
  async make ({ file, authority, commonName, names, usages, days }: LeafRequest, isForced = false): Promise<Date> {
    await this.#assertFree(file, isForced, 'name with --file')
    const issuer = await this.#read(authority)
    const times = within(issuer, this.path(`${authority}.pem`), validity(days))
    try {
      await this.#write(file, issue({ commonName, names, usages, ...times }, issuer))
    } catch (error) {
      if (!(error instanceof TypeError)) throw error
      throw new ExplainedError(`cannot sign with ${this.path(`${authority}.key`)}: ${error.message}.`)
    }
    return times.notAfter
  }

  async #read (file: string): Promise<Issued> {
    const [certificate, key] = await Promise.all(['pem', 'key'].map(async (extension) => {
      const path = this.path(`${file}.${extension}`)
      return readFile(path, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
        throw new ExplainedError(`cannot read ${path} (${code}). ` +
          (code === 'ENOENT' ? 'To create the CAs, run: changewell certs init' : 'Check its permissions.'))
      })
    }))
    return { certificate: certificate!, key: key! }
  }

  async #assertFree (file: string, isForced: boolean, alternative: string): Promise<void> {
    if (isForced) return
    for (const extension of ['pem', 'key']) {
      if (await this.has(`${file}.${extension}`)) {
        throw new ExplainedError(`${this.path(`${file}.${extension}`)} already exists. Set another ${alternative}, or overwrite the file with --force.`)
      }
    }
  }

  /** Replaces files atomically, because a node may read them at any time. */
  async #write (file: string, { certificate, key }: Issued): Promise<void> {
    try {
      await makeDirectory(this.#directory, 0o755)
      for (const [ending, text, mode] of [['key', key, 0o600], ['pem', certificate, 0o644]] as const) {
        const path = this.path(`${file}.${ending}`)
        await rm(`${path}.new`, { force: true })
        await writeFile(`${path}.new`, text, { mode, flag: 'wx' })
        await rename(`${path}.new`, path)
      }
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      throw new ExplainedError(`cannot write to the directory ${this.#directory} (${code}). Set another directory with --dir.`)
    }
  }
}

/** Returns true for a host name, wildcard or IP address that a certificate can contain. */
export function isHost (name: string): boolean {
  return isIP(name) !== 0 ||
    /^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*$/.test(name)
}

interface Validity {
  notBefore: Date
  notAfter: Date
}

/**
 * Limits the validity of a new certificate, so that the certificate does not expire later than its CA. Throws if the CA
 * has expired.
 */
function within ({ certificate }: Issued, path: string, { notBefore, notAfter }: Validity): Validity {
  const end = Date.parse(parsed(certificate, path).validTo)
  if (end <= Date.now()) {
    throw new ExplainedError(`the CA ${path} has expired. To create new CAs, run: changewell certs init --force`)
  }
  return { notBefore, notAfter: new Date(Math.min(end, notAfter.getTime())) }
}

function parsed (certificate: string, path: string): X509Certificate {
  try {
    return new X509Certificate(certificate)
  } catch {
    throw new ExplainedError(`${path} contains no valid certificate. To create new CAs, run: changewell certs init --force`)
  }
}

function validity (days: number): Validity {
  const now = Date.now()
  return { notBefore: new Date(now - skewMs), notAfter: new Date(now + days * dayMs) }
}
