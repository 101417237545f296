import { rmSync } from 'node:fs'
import { mkdir, readFile, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { InvalidArgumentError, Option } from 'commander'
import { makeDirectory, nullIfMissing } from '../../lib/disk/directory.ts'
import { replaceFile } from '../../lib/disk/draft.ts'
import { configDirectory, type CallSettings } from '../../app/config.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { explainPathFailure, throwPathFailure } from '../failures/path-failure.ts'
import { decodeText } from '../../formats/config/parse/decode-text.ts'

/** Settings that are empty or missing are not set. */
export type PartialSettings = { [Name in keyof CallSettings]?: string | undefined }

/** The settings that `changewell login` stores in a file. All values are strings. */
export interface Profile extends PartialSettings {
  url: string
  /** Expiry of `token` by the clock of this machine (ISO 8601). */
  expiresAt?: string
  /** Time from which commands renew `token` (ISO 8601). */
  renewAt?: string
  /** Short name of the issuer, if `token` comes from single sign-on. */
  issuer?: string
  refreshToken?: string
}

/** Name of the profile if the option `--profile` is not set. */
export const defaultProfile = 'default'

/** An older lock of a profile belongs to a command that was killed. */
const lockMaxAgeMs = 30_000

export function profileOption (description: string): Option {
  return new Option('--profile <name>', description).argParser((name) => {
    if (/^\w[\w.-]*$/.test(name)) return name
    throw new InvalidArgumentError('Use letters, digits, hyphens, dots and underscores.')
  })
}

/** Returns null if the profile does not exist. */
export async function readProfile (name: string): Promise<Profile | null> {
  const path = pathOf(name)
  if (path === null) return null
  const fix = `run: changewell login --profile ${name}`
  let content: Buffer
  let mode: number
  try {
    mode = (await stat(path)).mode
    content = await readFile(path)
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    // Service accounts often have a home directory that does not exist, such as /dev/null.
    if (code === 'ENOENT' || code === 'ENOTDIR') return null
    throw new ExplainedError(`cannot read the profile ${path} (${code}). Correct its owner and permissions, or delete it and ${fix}`)
  }
  // Windows has no permission bits.
  if (process.platform !== 'win32' && (mode & 0o077) !== 0) {
    throw new ExplainedError(`other users can access the credentials in ${path}. Run: chmod 600 ${path}`)
  }
  const profile = parse(content, path)
  if (profile === null) throw new ExplainedError(`the profile ${path} is damaged. To replace it, ${fix}`)
  return profile
}

function parse (content: Buffer, path: string): Profile | null {
  try {
    const value = JSON.parse(decodeText(content, path)) as Profile | null
    return typeof value?.url === 'string' && Object.values(value).every((setting) => typeof setting === 'string') ? value : null
  } catch {
    return null
  }
}

/** Replaces the file atomically. Only the current user can read it. */
export async function saveProfile (name: string, profile: Profile): Promise<void> {
  const path = pathOf(name)
  if (path === null) throw new ExplainedError('there is no directory for the profile. Set HOME or XDG_CONFIG_HOME to an absolute path.', 2)
  try {
    await makeDirectory(dirname(path))
    await replaceFile(path, Readable.from([Buffer.from(`${JSON.stringify(profile, null, 2)}\n`)]), buffer, 'private')
  } catch (error) {
    throw explainPathFailure(error, path)
  }
}

/** Returns false if the profile does not exist. */
export async function deleteProfile (name: string): Promise<boolean> {
  const path = pathOf(name)
  if (path === null) return false
  return await rm(path).catch(nullIfMissing).catch(throwPathFailure(path)) !== null
}

/** Calls `work` while no other command renews, replaces or deletes the profile. */
export async function withProfileLock<Result> (name: string, work: () => Promise<Result>): Promise<Result> {
  const path = pathOf(name)
  if (path === null) return work()
  const lock = `${path}.lock`
  while (!await tryLock(lock)) {
    const ageMs = await stat(lock).then(({ mtimeMs }) => Math.abs(Date.now() - mtimeMs), () => 0)
    await (ageMs > lockMaxAgeMs ? rm(lock, { recursive: true, force: true }) : sleep(50))
  }
  const unlock = (): void => {
    try {
      rmSync(lock, { recursive: true, force: true })
    } catch {}
  }
  // A command can exit while it renews its token in the background.
  process.once('exit', unlock)
  try {
    return await work()
  } finally {
    process.off('exit', unlock)
    unlock()
  }
}

async function tryLock (lock: string): Promise<boolean> {
  try {
    await mkdir(lock)
    return true
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EEXIST') return false
    // Without the directory, there is no profile to protect.
    if (code === 'ENOENT' || code === 'ENOTDIR') return true
    throw explainPathFailure(error, lock)
  }
}

function pathOf (name: string): string | null {
  const directory = configDirectory()
  return directory === null ? null : join(directory, `${name}.json`)
}
