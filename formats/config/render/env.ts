import { ExplainedError } from '../../../lib/explained-error.ts'
import { isSealed } from '../../../model/sealed/format.ts'

/**
 * Returns a line that sh, Docker Compose, dotenv and `changewell import` read as the same value.
 *
 * @param json JSON text of the value
 * @throws ExplainedError if there is no such line
 */
export function renderVariable (key: string, json: string, warn: (warning: string) => void): string {
  const refuse = (reason: string): never => {
    throw new ExplainedError(`${JSON.stringify(key)} cannot be written to an .env file, because ${reason}. Use a .json or .yaml file.`)
  }
  if (!/^[\w.-]+$/.test(key)) refuse('a name can contain only A to Z, digits and _')
  if (isSealed(json)) throw new ExplainedError(`the value of ${key} is sealed. Add --unseal, or use a .json or .yaml file.`)
  if (!json.startsWith('"')) {
    throw new ExplainedError(`the value of ${key} is not a string. An .env file can contain only strings. Use a .json or .yaml file.`)
  }
  if (!/^[A-Za-z_]\w*$/.test(key)) warn(`sh cannot read the name ${key}. Docker Compose and dotenv can.`)
  const value = JSON.parse(json) as string
  if (/^[\w./:@%+,-]*$/.test(value)) return `${key}=${value}\n`
  // sh cannot store a null character, and dotenv changes CR to LF.
  if (/[\0\r\p{Surrogate}]/u.test(value)) refuse('its value contains CR, a null character or invalid Unicode')
  // Docker Compose and dotenv would read the backslash as an escape of the closing quote.
  if (value.endsWith('\\')) refuse('its value ends with a backslash')
  if (!value.includes("'")) return `${key}='${value}'\n`
  // The readers have no escape in common, so double quotes work only for characters that need none.
  if (/["`]|\$(?! |$)|\\[\\$\nabcfnrtv0]/.test(value)) refuse('its value contains \' together with ", `, $ or \\')
  return `${key}="${value}"\n`
}
