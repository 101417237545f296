import { ExplainedError } from '../../lib/explained-error.ts'
import { encodingOf } from '../../formats/config/parse/decode-text.ts'

const utf8Mark = Buffer.from('\ufeff')

/**
 * Returns the chunks of a text file as UTF-8 without a byte order mark. Windows PowerShell saves the output of a
 * command as UTF-16.
 *
 * @param start the first bytes of the file
 * @param read returns the bytes of the file from an offset
 */
export async function * textChunks (
  start: Buffer, read: (offset: number) => AsyncIterable<Buffer>, name: string
): AsyncGenerator<Buffer> {
  const encoding = encodingOf(start)
  if (encoding === 'utf-8') return yield * read(start.subarray(0, 3).equals(utf8Mark) ? 3 : 0)
  const decoder = new TextDecoder(encoding, { fatal: true })
  let offset = 0
  function decode (chunk?: Buffer): Buffer {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch {
      throw new ExplainedError(`${name} is not valid UTF-16 after byte ${offset}. Save the file as UTF-8.`)
    }
  }
  for await (const chunk of read(0)) {
    yield decode(chunk)
    offset += chunk.length
  }
  decode()
}
