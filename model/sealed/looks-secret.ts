import { hiddenText, isSealed } from './format.ts'

/** The end of a name that announces a secret. `TOKEN_URL` and `passwordFile` only refer to one. */
const secretName =
  /(?:pass(?:word|wd|phrase)|[_.-]pass|secret|token|(?:api|secret|private|access|signing|encryption)[_.-]?key)$/i

/** Texts that are secrets under any name. */
const secretTexts = [
  /-----BEGIN [A-Z ]{0,20}PRIVATE KEY[A-Z ]{0,6}-----[^]*?(?:-----END [A-Z ]{0,40}-----|$)/g,
  // The user and the password in a URL, but not a variable in the place of the password.
  /(?<=:\/\/)[^\s/:@"]{0,100}:[^\s/@"${<][^\s/@"]{0,200}(?=@)/g,
  // Tokens of Changewell, GitHub, GitLab, Slack and Stripe.
  /\b(?:cwl?_|gh[pousr]_|github_pat_|glpat-|xox[abp]-|[sr]k_live_)[\w-]{20,}/g,
]

/** The private member of a JSON Web Key, also inside a string. */
const privateMember = /"d\\?"\s{0,9}:\s{0,9}\\?"[\w-]{43}/

/** Texts that only stand for a secret: nothing, a switch, a path, a variable or a placeholder. */
const standIn = /^(?:$|(?:true|false|yes|no|on|off|none|null)$|\.{0,2}\/|\$\{|\{\{|<.*>$|\*+$)/i

/** A member with a short text. The limits keep the search linear. */
const textMember = /[{,]"([^"\\]{1,100})":"((?:[^"\\]|\\.){0,200})/g

/**
 * Guesses whether a value contains a secret in plain text. The result is only good for a warning.
 *
 * @param json JSON text without white space between tokens
 */
export function looksSecret (key: string, json: string): boolean {
  if (isSealed(json)) return false
  if (hasPrivateJwk(key, json) || secretTexts.some((pattern) => json.search(pattern) >= 0)) return true
  if (json.startsWith('"')) return isNamedSecret(key, json.slice(1, -1))
  for (const [, name, text] of json.matchAll(textMember)) if (isNamedSecret(name!, text!)) return true
  return false
}

/** Returns true if a value is or contains a private key in the form that `recipients create` saves. */
export function isRecipientKey (key: string, json: string): boolean {
  return hasPrivateJwk(key, json) && (key === 'd' || json.includes('P-256'))
}

function hasPrivateJwk (key: string, json: string): boolean {
  // The members of a file become the keys of a collection.
  return (key === 'd' && /^"[\w-]{43}"$/.test(json)) || (json.includes('kty') && privateMember.test(json))
}

/** Replaces the private keys, the tokens and the passwords of URLs in any text. */
export function withoutKnownSecrets (text: string): string {
  const members = /(?<="(?:d|p|q|dp|dq|qi)\\?"\s{0,9}:\s{0,9}\\?")[\w-]{20,}/g
  return [...secretTexts, members].reduce((rest, pattern) => rest.replace(pattern, hiddenText), text)
}

function isNamedSecret (name: string, text: string): boolean {
  return secretName.test(name) && !standIn.test(text)
}
