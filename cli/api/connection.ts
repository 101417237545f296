import { tokenReader } from '../../clients/node/src/token-file.ts'
import { defaultUrl, loadCallSettings, type CallSettings } from '../../app/config.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { SettingsError } from '../../app/read-settings.ts'
import type { CallTarget } from '../failures/call-failure.ts'
import { certificateReader, type Pems } from './certificate-reader.ts'
import { defaultProfile, readProfile, type PartialSettings, type Profile } from './profile.ts'
import { Session, type AnonymousPost } from './session.ts'
import { TokenCommand } from './token-command.ts'

/** A source replaces all settings of a group. For example, `--token` also replaces CHANGEWELL_USER. */
const groups = [['url'], ['token', 'tokenFile', 'tokenCommand', 'user'], ['ca'], ['cert', 'key']] as const

/** Flags and environment variables of this process, in order of precedence. */
let given: readonly PartialSettings[] = []

/** The profile of this process. Its credentials are only for its own URLs. */
let profile: Profile | null = null

/** Set if the token of the profile expires. */
let session: Session | null = null

/** All requests of this process share the token of `--token-command`. */
let command: TokenCommand | null = null

/**
 * Selects the settings for all requests of this process. Flags replace environment variables, and these replace the
 * profile. The flag `--profile` disables the environment variables: a command for one cluster must not change another
 * cluster because of CHANGEWELL_URL.
 *
 * @returns one URL, or several URLs with commas
 */
export async function connect ({ profile: name, ...flags }: PartialSettings & { profile?: string }): Promise<string> {
  given = name === undefined ? [flags, loadCallSettings()] : [flags]
  profile = await readProfile(name ?? defaultProfile)
  if (name !== undefined && profile === null) {
    throw new ExplainedError(`the profile ${name} does not exist. To create it, run: changewell login --profile ${name}`, 2)
  }
  session = profile?.expiresAt === undefined ? null : new Session(name ?? defaultProfile, profile)
  const { url, tokenCommand } = merge(given)
  command = tokenCommand === '' ? null : new TokenCommand(tokenCommand)
  if (url === '') return profile?.url ?? defaultUrl
  if (profile !== null && !url.split(',').some(isStored)) {
    if (name !== undefined) throw new ExplainedError(`the profile ${name} is only for ${profile.url}. Remove --url or --profile.`, 2)
    profile = null
  }
  return url
}

/** Selects these settings for all requests of this process, without environment variables and profiles. */
export function connectWith (settings: PartialSettings): void {
  given = [settings]
  profile = null
  session = null
  command = null
}

/** A URL with its credentials. */
export interface Endpoint extends CallTarget {
  /** The header for a password or a fixed token. */
  authorization: string | undefined
  /** Returns the current token. Set for a token file, a token command, and for a token of the profile that expires. */
  token?: (post: AnonymousPost, isUpload?: boolean) => Promise<string>
  /** Returns the current content of the files. */
  certificates: () => Promise<Pems>
}

/**
 * Returns the credentials for requests to one URL.
 *
 * @throws SettingsError; ExplainedError if a certificate or key file is unreadable or invalid
 */
export async function endpointOf (url: string, isAnonymous: boolean): Promise<Endpoint> {
  // `changewell status` also calls nodes whose addresses come from another node. They do not get stored credentials.
  const stored = profile === null || isStored(url) ? profile : { ca: profile.ca }
  const { token, tokenFile, user, ca, cert, key } = merge([...given, stored ?? {}])
  const faults: string[] = []
  if (token !== '' && user !== '') faults.push('--token (CHANGEWELL_TOKEN) and --user (CHANGEWELL_USER): set only one of them.')
  if (tokenFile !== '' && token + user !== '') faults.push('--token-file (CHANGEWELL_TOKEN_FILE): cannot be combined with a token or a user.')
  if (command !== null && token + tokenFile + user !== '') {
    faults.push('--token-command (CHANGEWELL_TOKEN_COMMAND): cannot be combined with a token, a token file or a user.')
  }
  if (user !== '' && !user.includes(':')) faults.push('--user (CHANGEWELL_USER): expected name:password.')
  if ((cert === '') !== (key === '')) faults.push('--cert (CHANGEWELL_CALL_CERT) and --key (CHANGEWELL_CALL_KEY): set both or neither.')
  if (faults.length > 0) throw new SettingsError(faults)
  const certificates = await certificateReader({ ca, cert, key })
  const endpoint = { url, cert, key, certificates, authorization: undefined }
  if (isAnonymous) return endpoint
  if (command !== null) return { ...endpoint, token: (_post, isUpload) => command!.token(isUpload) }
  if (token + tokenFile + user === '') return endpoint
  if (tokenFile !== '') return { ...endpoint, token: readerOf(tokenFile) }
  if (session !== null && merge(given).token + user === '') return { ...endpoint, token: session.token.bind(session) }
  return { ...endpoint, authorization: token === '' ? `Basic ${Buffer.from(user).toString('base64')}` : `Bearer ${token}` }
}

/** Returns the path of the file from which this process takes its token, or an empty string. */
export function tokenFileInUse (): string {
  return merge([...given, profile ?? {}]).tokenFile
}

function readerOf (path: string): () => Promise<string> {
  const read = tokenReader(path)
  return () => read().catch(({ message }: Error) => { throw new ExplainedError(message) })
}

function merge (sources: readonly PartialSettings[]): CallSettings {
  const merged: CallSettings = { url: '', token: '', tokenFile: '', tokenCommand: '', user: '', ca: '', cert: '', key: '' }
  for (const group of groups) {
    const source = sources.find((settings) => group.some((name) => (settings[name] ?? '') !== ''))
    for (const name of group) merged[name] = source?.[name] ?? ''
  }
  return merged
}

/** Returns true if the URL belongs to the profile. */
function isStored (url: string): boolean {
  return profile!.url.split(',').some((stored) => normalized(stored) === normalized(url))
}

function normalized (url: string): string {
  return URL.canParse(url) ? new URL(url).href.replace(/\/$/, '') : url
}
