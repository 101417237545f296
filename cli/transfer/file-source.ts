import type { FileHandle } from 'node:fs/promises'
import { isBackup } from '../../formats/backup/members.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { encodingOf } from '../../formats/config/parse/decode-text.ts'
import type { Source } from '../api/item.ts'
import { loadableItems } from './loadable-items.ts'
import { isBbolt, openEtcdSnapshot } from './other-systems/etcd-snapshot.ts'
import { readConsulJson, readEtcdJson } from './other-systems/json-exports.ts'
import { toItems, type Pair } from './other-systems/pairs.ts'
import { readDump } from '../api/read-dump.ts'
import { textChunks } from './text-chunks.ts'
import { warnOnce } from './warn-once.ts'

type Chunks = () => AsyncIterable<Buffer>

/** Number of bytes that are read from the start of a file to detect its format. */
const startBytes = 4096

const gzipMark = Buffer.from('1f8b', 'hex')

export interface SourceOptions {
  /** The tenant for data of other systems. */
  into?: string
  /** Leave out keys that end with a lease or a session. */
  skipLeased?: true
  /** The file must be complete, because keys that it does not contain are deleted. */
  delete?: true
}

/**
 * Reads a file in any format that `changewell load` supports, and passes its values to a function.
 *
 * @param name the file, for errors
 * @param use `isUnedited` is true for a backup, and for a dump with a checksum
 * @throws ExplainedError if the file is unusable; the errors of `use`
 */
export async function useFileSource (
  file: FileHandle, name: string, options: SourceOptions, use: (source: Source, isUnedited: boolean) => Promise<void>
): Promise<void> {
  const { into } = options
  const { buffer, bytesRead } = await file.read(Buffer.alloc(startBytes), 0, startBytes, 0)
  if (bytesRead === 0) throw new ExplainedError(`${name} is empty. Create the file again.`)
  const start = buffer.subarray(0, bytesRead)
  const text = new TextDecoder(encodingOf(start)).decode(start)
  const read = (offset: number): AsyncIterable<Buffer> => file.createReadStream({ start: offset, autoClose: false })
  const chunks: Chunks = () => textChunks(start, read, name)
  const isDump = /^\s*\{\s*"(dump|tenant|collection|entry)"\s*:/.test(text)
  if (isDump || isBackup(start)) {
    const dump: Source = () => loadableItems(readDump(chunks(), name))
    if (into !== undefined) {
      throw new ExplainedError(`--into applies only to data of other systems. ${name} contains the names of its tenants.`, 2)
    }
    // A dump with a header is readable only if its checksum is right.
    if (isDump) return use(dump, /^\s*\{\s*"dump"/.test(text))
    // Only a backup needs RocksDB.
    const { useBackup } = await import('./backup-source.ts')
    return useBackup(file, name, null, (source) => use(source, true))
  }
  if (start.subarray(0, gzipMark.length).equals(gzipMark)) {
    throw new ExplainedError(`${name} is compressed, but not a backup. Decompress it first: zcat FILE | changewell load -`)
  }
  function onCut (): void {
    const fact = `${name} has only the first keys of its range ("more":true)`
    if (options.delete) throw new ExplainedError(`${fact}, so --delete would delete the others. Run etcdctl without --limit.`)
    warnOnce(`${fact}. To load all keys, run etcdctl without --limit.`)
  }
  const pairs = isBbolt(start) ? await openEtcdSnapshot(file, name) : openJson(text, name, chunks, onCut)
  if (into === undefined) throw new ExplainedError(`${name} has no tenants. Choose the tenant for its data with --into.`, 2)
  return use(() => toItems(options.skipLeased ? withoutTemporary(pairs()) : reportTemporary(pairs()), into), false)
}

function openJson (start: string, name: string, chunks: Chunks, onCut: () => void): () => AsyncIterable<Pair> {
  if (/^\s*\{\s*"(header|kvs|count)"\s*:/.test(start)) return () => readEtcdJson(chunks(), name, onCut)
  if (/^\s*\[/.test(start)) return () => readConsulJson(chunks(), name)
  if (/^\{"backup":/.test(start)) throw new ExplainedError(`${name} is a decompressed backup. Load the original file instead.`)
  throw new ExplainedError(`${name} has an unknown format. \`changewell load --help\` lists the supported formats.`)
}

async function * withoutTemporary (pairs: AsyncIterable<Pair>): AsyncGenerator<Pair> {
  for await (const pair of pairs) if (!pair.isTemporary) yield pair
}

async function * reportTemporary (pairs: AsyncIterable<Pair>): AsyncGenerator<Pair> {
  let count = 0
  let example = ''
  for await (const pair of pairs) {
    if (pair.isTemporary && count++ === 0) example = JSON.stringify(pair.key.toString())
    yield pair
  }
  if (count > 0) warnOnce(`keys with a lease or a session become permanent (${count}, such as ${example}). To leave them out, add --skip-leased.`)
}
