import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BenchRecord } from './records.ts'

/** With these limits, the average value has about 200 bytes. */
const valueBytesMin = 155
const memberBytesMax = 220

/**
 * Returns records with real configuration: the `package.json` files of the project's dependencies, cut into objects of
 * about 200 bytes. The values repeat after a few thousand records, which is too far apart for the compression.
 */
export function realRecords (count: number): BenchRecord[] {
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8')) as { packages: object }
  const values = Object.keys(packages).map((folder) => join(folder, 'package.json')).filter((path) => existsSync(path))
    .flatMap((path) => piecesOf(JSON.parse(readFileSync(path, 'utf8')) as object))
  return Array.from({ length: count }, (_, at) => (
    { key: `key-${String(at).padStart(7, '0')}`, value: values[at % values.length]! }))
}

function piecesOf (file: object): string[] {
  const pieces: string[] = []
  let piece: Record<string, unknown> = {}
  for (const [name, member] of Object.entries(file)) {
    if (JSON.stringify(member).length > memberBytesMax) continue
    piece[name] = member
    const text = JSON.stringify(piece)
    if (text.length < valueBytesMin) continue
    pieces.push(text)
    piece = {}
  }
  return pieces
}
