/**
 * Validation of names. Each function returns null for a valid name, or the reason why it is invalid. A reason continues
 * a sentence that starts with the name of a field, as in "key must not be empty". Positions count UTF-16 units from 0.
 */

/** Limit for the whole path of a tenant. */
export const tenantBytesMax = 512
export const collectionBytesMax = 256
export const segmentsMax = 16
export const segmentBytesMax = 128

/** NFC normalization does not change a text if all its characters are below this code point. */
const firstCombining = 0x300

/** Validates a tenant path such as `acme/deployments`: 1 to 16 segments of at most 128 bytes, 512 bytes in total. */
export function validateTenantName (name: string): string | null {
  const fault = validateName(name, tenantBytesMax)
  if (fault !== null) return fault
  const segments = name.split('/')
  if (segments.length > segmentsMax) {
    return `must have at most ${segmentsMax} segments between slashes (it has ${segments.length})`
  }
  const longSegment = segments.find(segment => Buffer.byteLength(segment) > segmentBytesMax)
  if (longSegment !== undefined) {
    return `must have segments of at most ${segmentBytesMax} bytes (one has ${Buffer.byteLength(longSegment)})`
  }
  if (isDecimal(name)) return 'must not consist of digits only, because tenant ids have this form'
  return null
}

/**
 * Validates a reference to an existing tenant (by name or id) or collection. Checks only the length: any other invalid
 * reference matches no tenant or collection, so its lookup fails.
 */
export function validateReference (reference: string): string | null {
  return validateLength(reference, tenantBytesMax)
}

/**
 * Validates a collection name of at most 256 bytes. Slashes are allowed, as in `non-free/libs`, and have no meaning.
 */
export function validateCollectionName (name: string): string | null {
  return validateName(name, collectionBytesMax)
}

/** Validates a key: 1 to `bytesMax` bytes that fit in a URL path and on one line. */
export function validateKey (key: string, bytesMax: number): string | null {
  if (key === '.' || key === '..') return `must not be '${key}', because URL normalization removes it`
  return validateLength(key, bytesMax) ?? validateCharacters(key)
}

/** Validates a tag: 1 to `bytesMax` bytes without control characters. A NUL byte terminates tags in the index. */
export function validateTag (tag: string, bytesMax: number): string | null {
  return validateLength(tag, bytesMax) ?? validateCharacters(tag)
}

/** Limit for the message of a change. */
export const messageBytesMax = 1024

/** Validates the message of a change: one line of 1 to 1,024 bytes. */
export function validateMessage (message: string): string | null {
  return validateLength(message, messageBytesMax) ?? validateCharacters(message)
}

/** Checks the rules that apply to both tenant names and collection names. */
function validateName (name: string, bytesMax: number): string | null {
  const fault = validateLength(name, bytesMax) ?? validateCharacters(name) ?? validateNameCharacters(name)
  if (fault !== null) return fault
  if (name.startsWith('_')) return "must not start with '_', which is reserved"
  for (const segment of name.split('/')) {
    const reason = validateSegment(segment)
    if (reason !== null) return reason
  }
  return null
}

function validateSegment (segment: string): string | null {
  if (segment === '') return "must not start or end with '/' or contain '//'"
  if (segment === '.' || segment === '..') return `must not contain the segment '${segment}'`
  if (segment.trim() !== segment) return 'must not have whitespace at the start or end of a segment'
  return null
}

function validateLength (text: string, bytesMax: number): string | null {
  if (text === '') return 'must not be empty'
  // A UTF-16 unit takes at most three bytes in UTF-8.
  if (text.length * 3 <= bytesMax) return null
  const bytes = Buffer.byteLength(text)
  return bytes > bytesMax ? `must be at most ${bytesMax} bytes of UTF-8 (it is ${bytes})` : null
}

/**
 * Rejects characters that UTF-8 cannot encode, and control characters, which are separators in lines and in the index.
 */
function validateCharacters (text: string): string | null {
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    if (unit < 0x20 || (unit >= 0x7f && unit <= 0x9f)) {
      return `must not contain control characters (found ${codePointName(unit)} at position ${at})`
    }
    if (unit < 0xd800 || unit > 0xdfff) continue
    // Characters above U+FFFF are a pair of surrogates. A single surrogate cannot be encoded in UTF-8.
    if (text.codePointAt(at)! <= 0xffff) {
      return `must not contain unpaired surrogates (found ${codePointName(unit)} at position ${at})`
    }
    at++
  }
  return null
}

/**
 * Invisible characters and characters that change the text direction. Different names with such characters can look
 * alike (Unicode Technical Report 36, section 2). The joiners U+200C and U+200D are allowed because Persian and Hindi
 * need them, and U+FE0F because emoji need it.
 */
const invisible = /(?!\u200c|\u200d|\ufe0f)\p{Default_Ignorable_Code_Point}|\p{Noncharacter_Code_Point}/u

/** Checks additional rules for tenant and collection names, because people read, type and compare these names. */
function validateNameCharacters (name: string): string | null {
  let isCertainlyNormalized = true
  for (let at = 0; at < name.length; at++) {
    const unit = name.charCodeAt(at)
    if (unit === 0x5c) return `must not contain a backslash (found at position ${at})`
    if (unit === 0x2028 || unit === 0x2029) {
      return `must not contain line separators (found ${codePointName(unit)} at position ${at})`
    }
    if (unit >= firstCombining) isCertainlyNormalized = false
  }
  const invisibleAt = name.search(invisible)
  if (invisibleAt !== -1) {
    return `must not contain invisible characters (found ${codePointName(name.codePointAt(invisibleAt)!)} at position ${invisibleAt})`
  }
  if (isCertainlyNormalized || name.normalize('NFC') === name) return null
  return 'must be in Unicode normalization form NFC, because other forms look identical but are different names'
}

/** Returns true if a reference to a tenant is an id. */
export function isDecimal (name: string): boolean {
  return /^[0-9]+$/.test(name)
}

function codePointName (code: number): string {
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`
}

/** Returns the name of the parent, or an empty text for a top-level tenant. */
export function parentOf (tenant: string): string {
  return tenant.slice(0, Math.max(0, tenant.lastIndexOf('/')))
}

/** Returns true for the tenant `top` and its descendants. */
export function isWithin (tenant: string, top: string): boolean {
  return tenant === top || tenant.startsWith(`${top}/`)
}

/** Returns true if a tenant of one list is a tenant of the other, or its descendant. */
export function areRelated (some: readonly string[], others: readonly string[]): boolean {
  return isAnyWithin(some, new Set(others)) || isAnyWithin(others, new Set(some))
}

function isAnyWithin (names: readonly string[], tops: Set<string>): boolean {
  return names.some((name) => {
    while (name !== '' && !tops.has(name)) name = parentOf(name)
    return name !== ''
  })
}
