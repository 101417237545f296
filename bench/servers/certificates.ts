import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)

/**
 * PEM files for servers on the loopback interface. Servers use `server` for client connections, and `peer` for mutual
 * TLS between cluster members.
 */
export interface Certificates {
  /** CA certificate of `server` (PEM). */
  ca: string
  /** Path of `ca`, which also issues the client certificate. */
  caFile: string
  /** Certificate and key of a client (PEM). */
  client: { cert: string, key: string }
  server: { cert: string, key: string }
  peer: { cert: string, key: string, ca: string }
}

/** Creates the certificates of all servers with `changewell certs` from the build. */
export async function makeCertificates (dist: string, folder: string): Promise<Certificates> {
  for (const what of [['init'], ['server'], ['peer'], ['client', 'client']]) {
    await run(process.execPath, [resolve(dist, 'app/main.js'), 'certs', ...what, '--dir', folder])
  }
  const pair = (name: string): { cert: string, key: string } => (
    { cert: resolve(folder, `${name}.pem`), key: resolve(folder, `${name}.key`) })
  return {
    ca: await readFile(join(folder, 'ca.pem'), 'utf8'),
    caFile: resolve(folder, 'ca.pem'),
    client: { cert: await readFile(pair('client').cert, 'utf8'), key: await readFile(pair('client').key, 'utf8') },
    server: pair('server'),
    peer: { ...pair('peer'), ca: resolve(folder, 'cluster-ca.pem') },
  }
}
