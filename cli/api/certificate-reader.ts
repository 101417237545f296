import { readFile, stat } from 'node:fs/promises'
import { createSecureContext } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import { decodePem } from '../../formats/config/parse/decode-pem.ts'
import { ExplainedError } from '../../lib/explained-error.ts'

const names = ['ca', 'cert', 'key'] as const

/** The paths of PEM files. A path is empty if it is not set. */
type Paths = Record<typeof names[number], string>

export type Pems = Record<keyof Paths, Buffer | undefined>

/**
 * Reads the files, and returns a function for their current content. During a rotation, a file can be missing, or the
 * key may not fit the certificate. The function then returns the last content.
 *
 * @throws ExplainedError if a file is unreadable or invalid at the start
 */
export async function certificateReader (paths: Paths): Promise<() => Promise<Pems>> {
  let last = await readAll(paths)
  let reading: Promise<void> | null = null
  async function readAgain (): Promise<void> {
    const files = await Promise.all(names.filter((name) => paths[name] !== '').map((name) => stat(paths[name])))
    // A pipe has its content only once.
    if (!files.every((file) => file.isFile())) return
    const next = await readAll(paths)
    if (isDeepStrictEqual(next, last)) return
    createSecureContext(next)
    last = next
  }
  return async () => {
    // The client library asks for the certificate and its key at the same time, and must get a pair.
    reading ??= readAgain().catch(() => {}).finally(() => { reading = null })
    await reading
    return last
  }
}

async function readAll ({ ca, cert, key }: Paths): Promise<Pems> {
  const pems = { ca: await readPem('ca', ca), cert: await readPem('cert', cert), key: await readPem('key', key) }
  // If the CA file contains no certificates, Node.js reports no error, but trusts no server.
  if (pems.ca?.includes('-----BEGIN') === false) throw new ExplainedError(`${ca} contains no PEM certificate. Correct --ca.`)
  return pems
}

async function readPem (flag: string, path: string): Promise<Buffer | undefined> {
  if (path === '') return undefined
  const bytes = await readFile(path).catch(({ code }: NodeJS.ErrnoException) => {
    throw new ExplainedError(`cannot read ${path} (${code}). Correct --${flag}.`)
  })
  return Buffer.from(decodePem(bytes))
}
