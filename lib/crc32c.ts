/** The Castagnoli polynomial, with the lowest bit first (RFC 3720, appendix B.4). */
const polynomial = 0x82f63b78

/** `table[256 * n + byte]` is the remainder of a byte that is followed by n zero bytes. */
const table = new Int32Array(4 * 256)
for (let at = 0; at < table.length; at++) {
  let remainder = at < 256 ? at : table[at - 256]!
  for (let bit = 0; bit < 8; bit++) remainder = remainder >>> 1 ^ (remainder & 1 ? polynomial : 0)
  table[at] = remainder
}

/**
 * Returns the same CRC-32C as `@node-rs/crc32`, for commands that must run without native modules. Takes four bytes in
 * each step: Kounavis and Berry, "A Systematic Approach to Building High Performance Software-Based CRC Generators".
 *
 * @param before the checksum of the preceding bytes
 */
export function crc32c (bytes: Uint8Array, before = 0): number {
  let crc = ~before
  let at = 0
  for (; at + 4 <= bytes.length; at += 4) {
    crc ^= bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24
    crc = table[768 + (crc & 0xff)]! ^ table[512 + (crc >>> 8 & 0xff)]! ^
      table[256 + (crc >>> 16 & 0xff)]! ^ table[crc >>> 24]!
  }
  for (; at < bytes.length; at++) crc = crc >>> 8 ^ table[(crc ^ bytes[at]!) & 0xff]!
  return ~crc >>> 0
}

/** Formats a checksum as 8 hex digits. */
export function checksumText (checksum: number): string {
  return checksum.toString(16).padStart(8, '0')
}
