import type { X509Certificate } from 'node:crypto'
import { riskDays, type Risk } from '../../model/risk.ts'
import { daysLeft, formatDate, hasCompleteChain, isSignedByOneOf, subjectOf } from './certificates.ts'
import type { Credentials } from './credentials.ts'

const dayMs = 86_400_000

const nouns = { certificate: 'certificate', intermediate: 'intermediate CA', authority: 'CA' }

/** Tools renew a certificate before the last quarter of its validity, even if it lasts only an hour. */
export function expiresSoon ({ validFrom, validTo }: X509Certificate): boolean {
  const end = Date.parse(validTo)
  return end - Date.now() < Math.min(riskDays * dayMs, (end - Date.parse(validFrom)) / 4)
}

/** Returns the loaded certificates whose end will make handshakes fail. */
export function expiryRisks (credentials: Credentials): Risk[] {
  const { use, certificates, paths: [certPath, , caPath] } = credentials
  return certificates.flatMap(({ kind, certificate }) => {
    if (!expiresSoon(certificate) || (kind !== 'certificate' && isReplaced(certificate, credentials))) return []
    const verb = daysLeft(certificate) < 0 ? 'expired' : 'expires'
    const step = kind === 'authority'
      ? `Add a new CA to ${caPath}, renew the certificates of the old one, and then remove it.`
      : `Renew ${certPath}.`
    return {
      problem: `The ${nouns[kind]} ${subjectOf(certificate)} for ${use} ${verb} on ${formatDate(certificate.validTo)}.`,
      solution: `${step} The node reloads the file without a restart.`,
      date: new Date(certificate.validTo).toISOString(),
    }
  })
}

/** During and after a rotation, the files contain CAs that are no longer needed. */
function isReplaced (old: X509Certificate, { use, bundle: { chain, authorities } }: Credentials): boolean {
  const lasting = authorities.filter((each) => !expiresSoon(each))
  const trusted = lasting.filter((each) => hasCompleteChain(each, lasting))
  const intermediates = chain.slice(1).filter((each) => !expiresSoon(each))
  // Each peer checks its own chain, but the certificates of clients are unknown.
  if (use === 'peers') return isSignedByOneOf(trusted, chain[0]!, intermediates)
  const isRenewed = [...lasting, ...intermediates].some(({ publicKey }) => publicKey.equals(old.publicKey))
  const isRetired = authorities.includes(old) && daysLeft(old) < 0 && trusted.length > 0
  return isRenewed || isRetired
}
