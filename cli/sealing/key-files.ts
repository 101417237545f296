import { createECDH, createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { parse } from 'node:path'
import { ExplainedError } from '../../lib/explained-error.ts'
import { decodeText } from '../../formats/config/parse/decode-text.ts'
import { recipientNamePattern } from '../../model/sealed/format.ts'
import type { PrivateKey, PublicKey, Recipient } from '../../model/sealed/recipient.ts'
import { throwPathFailure } from '../failures/path-failure.ts'

/* A key file contains one key on the curve P-256, as a JSON Web Key or as PEM. No error quotes its content. */

export async function readPrivateKey (path: string): Promise<PrivateKey> {
  const key = parseKey(await readContent(path), path)
  if (!('d' in key)) throw new ExplainedError(`${path} contains a public key, but only a private key opens values.`, 2)
  const pair = createECDH('prime256v1')
  const point = Buffer.concat([key.x, key.y].map((part) => Buffer.from(part, 'base64url')))
  try {
    pair.setPrivateKey(key.d, 'base64url')
    if (pair.getPublicKey().subarray(1).equals(point)) return key
  } catch {}
  throw new ExplainedError(`${path} is damaged: its private key does not belong to its public key. Copy the file again.`, 2)
}

/** The file can also contain the private key. */
export async function readPublicKey (path: string): Promise<PublicKey> {
  return publicPartOf(parseKey(await readContent(path), path))
}

/** Reads the output of `recipients ls --json`, or a key file. The name of a key file names its recipient. */
export async function readRecipientsFile (path: string): Promise<Recipient[]> {
  const content = await readContent(path)
  const list = (content as { recipients?: unknown }).recipients
  if (!Array.isArray(list)) {
    const name = parse(path).name.replace(/^[^A-Za-z0-9]+/, '').replace(/[^\w.-]/g, '_').slice(0, 64) || 'key'
    return [{ name, publicKey: publicPartOf(parseKey(content, path)) }]
  }
  if (list.length === 0) throw new ExplainedError(`${path} lists no recipients.`, 2)
  return list.map((recipient: Partial<Recipient> | null, at) => {
    const { name, publicKey = {} } = recipient ?? {}
    const place = `recipient ${at + 1} in ${path}`
    if (typeof name !== 'string' || !recipientNamePattern.test(name)) {
      throw new ExplainedError(`${place} has no valid name. Write 1 to 64 of A to Z, digits, dots, hyphens and underscores.`, 2)
    }
    return { name, publicKey: publicPartOf(parseKey(publicKey, place)) }
  })
}

export function publicPartOf ({ kty, crv, x, y }: PublicKey): PublicKey {
  return { kty, crv, x, y }
}

/** Returns parsed JSON, or the text of another format. */
async function readContent (path: string): Promise<object | string> {
  const bytes = await readFile(path).catch(throwPathFailure(path))
  const text = decodeText(bytes, path)
  if (text.trim() === '') throw new ExplainedError(`${path} is empty. Check the command or the secret that provides it.`, 2)
  // Editors and YAML files add indentation, which OpenSSL rejects.
  if (!text.trimStart().startsWith('{')) return text.split(/[\r\n]+/).map((line) => line.trim()).join('\n')
  try {
    return JSON.parse(text) as object
  } catch {
    throw new ExplainedError(`${path} is not valid JSON. Copy the file again.`, 2)
  }
}

function parseKey (content: object | string, name: string): PublicKey | PrivateKey {
  if (typeof content === 'string' && content.includes('ENCRYPTED')) {
    throw new ExplainedError(`${name} has a passphrase. To remove it, run: openssl pkey`, 2)
  }
  const key = keyObjectOf(content)
  if (key === null) throw new ExplainedError(`${name} contains no valid key. Use a JSON Web Key or a PEM file.`, 2)
  if (key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') {
    throw new ExplainedError(`the key in ${name} is not on the curve P-256. To create one, run: changewell recipients create`, 2)
  }
  return key.export({ format: 'jwk' }) as PublicKey | PrivateKey
}

function keyObjectOf (content: object | string): KeyObject | null {
  const input = typeof content === 'string' ? content : { key: { ...content }, format: 'jwk' as const }
  for (const create of [createPrivateKey, createPublicKey]) {
    try {
      return create(input)
    } catch {}
  }
  return null
}
