import { ExplainedError } from '../../lib/explained-error.ts'
import { authorities, CertificateStore, type AuthorityName, type LeafRequest } from './certificate-store.ts'

/**
 * A certificate is renewed if it expires within this number of days. For a CA, the program prints a warning instead.
 */
const renewDays = 60

const names = ['localhost', '127.0.0.1', '::1']

const leaves: LeafRequest[] = [
  { file: 'server', authority: 'ca', commonName: 'localhost', names, usages: ['serverAuth'], days: 365 },
  { file: 'peer', authority: 'cluster-ca', commonName: 'localhost', names, usages: ['serverAuth', 'clientAuth'], days: 365 },
  { file: 'admin', authority: 'ca', commonName: 'admin', names: [], usages: ['clientAuth'], days: 365 },
]

export interface ClusterCertificates {
  store: CertificateStore
  /** One warning for each CA that expires soon. */
  warnings: string[]
}

/**
 * Creates or renews the certificates of a local cluster: for client connections, peer connections and an admin client.
 * Existing CAs are kept because clients trust them.
 *
 * @throws {ExplainedError} when a CA has expired
 */
export async function clusterCertificates (directory: string): Promise<ClusterCertificates> {
  const store = new CertificateStore(directory)
  const files = Object.keys(authorities) as AuthorityName[]
  const held = await Promise.all(files.flatMap((file) => [store.has(`${file}.pem`), store.has(`${file}.key`)]))
  if (held.includes(false)) await store.init({ isForced: true })
  const warnings: string[] = []
  for (const file of files) {
    const days = await store.daysLeft(file, file)
    if (days >= renewDays) continue
    const warning = `the CA ${store.path(`${file}.pem`)} ${days < 0 ? 'has expired or is damaged' : `expires in ${Math.floor(days)} days`}. ` +
      `Delete ${directory} and start again to create new certificates. Clients must then trust the new ca.pem.`
    if (days < 0) throw new ExplainedError(warning)
    warnings.push(warning)
  }
  for (const leaf of leaves) {
    if (await store.daysLeft(leaf.file, leaf.authority) < renewDays) await store.make(leaf, true)
  }
  return { store, warnings }
}
