import { hiddenText } from '../../model/sealed/format.ts'
import { withoutKnownSecrets } from '../../model/sealed/looks-secret.ts'

/** Cleans an error message. It can quote an argument, such as a private key in the place of its path. */
export function withoutSecrets (message: string): string {
  return withoutKnownSecrets(message.replace(/(?<=unknown option ')[^]*(?='\n)/, optionNameOf))
}

/** The parser takes each value that starts with a hyphen for an option. */
function optionNameOf (word: string): string {
  return /^(?:--[a-z][a-zA-Z-]*|-[a-zA-Z]{1,3})(?==|$)/.exec(word)?.[0] ?? hiddenText
}
