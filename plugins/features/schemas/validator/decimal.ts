/** A JSON number without rounding: `sign` × `digits` × 10 ^ `exponent`. Equal numbers have equal members. */
export interface Decimal {
  sign: -1 | 0 | 1
  /** Without zeros at the start and at the end. */
  digits: string
  exponent: bigint
}

export function parseDecimal (text: string): Decimal {
  const [, minus, whole, fraction = '', exponent = '0'] = /^(-?)(\d+)(?:\.(\d+))?(?:e\+?(-?\d+))?$/i.exec(text)!
  const digits = (whole + fraction).replace(/^0+/, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  if (end === 0) return { sign: 0, digits: '', exponent: 0n }
  const shift = BigInt(digits.length - end - fraction.length)
  return { sign: minus === '' ? 1 : -1, digits: digits.slice(0, end), exponent: BigInt(exponent) + shift }
}

/** Returns the same text for equal numbers. */
export function canonicalDecimal ({ sign, digits, exponent }: Decimal): string {
  return `${sign < 0 ? '-' : ''}${digits}e${exponent}`
}

/** Returns a negative number if `a` is less than `b`, 0 if they are equal, and otherwise a positive number. */
export function compareDecimals (a: Decimal, b: Decimal): number {
  if (a.sign !== b.sign) return a.sign - b.sign
  const magnitudes = a.exponent + BigInt(a.digits.length) - b.exponent - BigInt(b.digits.length)
  if (magnitudes !== 0n) return magnitudes > 0n ? a.sign : -a.sign
  return a.digits === b.digits ? 0 : a.digits > b.digits ? a.sign : -a.sign
}

export function isMultiple (number: Decimal, factor: Decimal): boolean {
  if (number.sign === 0) return true
  const shift = number.exponent - factor.exponent
  if (shift < 0n || factor.sign === 0) return false
  // More zeros change nothing: the factor contains the primes 2 and 5 at most four times for each digit.
  const shiftMax = BigInt(4 * factor.digits.length)
  return BigInt(number.digits) * 10n ** (shift < shiftMax ? shift : shiftMax) % BigInt(factor.digits) === 0n
}
