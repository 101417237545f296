/* Numbers, sizes and lists, as the command line and the console show them. */

const namesMax = 10

/** Formats a whole number for people: `1,500`. */
export function numberText (value: number): string {
  // `toLocaleString` would load the locale data, which delays the start of a node or a command.
  return String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ',')
}

/** Formats a size: `512 bytes`, `1.5 MiB`. */
export function bytesText (bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4)
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${['bytes', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

/** Formats a number with a noun for people: `1 key`, `1,500 keys`. */
export function countText (value: number, singular: string): string {
  return `${numberText(value)} ${nounFor(value, singular)}`
}

/** Like `countText`, for output that programs can read: `1500 keys`. */
export function count (value: number, singular: string): string {
  return `${value} ${nounFor(value, singular)}`
}

function nounFor (value: number, singular: string): string {
  return value === 1 ? singular : `${singular}s`
}

/** Returns the first names, such as `a, b and 3 more`. `total` includes the names that are not in the list. */
export function shortList (names: readonly string[], total = names.length): string {
  return `${names.slice(0, namesMax).join(', ')}${total > namesMax ? ` and ${total - namesMax} more` : ''}`
}
