import { isSealed } from '../model/sealed/format.ts'

/** The end of a name that announces a secret. `TOKEN_URL` and `passwordFile` only refer to one. */
const secretName =
  /(?:pass(?:word|wd|phrase)|[_.-]pass|secret|token|(?:api|secret|private|access|signing|encryption)[_.-]?key)$/i

/** Texts that are secrets under any name. */
const secretTexts = [
  /-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----/,
  // A URL with a password, but not with a variable in its place.
  /:\/\/[^\s/:@"]{0,100}:[^\s/@"${<][^\s/@"]{0,200}@/,
  // Tokens of Changewell, GitHub, GitLab, Slack and Stripe.
  /\b(?:cwl?_|gh[pousr]_|github_pat_|glpat-|xox[abp]-|[sr]k_live_)[\w-]{20}/,
]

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
  if (secretTexts.some((pattern) => pattern.test(json))) return true
  if (json.startsWith('"')) return isNamedSecret(key, json.slice(1, -1))
  for (const [, name, text] of json.matchAll(textMember)) if (isNamedSecret(name!, text!)) return true
  return false
}

function isNamedSecret (name: string, text: string): boolean {
  return secretName.test(name) && !standIn.test(text)
}
