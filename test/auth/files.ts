import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { hashSync } from '@node-rs/bcrypt'
import type { Test } from 'tap'
import { tempDir } from '../support/temp-dir.ts'

/** Uses the lowest bcrypt cost to keep tests fast. Apache's htpasswd writes `$2y$`. */
export function passwordLine (name: string, password: string): string {
  return `${name}:${hashSync(password, 4).replace('$2b$', '$2y$')}\n`
}

export function basic (name: string, password = name): { authorization: string } {
  return { authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}` }
}

/** Returns the test token of an identity. */
export function tokenOf (name: string): string {
  return `${name.replaceAll(':', '.')}-${'0123456789'.repeat(3)}`
}

export function bearer (name: string): { authorization: string } {
  return { authorization: `Bearer ${tokenOf(name)}` }
}

export interface Files {
  /** Settings with the paths of the files. */
  config: { authHtpasswd?: string, authTokens?: string, authPolicy?: string }
  /** Replaces a file and returns its path. */
  write: (which: 'passwords' | 'tokens' | 'policy', text: string) => string
}

export interface FilesOptions {
  /** User names. The password of each user is the user name. */
  users?: string[]
  /** Identities with a token. */
  tokens?: string[]
  policy?: object
}

/** Writes the given credentials and policy to files in a temporary directory. */
export function files (t: Test, { users, tokens, policy }: FilesOptions): Files {
  const directory = tempDir(t)
  const write: Files['write'] = (which, text) => {
    const path = join(directory, which)
    writeFileSync(path, text)
    return path
  }
  const config: Files['config'] = {}
  if (users !== undefined) config.authHtpasswd = write('passwords', users.map((name) => passwordLine(name, name)).join(''))
  if (tokens !== undefined) config.authTokens = write('tokens', tokens.map((name) => `${tokenOf(name)} ${name}\n`).join(''))
  if (policy !== undefined) config.authPolicy = write('policy', JSON.stringify(policy))
  return { config, write }
}
