import { stderr, stdin } from 'node:process'
import { count } from '../../lib/amounts.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { seal } from '../../model/sealed/cipher.ts'
import { isSealed } from '../../model/sealed/format.ts'
import type { Target } from '../api/target.ts'
import { readJson, readText } from '../files/value-input.ts'
import { askSecret } from '../terminal/ask-secret.ts'
import { recipientsFor, type RecipientOptions } from './recipients.ts'

export interface SecretOptions extends RecipientOptions {
  file?: string
  text?: true
}

/**
 * Reads a secret from a file, a hidden prompt or standard input, and returns its sealed value.
 *
 * @param argument the value on the command line, which can only be `-`
 */
export async function sealInput (
  { tenant, collection }: Target, key: string, argument: string | undefined, options: SecretOptions
): Promise<Buffer> {
  if (argument !== undefined && argument !== '-') {
    throw new ExplainedError('a secret must not be an argument, because other users and the history of the shell can see it. ' +
      'Nothing was written. Omit the value to get a hidden prompt, or use standard input or --file.', 2)
  }
  if (argument !== undefined && options.file !== undefined) throw new ExplainedError('set either - or --file', 2)
  const recipients = await recipientsFor(tenant, options)
  const json = await readSecret(key, options)
  if (json === '""') throw new ExplainedError('the secret is empty. Nothing was written. Check the command or the file that provides it.', 2)
  if (isSealed(json)) throw new ExplainedError('the value is already sealed. To change its recipients, run: changewell reseal', 2)
  return Buffer.from(await seal(json, { collection, key }, recipients))
}

async function readSecret (key: string, { file, text }: SecretOptions): Promise<string> {
  if (file !== undefined) {
    const input = { argument: undefined, file }
    return (text ? await readText(input) : await readJson(input, 'secret')).toString()
  }
  if (stdin.isTTY) {
    const secret = await askSecret(`Value of ${key} (hidden): `)
    if (secret.includes('\n')) stderr.write(`The value has ${count(secret.replace(/\n$/, '').split('\n').length, 'line')}.\n`)
    return JSON.stringify(secret)
  }
  const json = (await readText({ argument: '-', file })).toString()
  if (text) return json
  // Windows programs can start their output with a byte order mark.
  const secret = (JSON.parse(json) as string).replace(/^\ufeff/, '')
  // `echo` and most password tools end their output with a line break. A text of several lines keeps it.
  return JSON.stringify(secret.replace(/^([^\r\n]*)\r?\n$/, '$1'))
}
