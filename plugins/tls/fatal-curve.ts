import { spawn } from 'node:child_process'
import type { X509Certificate } from 'node:crypto'
import { once } from 'node:events'

const commonCurves = ['prime256v1', 'secp384r1', 'secp521r1']

const probe = "new crypto.X509Certificate(Buffer.from(process.argv[1], 'base64')).toLegacyObject()"

/**
 * Some builds of Node.js 24 and 26 crash if a server has a curve without a NIST name in its chain, such as
 * brainpoolP256r1. Returns such a curve, or null. Other builds work with these curves, so another process tries them.
 */
export async function findFatalCurve (certificates: readonly X509Certificate[]): Promise<string | null> {
  for (const certificate of certificates) {
    const curve = curveOf(certificate)
    if (curve === undefined || commonCurves.includes(curve)) continue
    const child = spawn(process.execPath, ['-e', probe, certificate.raw.toString('base64')], { stdio: 'ignore', timeout: 10_000 })
    const [, signal] = await once(child, 'exit')
    if (signal === 'SIGSEGV') return curve
  }
  return null
}

function curveOf (certificate: X509Certificate): string | undefined {
  try {
    return certificate.publicKey.asymmetricKeyDetails?.namedCurve
  } catch {
    // OpenSSL does not know the type of the key.
    return undefined
  }
}
