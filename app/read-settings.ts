/*
 * Checks what env-schema does not check. It accepts `1e3` and ` 5` as numbers, and it ignores unknown variables, so a
 * misspelled setting would silently keep its default.
 */

import { ExplainedError } from '../lib/explained-error.ts'
import { isServiceVariable } from '../lib/service-variables.ts'

export type Environment = Record<string, string | undefined>

/** The parts of a JSON Schema that are used to parse and document a setting. */
export interface Setting {
  type?: string
  enum?: readonly string[]
  default?: unknown
  minimum?: number
  maximum?: number
  unit?: string
  description?: string
  /** The value is JSON text, which can contain line breaks. */
  isJson?: boolean
  /** White space at the ends and line breaks are valid, as in a list or a password. */
  allowsWhiteSpace?: boolean
}

export type Settings = Record<string, Setting>

const prefix = 'CHANGEWELL_'

/** Lists every invalid setting. */
export class SettingsError extends ExplainedError {
  readonly faults: readonly string[]

  constructor (faults: readonly string[]) {
    super(`invalid settings:\n${faults.map((fault) => `  ${fault}`).join('\n')}`, 2)
    this.name = 'SettingsError'
    this.faults = faults
  }
}

/** Returns CHANGEWELL_DATA_DIR for `dataDir`. */
export function variableName (name: string): string {
  return prefix + name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()
}

/** Returns the texts of the settings that the environment sets, by name. */
export function textsOf (settings: Settings, environment: Environment): Record<string, string> {
  return Object.fromEntries(Object.keys(settings).flatMap((name) => {
    const variable = variableName(name)
    const text = environment[variable]
    return text === undefined || isServiceVariable(variable, environment) ? [] : [[name, text]]
  }))
}

/**
 * @param others settings of other commands. Variables for these settings are ignored, and not reported as unknown.
 * @param rejected names of the settings that do not match their schema
 * @throws {SettingsError} listing every invalid or unknown variable
 */
export function checkVariables (
  settings: Settings, environment: Environment, others: Settings, rejected: readonly string[] = []
): void {
  const faults: string[] = []
  for (const [name, text] of Object.entries(textsOf(settings, environment))) {
    const setting = settings[name]!
    const leftover = leftoverSyntax(text)
    const fix = leftover ?? whiteSpace(setting, text)
    if (rejected.includes(name) || !isWellFormed(setting, text)) {
      faults.push(`${variableName(name)}: expected ${expected(setting)}, got ${JSON.stringify(text)}.${leftover === null ? '' : ` ${leftover}`}`)
    } else if (fix !== null && setting.isJson !== true) {
      // The value can be a password, so the message does not contain it.
      faults.push(`${variableName(name)}: invalid value. ${fix}`)
    }
  }
  const known = new Set(Object.keys({ ...others, ...settings }).map(variableName))
  for (const variable of Object.keys(environment)) {
    // Node.js reads a byte order mark or a line of spaces in an environment file as a part of the next name.
    const visible = variable.replace(/^[\s\u200b]+/, '')
    if (visible !== variable && visible.startsWith(prefix)) {
      faults.push(`${visible}: an invisible character precedes the name. Save the environment file without a byte order mark and lines of spaces.`)
    }
    if (!variable.startsWith(prefix) || known.has(variable) || isServiceVariable(variable, environment)) continue
    const suggestion = nearest(variable, known)
    faults.push(`${variable}: unknown setting.${suggestion === undefined ? '' : ` Did you mean ${suggestion}?`}`)
  }
  if (faults.length > 0) throw new SettingsError(faults)
}

/** Describes the valid values, such as `an integer from 0 to 65535`. */
export function expected (setting: Setting): string {
  if (setting.enum !== undefined) return `one of ${setting.enum.join(', ')}`
  if (setting.type === 'boolean') return 'true or false'
  if (setting.type === 'integer') return `an integer from ${setting.minimum} to ${setting.maximum}`
  return setting.default === '' ? 'a string' : 'a non-empty string'
}

function isWellFormed (setting: Setting, text: string): boolean {
  return setting.type === 'integer' ? /^(0|[1-9][0-9]*)$/.test(text) : text.trim() !== '' || setting.default === ''
}

/** Finds characters that belong to the syntax of an environment file or a shell. Returns the fix, or null. */
function leftoverSyntax (text: string): string | null {
  if (text.endsWith('\r')) return 'It ends with a carriage return. Save the environment file with Unix line endings (LF).'
  if (/^\s*(["']).*\1\s*$/s.test(text)) return 'Remove the quotes around it. Docker does not remove quotes in a file for --env-file.'
  if (/CHANGEWELL_[A-Z0-9_]+=/.test(text)) return 'It contains another setting. End each line of the environment file with LF.'
  if (text.startsWith('~/')) return 'Replace ~ with the path of the home directory. Only a shell expands ~.'
  if (/^\$(\w+|\{\w+\})(\/|$)/.test(text)) return 'Replace the variable with its value. Only a shell expands variables.'
  return null
}

/** Returns how to fix white space around a value, or control characters in it. Returns null if there are none. */
function whiteSpace ({ allowsWhiteSpace = false }: Setting, text: string): string | null {
  if (allowsWhiteSpace) return null
  if (text !== text.trim()) return 'Remove the white space at its start or end.'
  // eslint-disable-next-line no-control-regex
  return /[\u0000-\u001f\u007f]/.test(text) ? 'Remove its control characters.' : null
}

function nearest (variable: string, known: Iterable<string>): string | undefined {
  let best: string | undefined
  // Suggest only names that differ from the variable in at most three letters, and in at most half of the letters.
  let bestDistance = Math.min(4, Math.floor((variable.length - prefix.length) / 2) + 1)
  for (const candidate of known) {
    const distance = editDistance(variable, candidate)
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance]
  }
  return best
}

/** Levenshtein distance. */
function editDistance (from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index)
  for (let i = 1; i <= from.length; i++) {
    const next = [i]
    for (let j = 1; j <= to.length; j++) {
      const change = row[j - 1]! + (from[i - 1] === to[j - 1] ? 0 : 1)
      next.push(Math.min(change, row[j]! + 1, next[j - 1]! + 1))
    }
    row = next
  }
  return row[to.length]!
}
