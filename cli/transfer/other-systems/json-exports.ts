import { ExplainedError } from '../../../lib/explained-error.ts'
import { readParts } from './json-objects.ts'
import type { Pair } from './pairs.ts'

/** An output of `etcdctl get -w json`. */
interface EtcdOutput {
  kvs?: unknown[]
  /** True if `--limit` has cut the list. */
  more?: boolean
  /** Number of keys in the requested range. */
  count?: number
}

/**
 * Reads one or more consecutive outputs of `etcdctl get -w json`.
 *
 * @param onCut called for an output that contains only the first keys of its range
 */
export async function * readEtcdJson (
  chunks: AsyncIterable<Buffer>, path: string, onCut: () => void
): AsyncGenerator<Pair> {
  let [keys, values] = [0, 0]
  for await (const { entry, outline } of readParts(chunks, path)) {
    if (entry !== undefined) {
      const key = decodeBase64(entry.key, `${path}: key ${++keys}`)
      // etcd omits empty values.
      if (entry.value !== undefined) values++
      const value = decodeBase64(entry.value ?? '', `${path}: the value of ${JSON.stringify(key.toString())}`)
      yield { key, value, isTemporary: Number(entry.lease ?? 0) !== 0 }
      continue
    }
    const { kvs = [], more, count = 0 } = outline as EtcdOutput
    if (kvs.length !== keys) throw new ExplainedError(`${path} is not an output of etcdctl get. Choose another file.`)
    if (keys === 0 && count > 0) throw new ExplainedError(`${path} has only the number of keys. Run etcdctl without --count-only.`)
    if (keys > 0 && values === 0) {
      throw new ExplainedError(`${path} has keys, but no values. Run etcdctl without --keys-only. ` +
        'If all values are empty, load a file of `etcdctl snapshot save`.')
    }
    if (more === true) onCut()
    keys = values = 0
  }
}

/** Reads the output of `consul kv export`, or a response of Consul's HTTP API, whose fields start with a capital. */
export async function * readConsulJson (chunks: AsyncIterable<Buffer>, path: string): AsyncGenerator<Pair> {
  const unknownFormat = (): Error => new ExplainedError(`${path} is a list, but not of keys with values. ` +
    'Use `consul kv export`, or GET /v1/kv/?recurse. For other JSON files, use `changewell import`.')
  let keys = 0
  for await (const { entry, outline } of readParts(chunks, path)) {
    if (entry === undefined) {
      if (!Array.isArray(outline) || outline.length !== keys) throw unknownFormat()
      keys = 0
      continue
    }
    const [key, text] = 'Key' in entry ? [entry.Key, entry.Value] : [entry.key, entry.value]
    if (typeof key !== 'string' || text === undefined) throw unknownFormat()
    keys++
    const value = decodeBase64(text ?? '', `${path}: the value of ${JSON.stringify(key)}`)
    yield { key: Buffer.from(key), value, isTemporary: Boolean(entry.Session) }
  }
}

/** Node.js skips invalid characters, so this function encodes the result again to compare it. */
function decodeBase64 (text: unknown, place: string): Buffer {
  const bytes = Buffer.from(String(text), 'base64')
  if (typeof text === 'string' && bytes.toString('base64') === text.replace(/[\r\n]/g, '')) return bytes
  throw new ExplainedError(`${place} is not valid base64. Create the file again, or encode the text in base64.`)
}
