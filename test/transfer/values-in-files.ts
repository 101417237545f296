import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { openFiles, type FileOptions } from '../../cli/files/read-files.ts'
import type { Value } from '../../cli/api/item.ts'
import { tempDir } from '../support/temp-dir.ts'

export interface Imported {
  /** JSON texts by key. */
  values: Record<string, string>
  warnings: string[]
}

/** @param pairs keys and JSON texts */
export async function * valuesOf (pairs: string[][]): AsyncGenerator<Value> {
  for (const [key, data] of pairs) yield { key: key!, data: Buffer.from(data!) }
}

/** Reads a file or a folder as `changewell import` does. */
export async function readPath (path: string, options?: FileOptions): Promise<Imported> {
  const { source, warnings } = await openFiles(path, { tenant: 'acme', collection: 'web' }, options)
  const pairs: string[][] = []
  for await (const { value } of source()) if (value !== undefined) pairs.push([value.key, value.data.toString()])
  return { values: Object.fromEntries(pairs), warnings }
}

/** Reads a single file with this name and content. The warnings do not contain the directory. */
export async function readContent (
  t: Test, name: string, content: string | Buffer, options?: FileOptions
): Promise<Imported> {
  const directory = tempDir(t)
  writeFileSync(join(directory, name), content)
  const { values, warnings } = await readPath(join(directory, name), options)
  return { values, warnings: warnings.map((warning) => warning.slice(directory.length + 1)) }
}
