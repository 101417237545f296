/** A public key on the curve P-256, as a JSON Web Key (RFC 7518, section 6.2). */
export interface PublicKey {
  kty: 'EC'
  crv: 'P-256'
  x: string
  y: string
}

export interface PrivateKey extends PublicKey {
  d: string
}

/** The holder of a private key, for whom values are sealed. */
export interface Recipient {
  name: string
  publicKey: PublicKey
}

/** A recipient that an administrator has registered for a tenant and its descendants. */
export interface RecipientRecord extends Recipient {
  tenantId: number
  keyId: string
}

/** Each recipient adds about 350 bytes to each sealed value. */
export const tenantRecipientsMax = 16
export const recipientsMax = 10_000
