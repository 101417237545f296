import { generateKeyPairSync } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PrivateKey, Recipient } from '../../model/sealed/recipient.ts'

export function newRecipient (name: string): Recipient & { privateKey: PrivateKey } {
  const privateKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' }) as PrivateKey
  const { d, ...publicKey } = privateKey
  return { name, publicKey, privateKey }
}

/** Returns copies of a sealed value that no reader may open under the key `OTHER`, or under the original key. */
export function forgeriesOf (sealed: string, key: string): Array<{ name: string, key: string, json: string }> {
  const { $sealed: jwe } = JSON.parse(sealed)
  const changed = (members: object): string => JSON.stringify({ $sealed: { ...jwe, ...members } })
  const flipped = (text: string): string => (text.startsWith('A') ? 'B' : 'A') + text.slice(1)
  const header = { ...JSON.parse(Buffer.from(jwe.protected, 'base64url').toString()), key: 'OTHER' }
  const otherHeader = Buffer.from(JSON.stringify(header)).toString('base64url')
  const recipients = jwe.recipients.map((each: any) => ({ ...each, encrypted_key: flipped(each.encrypted_key) }))
  return [
    { name: 'moved', key: 'OTHER', json: sealed },
    { name: 'moved with a new header', key: 'OTHER', json: changed({ protected: otherHeader }) },
    { name: 'moved with an unprotected header', key: 'OTHER', json: changed({ unprotected: { key: 'OTHER' } }) },
    { name: 'moved with a second header', key: 'OTHER', json: `${sealed.slice(0, -2)},"protected":"${otherHeader}"}}` },
    { name: 'moved with a first header', key: 'OTHER', json: sealed.replace(':{', `:{"protected":"${otherHeader}",`) },
    ...['iv', 'ciphertext', 'tag'].map((member) => ({ name: `changed ${member}`, key, json: changed({ [member]: flipped(jwe[member]) }) })),
    { name: 'changed encrypted_key', key, json: changed({ recipients }) },
  ]
}

/** Returns the paths of the files below a folder that contain a text. */
export function filesWith (folder: string, text: string): string[] {
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  try {
    const files = paths.filter((path) => lstatSync(join(folder, path)).isFile())
    return files.filter((path) => readFileSync(join(folder, path)).includes(text))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    // A running program has renamed a file. Skipping it could miss the text.
    return filesWith(folder, text)
  }
}
