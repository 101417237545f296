import { once } from 'node:events'
import { fstatSync, statSync } from 'node:fs'
import { stdout } from 'node:process'
import { replaceFile } from '../../lib/disk/draft.ts'

/**
 * Returns true for `-`, and for each path that leads to standard output, such as /dev/stdout. A command that writes its
 * data there must print nothing else.
 */
export function isStandardOutput (path: string): boolean {
  if (path === '-') return true
  try {
    const [file, output] = [statSync(path, { bigint: true }), fstatSync(1, { bigint: true })]
    return file.dev === output.dev && file.ino === output.ino
  } catch {
    return false
  }
}

/** Like `replaceFile`, but also accepts standard output, which it neither opens again nor replaces. */
export const saveOrPrint: typeof replaceFile = (path, chunks, check) => (
  isStandardOutput(path) ? check(printed(chunks)) : replaceFile(path, chunks, check))

/** Writes chunks to standard output. Yields each chunk after the write, so that the caller can verify the data. */
export async function * printed (chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    if (!stdout.write(chunk)) await once(stdout, 'drain')
    yield chunk
  }
}
