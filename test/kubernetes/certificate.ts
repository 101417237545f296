import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A self-signed certificate for 127.0.0.1 and ::1, as files and as PEM text. */
export interface Certificate {
  certPath: string
  keyPath: string
  cert: string
  key: string
}

export function makeCertificate (directory: string): Certificate {
  const [certPath, keyPath] = [join(directory, 'server.crt'), join(directory, 'server.key')]
  execFileSync('openssl', [
    'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2',
    '-subj', '/CN=127.0.0.1', '-addext', 'subjectAltName=IP:127.0.0.1,IP:::1', '-keyout', keyPath, '-out', certPath,
  ], { stdio: 'pipe' })
  return { certPath, keyPath, cert: readFileSync(certPath, 'utf8'), key: readFileSync(keyPath, 'utf8') }
}
