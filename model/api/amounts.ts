export function count (number: number, singular: string): string {
  return `${number} ${singular}${number === 1 ? '' : 's'}`
}

/** Formats a number for people: `1.5 MiB` if the unit is `bytes`, otherwise `1,500`. */
export function amount (value: number, unit: string): string {
  if (unit !== 'bytes') return Math.round(value).toLocaleString('en-GB')
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 4)
  return `${(value / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${['bytes', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}
